import { setImmediate } from "node:timers/promises";
import type { CachedNode } from "@quorate/core";
import { unknownStat } from "@quorate/core/internal";
import { expect, test, vi } from "vitest";
import { DerivedCache } from "../../src/discovery/derived-cache.ts";

const nodeOf = (czxid: bigint): CachedNode => ({ path: "/a", data: null, stat: { ...unknownStat, czxid } });
const inputOf = (isStale = false) => ({
  cache: new DerivedCache(
    () => [],
    () => isStale,
  ),
  release: vi.fn(async () => {}),
});

test("DerivedCache is stale while any of its inputs is stale", async () => {
  const cache = new DerivedCache(() => []);
  const stale = inputOf(true);
  for (const input of [inputOf(), stale]) cache.add(input);
  expect(cache.stale).toBe(true);
  await cache.remove(stale);
  expect(cache.stale).toBe(false);
});

test("DerivedCache.refresh() replaces a node that was recreated with the same data", () => {
  let node = nodeOf(1n);
  const cache = new DerivedCache(() => [node]);
  cache.refresh();
  node = nodeOf(2n);
  cache.refresh();
  expect(cache.get("/a")).toBe(node);
});

test("DerivedCache.settled() includes the pending changes of its inputs", async () => {
  const nodes: CachedNode[] = [];
  const cache = new DerivedCache(() => nodes);
  const input = inputOf();
  input.cache.settled = () => setImmediate().then(() => void nodes.push(nodeOf(1n)));
  cache.add(input);
  await cache.settled();
  expect(cache.children()).toEqual(["a"]);
});

test("DerivedCache ends with the error of a failed input, and releases the other inputs", async () => {
  const cache = new DerivedCache(() => []);
  const [failing, other] = [inputOf(), inputOf()];
  for (const input of [failing, other]) cache.add(input);
  const error = new Error("the watch failed");
  await Promise.all([expect(cache.changes().next()).rejects.toBe(error), failing.cache.close(error)]);
  expect(other.release).toHaveBeenCalledOnce();
});

test("DerivedCache ignores the failure of a removed input", async () => {
  const cache = new DerivedCache(() => []);
  const input = inputOf();
  cache.add(input);
  await cache.remove(input);
  await input.cache.close(new Error("the watch failed"));
  await setImmediate();
  expect(cache.stale).toBe(false);
});

test("DerivedCache keeps its nodes and releases a late input after close()", async () => {
  const nodes = [nodeOf(1n)];
  const cache = new DerivedCache(() => nodes);
  cache.refresh();
  await cache.close();
  nodes.pop();
  const late = inputOf();
  cache.add(late);
  cache.refresh();
  expect(cache.children()).toEqual(["a"]);
  expect(late.release).toHaveBeenCalledOnce();
});
