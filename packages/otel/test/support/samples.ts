import { parser } from "@prometheus-io/lezer-promql";

/** One line of a Prometheus export. */
export interface Sample {
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
}

export function samplesIn(text: string): Sample[] {
  return [...text.matchAll(/^(\w+)\{(.*)\} \S+$/gm)].map(([, name = "", labels = ""]) => ({
    name,
    labels: new Map([...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, label = "", value = ""]) => [label, value])),
  }));
}

interface Matcher {
  readonly label: string;
  readonly operator: string;
  readonly value: string;
}

/** The parts of a PromQL expression that select series. */
export interface Query {
  /** The matchers of each selector, including the metric name. */
  readonly selectors: readonly (readonly Matcher[])[];
  /** The labels in `by (...)`. */
  readonly groupedBy: readonly string[];
}

/** @throws Error if the expression is not valid */
export function parseQuery(expression: string): Query {
  const selectors: Matcher[][] = [];
  const groupedBy: string[] = [];
  let matcher = { label: "", operator: "" };
  parser.parse(expression).iterate({
    enter({ type, from, to, node }) {
      const text = expression.slice(from, to);
      const isGrouping = node.parent?.name === "GroupingLabels";
      if (type.isError) throw new Error(`at ${from}: ${expression}`);
      else if (type.name === "VectorSelector") selectors.push([]);
      else if (type.name === "Identifier") selectors.at(-1)?.push({ label: "__name__", operator: "=", value: text });
      else if (type.name === "LabelName" && isGrouping) groupedBy.push(text);
      else if (type.name === "LabelName") matcher = { label: text, operator: "" };
      else if (type.name === "MatchOp") matcher = { ...matcher, operator: text };
      else if (type.name === "StringLiteral") selectors.at(-1)?.push({ ...matcher, value: JSON.parse(text) });
    },
  });
  return { selectors, groupedBy };
}

export function isSelected({ name, labels }: Sample, matchers: readonly Matcher[]): boolean {
  return matchers.every(({ label, operator, value }) => {
    const found = label === "__name__" ? name : (labels.get(label) ?? "");
    const isEqual = operator.includes("~") ? new RegExp(`^(?:${value})$`).test(found) : found === value;
    return isEqual !== operator.startsWith("!");
  });
}
