import { expect, it } from "vitest";
import { DeadlineEvidence } from "../../src/wire/deadline-evidence.ts";

it("a response extends the deadline only if its request was sent before the deadline", () => {
  const evidence = new DeadlineEvidence();
  evidence.recordHandshake(1_000);
  const after = (sentAt: number): number | undefined => {
    evidence.recordAcknowledgement({ safeTimeoutMs: 5_000, marginMs: 1_000 }, sentAt, sentAt);
    return evidence.acknowledgedAt;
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
  const evidence = new DeadlineEvidence();
  evidence.recordHandshake(0);
  const after = (sentAt: number, answeredAt = sentAt): number | undefined => {
    evidence.recordAcknowledgement({ safeTimeoutMs: 6_000, marginMs: 4_000 }, sentAt, answeredAt);
    return evidence.silentFrom;
  };
  expect(after(1_000, 1_100)).toBeUndefined();
  expect(after(2_500)).toBe(1_000);
  // The request may have been delayed in the network.
  expect(after(3_500, 4_000)).toBe(1_000);
  expect(after(4_500)).toBe(1_000);
  expect(after(5_500)).toBe(2_500);
  expect(after(6_500)).toBe(2_500);
  expect(after(7_000)).toBeUndefined();
});

it("copy() keeps the evidence, and a response to the copy does not count for the original", () => {
  const timeouts = { safeTimeoutMs: 6_000, marginMs: 1_500 };
  const evidence = new DeadlineEvidence();
  evidence.recordHandshake(0);
  evidence.recordWriteAcknowledgement(timeouts, 2_000, 2_000);
  const copy = evidence.copy();
  const before = { acknowledgedAt: 2_000, silentFrom: 0, atLastWrite: { acknowledgedAt: 2_000, silentFrom: 0 } };
  expect(copy).toMatchObject(before);
  copy.recordWriteAcknowledgement(timeouts, 3_000, 3_000);
  expect(copy).toMatchObject({ acknowledgedAt: 3_000, silentFrom: undefined });
  expect(evidence).toMatchObject(before);
});
