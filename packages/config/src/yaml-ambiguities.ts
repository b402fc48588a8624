import type { Document, Node, Scalar, YAMLMap } from "yaml";
import type { Ambiguity } from "./ambiguity.ts";

type Yaml = typeof import("yaml");

type Reason = Pick<Ambiguity, "problem" | "remedy">;

const reasons = {
  word: {
    problem: "an unquoted yes, no, on or off, which is a string in Node.js but a boolean in Java and Python,",
    remedy: "write true or false, or quote the word",
  },
  number: {
    problem: "a number that Node.js reads differently than Java and Python",
    remedy: "write it in decimal without underscores, colons or leading zeros, or quote it",
  },
  float: {
    problem: "a number in Node.js that Python reads as a string",
    remedy: "write a digit before the point and a sign in the exponent, as in 1.0e+6, or quote it",
  },
  date: { problem: "an unquoted date, which is a string in Node.js but a date in Python,", remedy: "quote it" },
  tag: { problem: 'a value that starts with "!", which YAML reads as empty,', remedy: "quote it" },
  anchor: { problem: 'a value that starts with "&", which YAML reads as null,', remedy: "quote it" },
  template: { problem: "an unfilled {{ placeholder }}, which YAML reads as a map,", remedy: "fill it in, or quote it" },
  key: { problem: "the same key with and without quotes, so that one is lost,", remedy: "remove or rename one" },
} as const;

const booleanWord = /^(?:[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF)$/;

/** The numbers on which YAML 1.1 and 1.2 disagree. */
const numberForms = [
  // With underscores.
  /^(?=.*_)[-+]?(?:\d[\d_]*(?:\.[\d_]*)?(?:[eE][-+]\d+)?|\.\d[\d_]*|0x[\da-fA-F_]+)$/,
  // With a leading zero. Up to 7, octal and decimal agree.
  /^[-+]?(?!0+[0-7]$)0\d+$/,
  // In base 60, as in 12:30.
  /^[-+]?[1-9][\d_]*(?::[0-5]?\d)+(?:\.\d*)?$/,
  /^(?:[-+]?0b[01_]+|0o[0-7]+|[-+]0x[\da-fA-F]+)$/,
];

/** The floats that only YAML 1.2 has. */
const floatForms = [
  // With an exponent, but no point.
  /^[-+]?\d+[eE][-+]?\d+$/,
  // With an exponent that has no sign.
  /^[-+]?(?:\d+\.\d*|\.\d+)[eE]\d+$/,
  // With a sign directly before the point.
  /^[-+]\.\d+(?:[eE][-+]\d+)?$/,
];

/** The timestamp type of YAML 1.1. */
const timestamp =
  /^\d{4}-(?:\d\d-\d\d|\d\d?-\d\d?(?:[Tt]|[ \t]+)\d\d?:\d\d:\d\d(?:\.\d*)?(?:[ \t]*(?:Z|[-+]\d\d?(?::\d\d)?))?)$/;

export function ambiguitiesIn(yaml: Yaml, document: Document.Parsed): Ambiguity[] {
  const aliases = new Set<string>();
  yaml.visit(document, { Alias: (_, { source }) => void aliases.add(source) });
  const found: Ambiguity[] = [];
  const textOf = (key: unknown): string => (yaml.isScalar(key) ? (key.source ?? "") : String(key));
  const report = (reason: Reason, node: Node, text: string, ancestors: readonly unknown[]): void => {
    // Without list indexes, so that an item can move.
    const keys = ancestors.flatMap((one) => (yaml.isPair(one) ? textOf(one.key) : []));
    found.push({ ...reason, id: JSON.stringify([keys, text]), offset: node.range?.[0] ?? 0 });
  };
  const checkKeys = (map: YAMLMap, ancestors: readonly unknown[]): void => {
    const seen = new Set<string>();
    for (const { key, value } of map.items) {
      if (map.flow === true && yaml.isMap(key) && value === null) report(reasons.template, map, textOf(key), ancestors);
      if (!yaml.isScalar(key) || key.source === "<<") continue;
      if (seen.has(textOf(key))) report(reasons.key, key, textOf(key), ancestors);
      seen.add(textOf(key));
    }
  };
  yaml.visit(document, {
    Map: (_, map, ancestors) => checkKeys(map, ancestors),
    Scalar: (role, scalar, ancestors) => {
      const reason = role === "key" ? undefined : reasonOf(scalar, aliases);
      if (reason !== undefined) report(reason, scalar, scalar.source || (scalar.tag ?? `&${scalar.anchor}`), ancestors);
    },
  });
  return found;
}

function reasonOf({ type, tag, anchor, value, source = "" }: Scalar, aliases: ReadonlySet<string>): Reason | undefined {
  if (type !== "PLAIN") return undefined;
  // A tag before a value, or a lone `!!str`, is deliberate. So is an anchor that has an alias.
  if (tag !== undefined) return value === "" && tag !== "tag:yaml.org,2002:str" ? reasons.tag : undefined;
  if (source === "") return anchor === undefined || aliases.has(anchor) ? undefined : reasons.anchor;
  if (booleanWord.test(source)) return reasons.word;
  if (timestamp.test(source)) return reasons.date;
  if (floatForms.some((form) => form.test(source))) return reasons.float;
  return numberForms.some((form) => form.test(source)) ? reasons.number : undefined;
}
