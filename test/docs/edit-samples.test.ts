/** `edit()` can reject a returned copy, depending on the stored value. An assignment to the draft never meets that check. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { documents } from "./documents.ts";

const sources = execFileSync("git", ["ls-files", "examples/*/src/*.ts", "packages/*/src/*.ts"], { encoding: "utf8" })
  .trim()
  .split("\n")
  .map((path) => ({ path, text: readFileSync(path, "utf8") }));

/** Matches an arrow function without braces, and one whose first statement is a `return`. */
const inlineReturn = /\bedit\(\s*(async )?(\([^()]*\)|\w+) =>(?![\s*]*\{(?![\s*]*return\b))/;
/** Also finds a callback that has a name, or other statements before its `return`. */
const returnedCopy = /(=> \(|return )\{[\s*]*\.\.\.draft\b/;
const returnsValue = (code: string): boolean => inlineReturn.test(code) || returnedCopy.test(code);

test.for([
  ["const turnOn = (draft) => ({ ...draft, on: true });", true],
  ["edit((draft) => ({ ...draft, on: true }))", true],
  ["edit(({ rate }) => ({ rate: rate * 2 }))", true],
  ["edit(\n  async (draft) => {\n    return { ...draft };\n  })", true],
  ["edit((draft, current) => {\n  draft.rate = current.rate * 2;\n})", false],
] as const)("returnsValue(%j) is %s", ([code, expected]) => {
  expect(returnsValue(code)).toBe(expected);
});

test("every sample of edit() assigns to the draft", () => {
  // An upgrade step shows the call that users must replace.
  const files = [...documents(), ...sources].filter(({ path }) => path !== "CHANGELOG.md");
  expect(files.filter(({ text }) => returnsValue(text)).map(({ path }) => path)).toEqual([]);
});
