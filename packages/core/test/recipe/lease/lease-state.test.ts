import { expect, it } from "vitest";
import { LeaseLostError } from "../../../src/errors/client-errors.ts";
import { LeaseState } from "../../../src/recipe/lease/lease-state.ts";

it("LeaseState.recordLoss() cleans up before the signal's listeners run, and ignores a second loss", () => {
  const [state, events] = [new LeaseState(undefined), [] as string[]];
  const first = new LeaseLostError("first", { reason: "suspended", path: "/l" });
  state.signal.addEventListener("abort", () => events.push("abort"));
  state.recordLoss(first, () => events.push("cleanup"));
  state.recordLoss(new LeaseLostError("second", { reason: "session-ended", path: "/l" }), () => events.push("again"));
  expect(events).toEqual(["cleanup", "abort"]);
  expect(state.loss).toBe(first);
});
