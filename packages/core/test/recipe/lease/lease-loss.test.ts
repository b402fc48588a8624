import { expect, it } from "vitest";
import { LeaseLostError } from "../../../src/errors/client-errors.ts";
import { LeaseLoss } from "../../../src/recipe/lease/lease-loss.ts";

it("LeaseLoss.record() cleans up before the signal's listeners run, and ignores a second loss", () => {
  const [loss, events] = [new LeaseLoss(), [] as string[]];
  const first = new LeaseLostError("first", { reason: "suspended", path: "/l" });
  loss.signal.addEventListener("abort", () => events.push("abort"));
  loss.record(first, () => events.push("cleanup"));
  loss.record(new LeaseLostError("second", { reason: "session-ended", path: "/l" }), () => events.push("again"));
  expect(events).toEqual(["cleanup", "abort"]);
  expect(loss.error).toBe(first);
});
