import { expect, it } from "vitest";
import { newSessionState, recordAcknowledgement } from "../../src/wire/session-state.ts";

it("an answer moves the deadline only if its request left before the session's time was up", () => {
  const ticket = { ...newSessionState(), negotiatedTimeoutMs: 5_000, marginMs: 1_000, acknowledgedAt: 1_000 };
  const after = (sentAt: number): number => {
    recordAcknowledgement(ticket, sentAt, sentAt);
    return ticket.acknowledgedAt;
  };
  expect(after(5_000)).toBe(5_000);
  expect(after(3_000)).toBe(5_000);
  // A process that was frozen asks, and a server answers that knows no better.
  expect(after(9_001)).toBe(5_000);
  expect(after(9_500)).toBe(5_000);
  // The answer to a request from before the freeze was still on its way.
  expect(after(8_000)).toBe(8_000);
  expect(after(9_500)).toBe(9_500);
});

it("each silence counts until the server has answered for long enough after its end", () => {
  const ticket = { ...newSessionState(), negotiatedTimeoutMs: 6_000, marginMs: 4_000, acknowledgedAt: 0 };
  const after = (sentAt: number, answeredAt = sentAt): readonly number[] => {
    recordAcknowledgement(ticket, sentAt, answeredAt);
    return ticket.silences.map(({ from }) => from);
  };
  expect(after(1_000, 1_100)).toEqual([]);
  expect(after(2_500)).toEqual([1_000]);
  // The request may have hung on its way.
  expect(after(3_500, 4_000)).toEqual([1_000, 2_500]);
  expect(after(4_500)).toEqual([1_000, 2_500]);
  expect(after(5_500)).toEqual([2_500]);
  expect(after(6_500)).toEqual([2_500]);
  expect(after(7_000)).toEqual([]);
});
