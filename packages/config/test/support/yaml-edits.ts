import type { Change } from "./edited.ts";

/** No two of these decode to the same value, so the origin of a moved one is certain. */
const scalars = [
  ...["off", "Yes", "NO", '"on"', "1.10", "0640", "0o17", "0x1F", "10_000", "12:30:00", "~", "True"],
  ...["2024-03-01", "2024-03-01T07:30:00Z", "'2025-01-01'", "!env TOKEN", '!env "A B"', "!!str 77", "word", ".inf"],
];
/** These become integers if their own key is renamed. */
const wholeFloats = ["2.0", "1e3"];
const keys = ["host", "port", "404", '"500"', "on", "1.10", "007", "1234567890123456789"];

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
type Document = any;

/** A YAML document, an edit of it, and a document that has the same change in its source text. */
export function randomYamlEdit(seed: number): { text: string; change: Change; expected: string } {
  let state = Math.imul(seed, 0x9e3779b1);
  const below = (limit: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
  const take = (pool: string[]): string => pool.splice(below(pool.length), 1)[0] as string;
  const pool = [...scalars];
  const one = take(pool);
  pool.push(...wholeFloats);
  const map = (id: number): Document => {
    const names = [...keys];
    return Object.fromEntries([["id", String(id)], ...[1, 2, 3].map(() => [take(names), take(pool)])]);
  };
  const base = { ...map(101), inner: map(102) };
  const items = [map(103), map(104)];
  const own = { one, list: [take(pool), take(pool), take(pool)], items };
  const styled = (value: Document, margin: string): string => {
    if (below(3) === 0) return ` ${flow(value)}`;
    const lines = Object.entries(value).map(([key, item]) => {
      const rest = typeof item === "string" ? ` ${item}` : styled(item, `${margin}  `);
      return `\n${margin}${Array.isArray(value) ? "-" : `${key}:`}${rest}`;
    });
    return lines.join("");
  };
  const text = `base: &base${styled(base, "  ")}\nalias: *base\nmerged:\n  <<: *base\nown:${styled(own, "  ")}\n`;
  // The same change applies to the draft, and to this tree of source texts.
  const source = JSON.parse(JSON.stringify({ base, alias: base, merged: base, own }));
  const steps = [...new Set([1, 2, 3].map(() => below(changes.length)))].toSorted((a, b) => a - b);
  const change = (draft: Document): void => {
    for (const step of steps) changes[step]?.(draft);
  };
  change(source);
  return { text, change, expected: flow(source) };
}

const changes: ((d: Document) => unknown)[] = [
  (d) => (d.alias.id = 201),
  (d) => (d.alias.inner.id = 202),
  (d) => delete d.alias.id,
  (d) => (d.merged.inner.id = 203),
  (d) => (d.copy = { ...structuredClone(d.base), id: 204 }),
  (d) => (d.own.list = d.own.list.toReversed()),
  (d) => (d.own.items = d.own.items.toReversed()),
  (d) => (d.own.items[0].id = 205),
  (d) => (d.moved = d.own.items.pop()),
  (d) => d.own.list.push(206),
  (d) => renameKey(d.own, "one", "two"),
  (d) => renameKey(d, "own", "renamed"),
];

function renameKey(map: Document, from: string, to: string): void {
  map[to] = map[from];
  delete map[from];
}

function flow(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return `[${value.map(flow).join(", ")}]`;
  return `{${Object.entries(value)
    .map(([key, item]) => `${key}: ${flow(item)}`)
    .join(", ")}}`;
}
