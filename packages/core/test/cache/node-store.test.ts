import { beforeEach, describe, expect, it } from "vitest";
import { NodeStore } from "../../src/cache/cached-node.ts";
import { cached } from "./support.ts";

let seen: string[];
let store: NodeStore;

beforeEach(() => {
  seen = [];
  store = new NodeStore(({ type, path }) => seen.push(`${type} ${path}`));
});

describe("NodeStore.put()", () => {
  it.each([
    ["the same state", cached("/a", 5, 7), false, true],
    ["a newer state", cached("/a", 5, 8), true, true],
    ["an older state", cached("/a", 5, 6), false, false],
    ["a later znode of the same path", cached("/a", 9, 9), true, true],
    ["an earlier znode of the same path", cached("/a", 3, 8), false, false],
  ])("keeps the newer state when given %s", (_, next, isReported, isKept) => {
    const first = cached("/a", 5, 7);
    store.put(first);
    seen = [];
    store.put(next);
    expect(seen).toEqual(isReported ? ["updated /a"] : []);
    expect(store.get("/a")).toBe(isKept ? next : first);
  });

  it.each([
    ["an older state", cached("/a", 5, 6)],
    ["an earlier znode of the same path", cached("/a", 3, 8)],
    ["another ensemble's state with the same zxids", cached("/a", 5, 7, 1)],
  ])("accepts %s if mayBeOlder is set", (_, next) => {
    store.put(cached("/a", 5, 7));
    store.put(next, true);
    expect(seen).toEqual(["added /a", "updated /a"]);
    expect(store.get("/a")).toBe(next);
  });

  it("indexes the znode's name under its parent", () => {
    for (const path of ["/", "/a", "/a/b", "/a/c"]) store.put(cached(path));
    store.put(cached("/a/c", 2));
    expect(store.names("/")).toEqual(["a"]);
    expect(store.names("/a")).toEqual(["b", "c"]);
    expect(store.names("/a/b")).toEqual([]);
    expect(store.size).toBe(4);
  });
});

describe("NodeStore.remove()", () => {
  it("removes all descendants, deepest first", () => {
    for (const path of ["/a", "/a/b", "/a/b/c", "/ab"]) store.put(cached(path));
    seen = [];
    store.remove("/a");
    store.remove("/a");
    expect(seen).toEqual(["removed /a/b/c", "removed /a/b", "removed /a"]);
    expect([...store.entries()].map(([path]) => path)).toEqual(["/ab"]);
    expect(store.names("/a/b")).toEqual([]);
  });

  it("removes the descendants of a znode that is not stored itself", () => {
    store.put(cached("/a/b"));
    store.remove("/a");
    expect(store.size).toBe(0);
  });
});
