import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { AclPoller, type Pollable, RoundRobin } from "../../src/cache/acl-poller.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function cacheIn(poller: AclPoller): Pollable & { readonly counts: number[] } {
  const counts: number[] = [];
  const cache = { counts, poll: (count: number) => void counts.push(count) };
  poller.add(cache);
  return cache;
}

it("AclPoller checks 8 znodes per poll, rotating through the caches", () => {
  const poller = new AclPoller();
  const first = cacheIn(poller);
  vi.advanceTimersByTime(5_000);
  expect(first.counts).toEqual([8]);
  const others = Array.from({ length: 15 }, () => cacheIn(poller));
  vi.advanceTimersByTime(10_000);
  expect(first.counts).toEqual([8, 1]);
  expect(others.map(({ counts }) => counts)).toEqual(Array.from({ length: 15 }, () => [1]));
});

it("AclPoller stops its timer when the last cache is removed", () => {
  const poller = new AclPoller();
  const caches = [cacheIn(poller), cacheIn(poller)];
  poller.remove(caches[0] as Pollable);
  expect(vi.getTimerCount()).toBe(1);
  poller.remove(caches[1] as Pollable);
  expect(vi.getTimerCount()).toBe(0);
});

it("RoundRobin.next() cycles through the current items and returns none twice in one call", () => {
  const there = new Set(["a", "b", "c"]);
  const turns = new RoundRobin(() => there);
  expect([...turns.next(2)]).toEqual(["a", "b"]);
  there.add("d");
  expect([...turns.next(3)]).toEqual(["c", "d", "a"]);
  there.clear();
  expect([...turns.next(3)]).toEqual([]);
});
