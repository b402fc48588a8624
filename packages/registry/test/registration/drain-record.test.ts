import { expect, test } from "vitest";
import { decodeInstance, drainRecordWith } from "../../src/index.ts";

function recordOf(registrations: readonly object[]): string {
  let record = "";
  for (const fields of registrations) {
    const instance = decodeInstance("/services/orders/a", Buffer.from(JSON.stringify({ name: "orders", ...fields })));
    record = drainRecordWith(Buffer.from(record), instance, 1n) ?? record;
  }
  return record;
}

test("the drain record drops its oldest changes to stay within 32 KiB", () => {
  const record = recordOf(Array.from({ length: 200 }, (_, index) => ({ id: `${"ü".repeat(100)}-${index}` })));
  expect(Buffer.byteLength(record)).toBeLessThanOrEqual(32 * 1024);
  expect([record.includes('-0"'), record.includes('-199"')]).toEqual([false, true]);
});

test.for([
  ["DYNAMIC", 1],
  ["DYNAMIC_SEQUENTIAL", 2],
] as const)("after two %s registrations with one id, the drain record has %i of them", ([serviceType, count]) => {
  const record = recordOf([1, 2, 2].map((registrationTimeUTC) => ({ id: "a", serviceType, registrationTimeUTC })));
  expect(JSON.parse(record).changes).toHaveLength(count);
});
