import { expect, test } from "vitest";
import { branchesOf } from "../../src/commands/tree.ts";

test("branchesOf() extends each vertical line to the last sibling only", () => {
  expect(branchesOf([0, 1, 2, 3, 2, 1, 2])).toEqual([
    "",
    "├── ",
    "│   ├── ",
    "│   │   └── ",
    "│   └── ",
    "└── ",
    "    └── ",
  ]);
  expect(branchesOf([0, 1, 2, 3])).toEqual(["", "└── ", "    └── ", "        └── "]);
  expect(branchesOf([])).toEqual([]);
});
