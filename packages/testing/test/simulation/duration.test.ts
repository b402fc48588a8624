import { expect, test } from "vitest";
import { type Duration, millisecondsOf } from "../../src/simulation/time/duration.ts";

test.each([
  [1500, 1500],
  [9e-8, 9e-8],
  ["1500" as Duration, 1500],
  ["1.5h", 5_400_000],
] as const)("millisecondsOf() accepts %s", (duration, ms) => {
  expect(millisecondsOf(duration)).toBe(ms);
});

test.each([Number.POSITIVE_INFINITY, Number.NaN, -1, "soon", "1d"])("millisecondsOf() rejects %s", (duration) => {
  expect(() => millisecondsOf(duration as Duration)).toThrow(/a duration must be like "30s"/);
});
