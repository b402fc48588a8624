import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type CacheChange, type CachedNode, coalesce, NodeStore } from "../../src/cache/cached-node.ts";
import { cached } from "./support.ts";

const [one, two, three] = [cached("/a", 1), cached("/a", 2), cached("/a", 3)];
const added = (node: CachedNode): CacheChange => ({ type: "added", path: node.path, node });
const updated = (before: CachedNode, node: CachedNode): CacheChange => ({
  type: "updated",
  path: node.path,
  node,
  before,
});
const removed = (node: CachedNode): CacheChange => ({ type: "removed", path: node.path, node });

describe("coalesce", () => {
  it.each([
    ["merges added and updated into added", [added(one), updated(one, two)], [added(two)]],
    ["drops a znode that was added and then removed", [added(one), removed(one)], []],
    [
      "merges two updates into one that starts from the first state",
      [updated(one, two), updated(two, three)],
      [updated(one, three)],
    ],
    ["merges updated and removed into removed", [updated(one, two), removed(two)], [removed(two)]],
    ["merges removed and added into updated", [removed(one), added(two)], [updated(one, two)]],
    ["merges removed, added and removed into removed", [removed(one), added(two), removed(two)], [removed(two)]],
    ["merges added, removed and added into added", [added(one), removed(one), added(two)], [added(two)]],
  ] as const)("%s", (_, changes, expected) => {
    expect(coalesce(changes)).toEqual(expected);
  });

  it("adds parents before their children and removes them afterwards", () => {
    const child = cached("/a/b");
    expect(coalesce([updated(one, two), removed(child), removed(two)])).toEqual([removed(child), removed(two)]);
    expect(coalesce([added(one), added(child), updated(one, two)])).toEqual([added(two), added(child)]);
  });

  it("reaches the same final state with one change per path, for any sequence of changes", () => {
    const paths = ["/a", "/a/b", "/a/b/c", "/d"];
    const step = fc.record({ path: fc.constantFrom(...paths), put: fc.boolean() });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), fc.array(step, { maxLength: 40 }), (before, after) => {
        let zxid = 0;
        let changes: CacheChange[] = [];
        const store = new NodeStore((change) => changes.push(change));
        const run = (steps: typeof before): void => {
          for (const { path, put } of steps) {
            const parent = path.slice(0, path.lastIndexOf("/"));
            if (!put) store.remove(path);
            else if (parent === "" || store.has(parent))
              store.put(cached(path, store.get(path) === undefined ? ++zxid : zxid, ++zxid));
          }
        };
        run(before);
        changes = [];
        const replica = new Map(store.entries());
        run(after);
        const merged = coalesce(changes);
        expect(new Set(merged.map(({ path }) => path)).size).toBe(merged.length);
        for (const change of merged) {
          const { type, path, node } = change;
          expect(replica.has(path)).toBe(type !== "added");
          if (type === "updated") expect(replica.get(path)).toBe(change.before);
          if (type === "removed") {
            expect([...replica.keys()].filter((other) => other.startsWith(`${path}/`))).toEqual([]);
            replica.delete(path);
            continue;
          }
          const parent = path.slice(0, path.lastIndexOf("/"));
          if (parent !== "") expect(replica.has(parent)).toBe(true);
          replica.set(path, node);
        }
        expect(replica).toEqual(new Map(store.entries()));
      }),
    );
  });
});
