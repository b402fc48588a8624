import { describe, expect, it } from "vitest";
import { type Call, findViolation, isLinearizable } from "./checker.ts";

function add(amount: number, start: number, end: number, isUnknown = false): Call<number> {
  return { text: `add(${amount})`, start, end, isUnknown, isReadOnly: false, step: (state) => [state + amount] };
}

function get(value: number, start: number, end: number): Call<number> {
  const step = (state: number): number[] => (state === value ? [state] : []);
  return { text: `get() -> ${value}`, start, end, isUnknown: false, isReadOnly: true, step };
}

describe("isLinearizable()", () => {
  it.for<[string, Call<number>[]]>([
    ["a read that misses an overlapping write", [add(1, 1, 3), get(0, 2, 4)]],
    ["a read that sees an overlapping write that started later", [get(1, 1, 3), add(1, 2, 4)]],
    ["an unknown write that never takes effect", [add(1, 1, 2, true), get(0, 3, 4)]],
    ["an unknown write that takes effect after its end", [add(1, 1, 2, true), get(0, 3, 4), get(1, 5, 6)]],
  ])("accepts %s", ([, calls]) => {
    expect(isLinearizable(0, calls)).toBe(true);
  });

  it.for<[string, Call<number>[]]>([
    ["a read that misses an earlier write", [add(1, 1, 2), get(0, 3, 4)]],
    ["a read that is older than an earlier read", [add(1, 1, 6), get(1, 2, 3), get(0, 4, 5)]],
    ["an unknown write that takes effect before its start", [get(1, 1, 2), add(1, 3, 4, true)]],
    ["an unknown write that takes effect twice", [add(1, 1, 2, true), get(2, 3, 4)]],
  ])("rejects %s", ([, calls]) => {
    expect(isLinearizable(0, calls)).toBe(false);
  });

  it("tries each subset of overlapping writes once, instead of each order", () => {
    let steps = 0;
    const step = (state: number): number[] => {
      steps++;
      return [state + 1];
    };
    const writes = Array.from({ length: 8 }, (_, index) => ({ ...add(1, index, 10 + index), step }));
    expect(isLinearizable(0, [...writes, get(0, 20, 21)])).toBe(false);
    expect(steps).toBe(8 * 2 ** 7);
  });
});

describe("findViolation()", () => {
  it("returns undefined for a linearizable history", () => {
    expect(findViolation(0, [add(1, 1, 2), get(1, 3, 4)])).toBeUndefined();
  });

  it("marks the first impossible result, and omits later calls and irrelevant reads", () => {
    const calls = [get(0, 1, 2), add(1, 3, 8), get(1, 4, 5), get(0, 6, 7), add(2, 9, 10)];
    expect(findViolation(0, calls)?.split("\n").slice(2)).toEqual([
      "  3..8     add(1)",
      "  4..5     get() -> 1",
      "> 6..7     get() -> 0",
    ]);
  });
});
