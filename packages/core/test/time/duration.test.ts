import { expect, test } from "vitest";
import { parseDurationMs } from "../../src/time/duration.ts";

test.for<[text: string, ms: number]>([
  ["0s", 0],
  ["500ms", 500],
  ["10s", 10_000],
  ["1.5m", 90_000],
  ["2h", 7_200_000],
  ["1d", 86_400_000],
])("parseDurationMs(%j) returns %i", ([text, ms]) => {
  expect(parseDurationMs(text)).toBe(ms);
});

test.for(["", "10", "s", "-1s", ".5s", "1.s", "1e3s", "1 s", " 1s", "1s\n", "1S", "1w", "1m30s"])(
  "parseDurationMs(%j) returns undefined",
  (text) => {
    expect(parseDurationMs(text)).toBeUndefined();
  },
);
