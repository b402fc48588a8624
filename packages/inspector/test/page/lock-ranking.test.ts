import { expect, test } from "vitest";
import { type LockFacts, LockRanking } from "../../src/page/now/lock-ranking.ts";

const lock = (path: string, heldSinceMs: number | undefined, hasWaiters = false): LockFacts => ({
  path,
  heldSinceMs,
  hasWaiters,
});
const paths = (locks: readonly LockFacts[]): string => locks.map(({ path }) => path).join("");

test("sort() puts contended locks first, and then the oldest holds", () => {
  const locks = [lock("a", undefined), lock("b", 9), lock("c", 1), lock("d", 8, true), lock("e", 7, true)];
  expect(paths(new LockRanking().sort(locks, 10))).toBe("edcba");
});

test("sort() keeps busy locks in place across hand-offs, and promotes one that gets stuck", () => {
  const ranking = new LockRanking();
  const idle = lock("c", 0);
  ranking.sort([lock("a", 1, true), lock("b", 2, true), idle], 10);
  expect(paths(ranking.sort([lock("a", 20, true), lock("b", 15, true), idle], 20))).toBe("abc");
  expect(paths(ranking.sort([lock("a", undefined), lock("b", 25), idle], 30))).toBe("abc");
  expect(paths(ranking.sort([lock("a", 20_000, true), lock("b", 25, true), idle], 20_000))).toBe("bac");
  expect(paths(ranking.sort([lock("a", 20_000), lock("b", 25), idle], 40_000))).toBe("cba");
});
