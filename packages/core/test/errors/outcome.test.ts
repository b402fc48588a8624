import { expect, test } from "vitest";
import { ClosedError, ConnectionLossError, SessionExpiredError, TimeoutError } from "../../src/errors/client-errors.ts";
import { hasUnknownOutcome, withOutcome } from "../../src/errors/outcome.ts";

const target = { op: "set", path: "/a" };

test.for([
  new ConnectionLossError("lost", target),
  new ClosedError("closed", target),
  new SessionExpiredError("expired", { ...target, endedBy: "deadline" }),
])("withOutcome() copies a $name with the other outcome, and chains the original", (unknown) => {
  const notApplied = withOutcome(unknown, "not-applied");
  expect(notApplied).toBeInstanceOf(unknown.constructor);
  expect(notApplied).toMatchObject({ ...target, message: unknown.message, cause: unknown, outcome: "not-applied" });
  if (unknown instanceof SessionExpiredError) expect(notApplied).toHaveProperty("endedBy", "deadline");
  expect(hasUnknownOutcome(notApplied)).toBe(false);
  expect(hasUnknownOutcome(withOutcome(notApplied, "unknown"))).toBe(true);
  expect(withOutcome(unknown, "unknown")).toBe(unknown);
});

test("withOutcome() returns a timeout unchanged, because its deadline already covers the whole call", () => {
  const timeout = new TimeoutError("timed out", target);
  expect(withOutcome(timeout, "not-applied")).toBe(timeout);
});

test.for([undefined, null, new Error("a bug")])("hasUnknownOutcome() is false for %s", (error) => {
  expect(hasUnknownOutcome(error)).toBe(false);
});
