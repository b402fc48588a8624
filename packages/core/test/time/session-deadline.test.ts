import { afterEach, describe, expect, it, vi } from "vitest";
import { certainUntil, marginOf } from "../../src/time/session-deadline.ts";
import { movedClocks } from "../support/clocks.ts";

const [timeoutMs, marginMs] = [10_000, 2_500];

afterEach(() => void vi.restoreAllMocks());

it.each([
  ["a quarter of the timeout by default", undefined, 2_500],
  ["the requested margin", 1_000, 1_000],
  ["at most three quarters of the timeout", 9_000, 7_500],
])("marginOf() returns %s", (_, requestedMs, expectedMs) => {
  expect(marginOf(timeoutMs, requestedMs)).toBe(expectedMs);
});

describe("certainUntil()", () => {
  it("is in the past until a request has been acknowledged", () => {
    expect(certainUntil({ acknowledgedAt: undefined }, timeoutMs, marginMs)).toBe(Number.NEGATIVE_INFINITY);
  });

  it.each([
    ["the last acknowledged request if there was no silence", undefined, 7_500],
    ["the start of a long silence, with a tenth of the margin", -5_000, 4_750],
    ["the last acknowledged request if the margin covers the silence", -1_000, 7_500],
  ])("counts from %s", (_, silenceAtMs, remainingMs) => {
    const acknowledgedAt = Math.ceil(performance.now());
    const silentFrom = silenceAtMs === undefined ? undefined : acknowledgedAt + silenceAtMs;
    expect(certainUntil({ acknowledgedAt, silentFrom }, timeoutMs, marginMs)).toBe(acknowledgedAt + remainingMs);
  });

  it("is earlier by the time that the machine has slept since the request", () => {
    const clocks = movedClocks();
    const acknowledgedAt = performance.now();
    const beforeSleep = certainUntil({ acknowledgedAt }, timeoutMs, marginMs);
    clocks.pass(1_000);
    clocks.sleep(5_000);
    expect(beforeSleep - certainUntil({ acknowledgedAt }, timeoutMs, marginMs)).toBeCloseTo(5_000, -2);
  });
});
