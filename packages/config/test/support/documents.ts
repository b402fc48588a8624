import type { Seeded } from "../../../../test/faults/support/seeded.ts";
import type { CodecName } from "../../src/codecs.ts";

/** A random document in a hand-written style. All keys and list items are unique. */
export interface Drawn {
  readonly text: string;
  /** The line that holds each key or list item. */
  readonly lines: ReadonlyMap<string, string>;
}

export type Documents = Extract<CodecName, "json" | "yaml" | "toml" | "properties">;

/** Literals that a serializer would write differently. */
const scalars: Readonly<Record<Documents, readonly string[]>> = {
  json: ["1.10", "9007199254740993", "1e400", '"\\u00fc"', "null", "true", '"a, b"', "-0", "[1,2]", '{"in": {}}'],
  yaml: [
    "1.10",
    "9007199254740993",
    "0o17",
    "'yes'",
    '"no"',
    "~",
    "",
    "plain text",
    "[1, {in: 2}]",
    "!!str 5",
    "2024-01-02",
  ],
  toml: [
    "1.0",
    "0xff",
    "1_000",
    "'c:\\x'",
    "2024-01-02",
    "07:30:00",
    "2024-01-02 07:30:00",
    '"""x"""',
    "[1, 2]",
    "{ in = 1 }",
  ],
  properties: ["Z\\u00fcrich", "1.10", "a\\=b", "", "x = y", "ü"],
};

export function drawDocument(random: Seeded, format: Documents): Drawn {
  const lineEnd = random.pick(["\n", "\r\n"]);
  const step = random.pick(format === "yaml" ? ["  ", "    "] : ["  ", "\t"]);
  const lines: string[] = [];
  const known = new Map<string, string>();
  let count = 0;

  const addLine = (name: string, line: string): void => {
    lines.push(line);
    known.set(name, line);
  };
  const remark = (): string =>
    format === "yaml" || format === "toml" ? random.pick(["", " # why", "   # a, [b] = {c}"]) : "";
  const entries = (depth: number, indentation: string): void => {
    const length = Math.floor(random.between(1, 5));
    for (let i = 0; i < length; i++) {
      const key = `k${count++}`;
      const comma = format === "json" && i < length - 1 ? "," : "";
      const kind =
        depth === 0 || format === "properties" ? "scalar" : random.pick(["scalar", "scalar", "map", "list"] as const);
      if (format !== "json" && random.float() < 0.2) lines.push(`${indentation}# about ${key}`);
      if (kind === "scalar")
        addLine(key, `${indentation}${nameOf(random, format, key)}${random.pick(scalars[format])}${remark()}${comma}`);
      else if (kind === "list") list(key, indentation, comma);
      else if (format === "json") {
        lines.push(`${indentation}"${key}": {`);
        entries(depth - 1, indentation + step);
        lines.push(`${indentation}}${comma}`);
      } else if (format === "yaml") {
        lines.push(`${indentation}${key}:${remark()}`);
        entries(depth - 1, indentation + step);
      }
    }
  };
  const list = (key: string, indentation: string, comma: string): void => {
    const length = Math.floor(random.between(1, 5));
    const isYaml = format === "yaml";
    lines.push(isYaml ? `${indentation}${key}:` : `${indentation}${format === "json" ? `"${key}": ` : `${key} = `}[`);
    for (let i = 0; i < length; i++) {
      const item = String(100 + count++);
      const itemComma = isYaml || (format === "json" && i === length - 1) ? "" : ",";
      addLine(item, `${indentation}${step}${isYaml ? "- " : ""}${item}${itemComma}${remark()}`);
    }
    if (!isYaml) lines.push(`${indentation}]${comma}`);
  };

  if (format === "json") lines.push("{");
  entries(2, format === "json" ? step : "");
  if (format === "json") lines.push("}");
  for (let table = 0; format === "toml" && table < random.between(0, 3); table++) {
    const key = `k${count++}`;
    lines.push("", random.pick([`[${key}]`, `[${key}.k${count++}]`, `[[${key}]]`]));
    entries(1, "");
  }
  const mark = random.pick(["", "\uFEFF"]);
  return { text: mark + lines.join(lineEnd) + random.pick(["", lineEnd]), lines: known };
}

function nameOf(random: Seeded, format: Documents, key: string): string {
  if (format === "json") return `"${key}"${random.pick([":", ": ", " : "])}`;
  if (format === "yaml") return `${key}:${random.pick([" ", "   "])}`;
  return key + random.pick(["=", " = "]);
}
