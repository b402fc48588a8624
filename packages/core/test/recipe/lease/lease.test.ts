import { expect, it } from "vitest";
import { type SuspendedPolicy, suspendedPolicy } from "../../../src/recipe/lease/lease.ts";

const context = { op: "lock", path: "/l" };

it.each([
  [undefined, "hold-until-deadline"],
  ["hold-until-deadline", "hold-until-deadline"],
  ["abort", "abort"],
] as const)("suspendedPolicy(%s) returns %s", (policy, expected) => {
  expect(suspendedPolicy(policy, context)).toBe(expected);
});

it("suspendedPolicy() throws for an unknown policy", () => {
  expect(() => suspendedPolicy("wait" as SuspendedPolicy, context)).toThrow(
    'onSuspended must be "hold-until-deadline" or "abort", got "wait"',
  );
});
