import { copyOf, sharedValue } from "@quorate/core/internal";
import { describe, expect, test } from "vitest";

const date = new Date(0);
const value = {
  a: [{ b: 1 }],
  date,
  map: new Map([[{ k: 1 }, { v: 1 }]]),
  set: new Set([{ s: 1 }]),
  bytes: Uint8Array.of(1),
  none: null,
  bare: Object.assign(Object.create(null) as object, { x: 1 }),
};

test("copyOf() returns an equal value that shares nothing with the original", () => {
  const copy = copyOf(value);
  expect(copy).toEqual(value);
  (copy.a[0] as { b: number }).b = 2;
  copy.date.setTime(5);
  copy.bytes[0] = 9;
  copy.map.clear();
  for (const item of copy.set) item.s = 7;
  expect(value.a).toEqual([{ b: 1 }]);
  expect([value.date.getTime(), value.bytes[0], value.map.size, [...value.set]]).toEqual([0, 1, 1, [{ s: 1 }]]);
});

test("copyOf() preserves circular references", () => {
  const ring: { self?: unknown; list: unknown[] } = { list: [] };
  ring.self = ring;
  ring.list.push(ring);
  const copy = copyOf(ring, { frozen: true });
  expect(copy.self).toBe(copy);
  expect(copy.list[0]).toBe(copy);
  expect(copy).not.toBe(ring);
});

test("copyOf() neither copies nor freezes class instances", () => {
  const pattern = /a/;
  const copy = copyOf({ pattern }, { frozen: true });
  expect(copy.pattern).toBe(pattern);
  expect(Object.isFrozen(pattern)).toBe(false);
});

test("copyOf() keeps __proto__ as an ordinary key", () => {
  const copy = copyOf(JSON.parse('{"__proto__": {"x": 1}}') as object);
  expect(Object.keys(copy)).toEqual(["__proto__"]);
  expect((copy as { x?: number }).x).toBeUndefined();
});

describe("sharedValue()", () => {
  const share = (of: unknown): { readonly value: unknown } =>
    Object.defineProperty({}, "value", sharedValue(of)) as { readonly value: unknown };

  test("returns a deeply frozen copy and leaves the original mutable", () => {
    const original = { a: [{ b: 1 }] };
    const { value: given } = share(original) as { value: { a: { b: number }[] } };
    expect(() => given.a.push({ b: 2 })).toThrow(TypeError);
    expect(() => {
      (given.a[0] as { b: number }).b = 2;
    }).toThrow(TypeError);
    original.a.push({ b: 3 });
    expect(given).toEqual({ a: [{ b: 1 }] });
    expect(share(original).value).not.toBe(original);
  });

  test("returns the same object each time, or a new copy if it cannot be frozen", () => {
    const frozen = share({ a: 1 });
    expect(frozen.value).toBe(frozen.value);
    const bytes = share({ a: Uint8Array.of(1) });
    (bytes.value as { a: Uint8Array }).a[0] = 9;
    expect(bytes.value).toEqual({ a: Uint8Array.of(1) });
  });

  test.each([
    [1, false],
    [{ a: [1] }, false],
    [[new Map()], true],
    [{ a: { b: date } }, true],
  ])("sharedValue(%o) copies for each reader: %s", (of, expected) => expect("get" in sharedValue(of)).toBe(expected));
});

test("sharedValue() copies only the mutable parts and their ancestors for each reader", () => {
  const sale = { ends: new Date(5), zones: ["a"] };
  const shop = { flags: { a: true }, sales: [sale], byName: new Map([["a", sale]]) };
  const shared = Object.defineProperty({ value: shop }, "value", sharedValue(shop));
  const [first, second] = [shared.value, shared.value];
  expect(first.flags).toBe(second.flags);
  expect(first.sales[0]?.zones).toBe(second.sales[0]?.zones);
  first.byName.get("a")?.ends.setTime(0);
  first.byName.clear();
  expect([second, shared.value]).toEqual([shop, shop]);
});
