import { expect, test } from "vitest";
import { formatLatency } from "../../src/page/format.ts";

test("formatLatency() rounds to a tenth of a millisecond", () => {
  expect([16.9289, 0.4321, 2].map(formatLatency)).toEqual(["16.9 ms", "0.4 ms", "2 ms"]);
});
