import { expect, it } from "vitest";
import { newSessionState, recordAcknowledgement } from "../../src/wire/session-state.ts";

it("a response extends the deadline only if its request was sent before the deadline", () => {
  const state = { ...newSessionState(), safeTimeoutMs: 5_000, marginMs: 1_000, acknowledgedAt: 1_000 };
  const after = (sentAt: number): number => {
    recordAcknowledgement(state, sentAt, sentAt);
    return state.acknowledgedAt;
  };
  expect(after(5_000)).toBe(5_000);
  expect(after(3_000)).toBe(5_000);
  // A process that was frozen sends a request, and a server that is unaware of the expiry responds.
  expect(after(9_001)).toBe(5_000);
  expect(after(9_500)).toBe(5_000);
  // The response to a request from before the freeze was still in flight.
  expect(after(8_000)).toBe(8_000);
  expect(after(9_500)).toBe(9_500);
});

it("a silence is kept until the server has been responding again for long enough", () => {
  const state = { ...newSessionState(), safeTimeoutMs: 6_000, marginMs: 4_000, acknowledgedAt: 0 };
  const after = (sentAt: number, answeredAt = sentAt): readonly number[] => {
    recordAcknowledgement(state, sentAt, answeredAt);
    return state.silences.map(({ from }) => from);
  };
  expect(after(1_000, 1_100)).toEqual([]);
  expect(after(2_500)).toEqual([1_000]);
  // The request may have been delayed in the network.
  expect(after(3_500, 4_000)).toEqual([1_000, 2_500]);
  expect(after(4_500)).toEqual([1_000, 2_500]);
  expect(after(5_500)).toEqual([2_500]);
  expect(after(6_500)).toEqual([2_500]);
  expect(after(7_000)).toEqual([]);
});
