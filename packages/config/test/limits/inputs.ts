/** The most expensive known inputs for each codec. Each takes a count, and is valid up to some limit. */
const repeat = (count: number, item: (index: number) => string, separator = ","): string => {
  const chunks: string[] = [];
  for (let start = 0; start < count; start += 10_000) {
    chunks.push(Array.from({ length: Math.min(10_000, count - start) }, (_, i) => item(start + i)).join(separator));
  }
  return chunks.join(separator);
};
const id = (index: number): string => `k${index.toString(36)}`;
const jsonList = (item: (index: number) => string) => (count: number) => `{"v":[${repeat(count, item)}]}`;
const yamlList = (item: string) => (count: number) => `v: [${repeat(count, () => item)}]`;
const tomlList = (item: (index: number) => string) => (count: number) => `v = [${repeat(count, item)}]`;
const lines = (line: (index: number) => string) => (count: number) => repeat(count, line, "\n");

export type Input = (count: number) => string;

export const inputs = {
  json: {
    "empty arrays": jsonList(() => "[]"),
    "empty objects": jsonList(() => "{}"),
    "nested arrays": jsonList(() => "[[[[[[[[]]]]]]]]"),
    "objects of different shapes": jsonList((i) => `{"${id(i)}":{}}`),
    "small integer keys": jsonList(() => '{"1023":0}'),
    "tiny integer keys": jsonList(() => '{"0":{"0":{"0":{}}}}'),
    "large integer keys": jsonList(() => '{"99999":{"99999":{}}}'),
    numbers: jsonList((i) => (i === 0 ? "null" : "0.5")),
    keys: (count) => `{${repeat(count, (i) => `"${id(i)}":0.5`)}}`,
    "keys at 900 levels": (count) =>
      `${'{"a":'.repeat(900)}{${repeat(count, (i) => `"${id(i)}":0`)}}${"}".repeat(900)}`,
    "a two-byte string": (count) => `{"v":"€${"a".repeat(count)}"}`,
    levels: (count) => `${'{"a":'.repeat(count)}1${"}".repeat(count)}`,
  },
  yaml: {
    scalars: yamlList("a"),
    "empty arrays": yamlList("[]"),
    "implicit maps": yamlList("a: b"),
    "small integer keys": yamlList("{1023: 0}"),
    pairs: lines((i) => `${id(i)}: value`),
    "nested sequences": (count) => `v:\n${"- - - - - -\n".repeat(count)}`,
    "complex keys": (count) => `${"? ".repeat(400)}[${"a,".repeat(count)}]`,
    "bad tokens": (count) => `v: [${",".repeat(count)}]`,
    "unknown tags": yamlList("!x a"),
    "line ends": (count) => `v: 1${"\r".repeat(count)}`,
    "a quoted string": (count) => `v: "${"a".repeat(count)}"`,
    "a block scalar": (count) => `v: |\n a${"\n".repeat(count)} b`,
    aliases: (count) => `a: &a [{}, {}, {}, {}]\n${yamlList("*a")(count)}`,
    "doubling aliases": lines((i) => `k${i}: &k${i} [${i === 0 ? "1" : `*k${i - 1}, *k${i - 1}`}]`),
    "doubling merge keys": lines((i) => `k${i}: &k${i} {${i === 0 ? "" : `a: {<<: *k${i - 1}}, b: {<<: *k${i - 1}}`}}`),
    levels: (count) => `v:\n${"- ".repeat(count)}a`,
  },
  toml: {
    "empty tables": tomlList(() => "{}"),
    "empty arrays": tomlList(() => "[[[]]]"),
    "small integer keys": tomlList(() => "{1023=0}"),
    "dotted keys": lines((i) => `${id(i)}.a.a.a.a.a.a.a=1`),
    headers: lines(() => "[[v]]"),
    dates: tomlList(() => "2020-01-01"),
    escapes: (count) => `v = "${"a\\n".repeat(count)}"`,
    levels: (count) => `${"a.".repeat(count)}a=1`,
  },
  properties: {
    "dotted keys": lines((i) => `a.${id(i)}.b=1`),
    "one dotted key": (count) => `${"a.".repeat(count)}a=1`,
    "line ends": (count) => `v=1${"\n".repeat(count)}`,
    escapes: (count) => `v=${"\\n".repeat(count)}`,
  },
} satisfies Record<string, Record<string, Input>>;
