import { expect, test, vi } from "vitest";
import { needsCopy } from "../../src/value/values.ts";
import { withConstants } from "../../src/value/with-constants.ts";

const routes = (): object[] => Array.from({ length: 100 }, (_, id) => ({ id, to: [{ weight: 1 }] }));

test("withConstants() adds no entry to a weak table, whose cost would grow with all values of the process", () => {
  const spies = [vi.spyOn(WeakSet.prototype, "add"), vi.spyOn(WeakMap.prototype, "set")];
  const value = withConstants(routes());
  const keys = spies.flatMap((spy) => spy.mock.calls.map(([key]) => key));
  for (const spy of spies) spy.mockRestore();
  expect(value.filter((route) => keys.includes(route))).toHaveLength(0);
  expect(needsCopy(value)).toBe(false);
});

test("withConstants() returns frozen plain data without an additional key", () => {
  const value = withConstants({ list: [1] });
  expect(value).toStrictEqual({ list: [1] });
  expect([value, value.list].map(Reflect.ownKeys)).toEqual([["list"], ["0", "length"]]);
  expect([value, value.list].map(Object.isFrozen)).toEqual([true, true]);
});

test("needsCopy() is true for a copy of a constant, and for an object that inherits from one", () => {
  const value = withConstants({ size: 1 });
  expect([{ ...value }, structuredClone(value), Object.create(value)].map(needsCopy)).toEqual([true, true, true]);
});
