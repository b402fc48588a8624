import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { type Change, edited } from "../support/edited.ts";

const reverse: Change = (d) => void (d.l = d.l.toReversed());
const shift: Change = (d) => void d.l.shift();
const items = [
  "- 0640 # octal\n",
  "# above\n- no\n",
  "- !!str 1.10\n",
  "- &x\n  n: a # first\n  m: 0640\n  # below\n",
  "- n: b\n  m: 0640\n",
  "- - 01\n  - on\n",
  "- |\n  one\n  # two\n",
  "-\n",
  "- 9007199254740993\n",
];

describe("edit() of YAML", () => {
  const run = (text: string, change: Change) => edited("yaml", text, change);

  test.each<[string, (text: string) => string]>([
    ["no indentation", (text) => text],
    ["indentation", (text) => text.replaceAll(/\n(?!$)/g, "\n    ")],
    ["CRLF", (text) => text.replaceAll("\n", "\r\n")],
    ["no final line break", (text) => text.trimEnd()],
  ])("keeps the text of swapped items, with %s", async (_, form) => {
    const textOf = (list: unknown[]) => form(`l:\n${list.join("")}`);
    for (const i of items.keys()) {
      for (let j = 0; j < i; j++) {
        const swap = (list: unknown[]) => list.with(i, list[j]).with(j, list[i]);
        expect(await run(textOf(items), (d) => void (d.l = swap(d.l)))).toBe(textOf(swap(items)));
      }
    }
  });

  test("keeps the text of a long list that is sorted", async () => {
    const lines = Array.from({ length: 400 }, (_, i) => `- 0${i} # ${i}\n`);
    expect(await run(lines.toReversed().join(""), (d) => d.toSorted((a: number, b: number) => a - b))).toBe(
      lines.join(""),
    );
  });

  test.each<[string, string, Change, string]>([
    ["a heading and blank lines", "l:\n# all\n\n- 01\n\n- 02\n", reverse, "l:\n# all\n\n- 02\n\n- 01\n"],
    ["a string that ends with a blank line", "l:\n- |+\n  a\n\n- 02\n", reverse, "l:\n- 02\n- |+\n  a\n\n"],
    ["moved aliases", "a: &a 01\nl:\n- *a\n- &b 02\nb: *b\n", reverse, "a: &a 01\nl:\n- &b 02\n- *a\nb: *b\n"],
    [
      "the values if an alias passes its anchor",
      "- &a x\n- z\n- k: *a\n",
      (d) => [d[2], d[0], d[1]],
      "- k: x\n- &a x\n- z\n",
    ],
    ["a list in a list", "- - 01\n  # b\n  - 02\n", (d) => [d[0].toReversed()], "- # b\n  - 02\n  - 01\n"],
    ["moved items among new ones", "- 01\n- 02\n- 03\n- 04\n", () => [7, 4, 3, 8, 1], "- 7\n- 04\n- 03\n- 8\n- 01\n"],
    [
      "the text of items that exchange their first values",
      "- p: 1 # a\n  m: 01\n- p: 2 # b\n  m: 02\n- x\n- z\n- w\n",
      (d) => [{ ...d[0], p: 2 }, { ...d[1], p: 1 }, "x", "w", "z"],
      "- p: 2 # a\n  m: 01\n- p: 1 # b\n  m: 02\n- x\n- w\n- z\n",
    ],
    [
      "swapped items before a replaced one",
      "- r: 01\n- r: 02\n- r: 03\n",
      (d) => [d[1], d[0], { u: 4 }],
      "- r: 02\n- r: 01\n- u: 4\n",
    ],
    ["a file's header", "# all\n- 01\n- 02\n", (d) => d.toReversed(), "# all\n- 02\n- 01\n"],
    ["each item's comment", "# a\n- 01\n# b\n- 02\n", (d) => d.toReversed(), "# b\n- 02\n# a\n- 01\n"],
    ["a key that looks like a comment", '"a: #b": []\n', (d) => void d["a: #b"].push(1), '"a: #b":\n  - 1\n'],
    [
      "the comment before two new items",
      "l: [\n  1 # a\n ]\n",
      (d) => void d.l.push(2, 3),
      "l: [\n  1, # a\n  2,\n  3\n ]\n",
    ],
    ["the comment of an empty list", "l: [] # c\n", (d) => void d.l.push(1), "l: # c\n  - 1\n"],
    ["the comments of an emptied list", "l: # c\n  # d\n  - 1\n", shift, "l: [] # c\n  # d\n"],
    ["the comment after a removed item", "l: [\n  1, # a\n  # b\n  2\n ]\n", shift, "l: [\n  # b\n  2\n ]\n"],
    ["the comment before a removed item", "l: [1, # a\n  2]\n", (d) => void d.l.pop(), "l: [1 # a\n  ]\n"],
  ])("keeps %s", async (_, before, change, after) => {
    expect(await run(before, change)).toBe(after);
  });

  test.each(["none", "'' # c", "", "|\n            old", "[a]", "{}\n              # c\n"])(
    "stores strings of several lines in place of a nested %j",
    async (old) => {
      for (const lines of ["a\nb", `${"A".repeat(64)}\nb\n`, " a\nb", "a\n\n", "a\r\nb", "\n"]) {
        for (const c of [lines, ["a", lines], ["a", { lines }]]) {
          const text = await run(`a:\n    b:\n        c: ${old}\nz: 1\n`, (d) => void (d.a.b.c = c));
          expect(parse(text ?? "")).toEqual({ a: { b: { c } }, z: 1 });
        }
      }
    },
  );

  test.each(["*base", "[*base]", "{ <<: *base }", "{ <<: [*base] }"])(
    "names the alias in %s if only its anchor changes",
    async (use) => {
      const text = `a: &base\n  x: 1\nb: ${use}\n`;
      await expect(run(text, (d) => void (d.a.x = 2))).rejects.toThrow("alias *base");
      await expect(run(text, (d) => void (d.a.z = 2))).rejects.toThrow("alias *base");
      await expect(run(text, (d) => void delete d.a)).rejects.toThrow("alias without an anchor");
    },
  );
});
