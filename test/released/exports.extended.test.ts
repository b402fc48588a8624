import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { typeErrors } from "../docs/compile.ts";

/** The names that any release exports, by import specifier. */
const released: Record<string, { values: string[]; types: string[] }> = JSON.parse(
  readFileSync(new URL("exports.json", import.meta.url), "utf8"),
);

test("every value and type that a release exports can still be imported", () => {
  const modules = Object.entries(released).map(([specifier, { values, types }]) => ({
    path: specifier,
    name: specifier,
    line: 1,
    code: `export { ${[...values, ...types.map((name) => `type ${name}`)].join(", ")} } from "${specifier}";`,
  }));
  expect(modules.length).toBeGreaterThan(15);
  expect(typeErrors(modules)).toEqual([]);
});
