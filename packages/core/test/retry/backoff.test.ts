import { expect, test, vi } from "vitest";
import { backoffMs } from "../../src/retry/backoff.ts";

const options = { initialMs: 100, maxMs: 1_000, jitter: 0 };

test("backoffMs() doubles the delay with each retry, up to maxMs", () => {
  expect([0, 1, 2, 3, 4, 5_000].map((retries) => backoffMs(retries, options))).toEqual([
    100, 200, 400, 800, 1_000, 1_000,
  ]);
});

test("backoffMs() stays 0 after any number of retries if initialMs is 0", () => {
  expect(backoffMs(5_000, { ...options, initialMs: 0 })).toBe(0);
});

test("backoffMs() applies jitter after the cap, and only shortens the delay", () => {
  const delayWith = (float: number): number =>
    backoffMs(10, { ...options, jitter: 0.5 }, { float: () => float, uuid: () => "" });
  expect([0, 0.5, 0.75].map(delayWith)).toEqual([1_000, 750, 625]);
});

test("backoffMs() draws no random number if jitter is 0", () => {
  const float = vi.fn(() => 0);
  backoffMs(1, options, { float, uuid: () => "" });
  expect(float).not.toHaveBeenCalled();
});
