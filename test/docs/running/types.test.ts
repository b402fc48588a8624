import { expect, test } from "vitest";
import { typeErrors } from "../compile.ts";
import { codeBlocks, documents } from "../documents.ts";

test("every ts block of the documents type-checks", () => {
  const blocks = documents().flatMap((document) => codeBlocks(document));
  expect(blocks.map(({ path }) => path)).toContain("README.md");
  expect(typeErrors(blocks)).toEqual([]);
});
