import { expect, test } from "vitest";
import { problemsByKind } from "../../src/page/now/problems.ts";
import { problems } from "../../src/page/state.ts";

const rejected = { kind: "config", code: "config-rejected", summary: "rejected" } as const;
const overdue = { kind: "schedule", code: "schedule-overdue", summary: "overdue" } as const;
const failed = { kind: "schedule", code: "schedule-run-failed", summary: "last run failed" } as const;

test.for([
  [["1 rejected"], [rejected]],
  [["2 rejected"], [rejected, rejected]],
  [
    ["2 overdue", "last run failed"],
    [failed, overdue, overdue],
  ],
] as const)("problemsByKind counts the affected items in %j", ([summaries, found]) => {
  problems.value = found.map((problem, index) => ({ ...problem, path: `/${index}`, message: "", advice: [] }));
  expect(problemsByKind[found[0].kind].value).toEqual(summaries);
});
