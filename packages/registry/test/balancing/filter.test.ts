import { describe, expect, it } from "vitest";
import { type InstanceFilter, matchesFilter } from "../../src/balancing/filter.ts";
import { instance } from "../support/instances.ts";

const passes = (payload: unknown, filter: InstanceFilter): boolean => matchesFilter(instance("1", { payload }), filter);

describe("matchesFilter()", () => {
  it("accepts a predicate", () => {
    expect([true, false].map((result) => passes({}, () => result))).toEqual([true, false]);
    expect(passes({}, ({ id }) => id === "1")).toBe(true);
  });

  it("matches zone and version in the payload or in Spring's metadata", () => {
    expect(passes({ zone: "a" }, { zone: "a" })).toBe(true);
    expect(passes({ metadata: { zone: "a" } }, { zone: "a" })).toBe(true);
    expect(passes({ zone: "b", metadata: { zone: "a" } }, { zone: "a" })).toBe(false);
    expect(passes({ version: 2 }, { version: "2" })).toBe(true);
    expect(passes({ version: "2.1.0" }, { version: (version) => version.startsWith("2.") })).toBe(true);
    expect(passes({ zone: "c" }, { zone: ["a", "c"] })).toBe(true);
    expect(passes({ zone: "a", version: "1" }, { zone: "a", version: "2" })).toBe(false);
  });

  it("rejects an instance that lacks the filtered label", () => {
    for (const payload of [undefined, null, "a", 1, {}, { zone: null }, { metadata: "a" }]) {
      expect(passes(payload, { zone: () => true })).toBe(false);
      expect(passes(payload, {})).toBe(true);
    }
  });

  it("matches the payload by a partial object or a predicate", () => {
    expect(passes({ a: 1, b: { c: [1, 2] } }, { payload: { b: { c: { 1: 2 } } } })).toBe(true);
    expect(passes({ a: 1 }, { payload: { a: 2 } })).toBe(false);
    expect(passes({ a: 1 }, { payload: { a: { b: 1 } } })).toBe(false);
    expect(passes(undefined, { payload: { a: 1 } })).toBe(false);
    expect(passes({ a: 1 }, { payload: (payload) => (payload as { a: number }).a === 1 })).toBe(true);
    expect(passes({}, { payload: { constructor: Object } })).toBe(false);
  });
});
