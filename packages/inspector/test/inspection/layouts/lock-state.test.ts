import { expect, test } from "vitest";
import { isContender, locksAt } from "../../../src/inspection/layouts/lock-state.ts";

const uuid = "0b54-4c1e";

/** The locks at `path`, given the child names of each znode. */
function kinds(tree: Readonly<Record<string, readonly string[]>>, path = "/l"): unknown {
  const last = (at: string): string => at.slice(at.lastIndexOf("/") + 1);
  return locksAt(path, (at) => tree[at] ?? []).map(({ kind, holders, waiting }) => [
    kind,
    holders.map(last),
    waiting.map(last),
  ]);
}

test("locksAt() reports the lowest sequence number as the mutex holder, with Quorate's and kazoo's names", () => {
  const ours = [`_c_${uuid}-lock-0000000012`, `_c_${uuid}-lock-0000000009`];
  expect(kinds({ "/l": [...ours, "held"] })).toEqual([["mutex", [ours[1]], [ours[0]]]]);
  const kazoo = ["abc__lock__0000000002", "def__lock__0000000001"];
  expect(kinds({ "/l": kazoo })).toEqual([["mutex", [kazoo[1]], [kazoo[0]]]]);
});

test.each([
  ["Apache Curator's", "__READ__", "__WRIT__"],
  ["kazoo's", "__rlock__", "__lock__"],
])("locksAt() reports all readers before the first writer as holders, with %s names", (_whose, read, write) => {
  const [one, two, three, four] = [
    `a${read}0000000001`,
    `b${read}0000000002`,
    `c${write}0000000003`,
    `d${read}0000000004`,
  ];
  expect(kinds({ "/l": [four, three, two, one] })).toEqual([["read-write", [one, two], [three, four]]]);
  expect(kinds({ "/l": [four, three] })).toEqual([["read-write", [three], [four]]]);
  expect(kinds({ "/l": [four] })).toEqual([["read-write", [four], []]]);
});

test("locksAt() counts a writer's own read lock as held", () => {
  const [writer, reading, next] = ["a__WRIT__0000000003", "b__READ__00000000030000000001", "c__READ__0000000004"];
  expect(kinds({ "/l": [next, reading, writer] })).toEqual([["read-write", [writer, reading], [next]]]);
});

test("locksAt() reports a semaphore's permits as holders, and does not report its wait queue as a mutex", () => {
  const tree = { "/l": ["locks", "leases"], "/l/leases": ["x-lease-0000000004"], "/l/locks": ["y-lock-0000000009"] };
  expect(kinds(tree)).toEqual([["semaphore", ["x-lease-0000000004"], ["y-lock-0000000009"]]]);
  expect(kinds(tree, "/l/locks")).toEqual([]);
  // An ordinary mutex may be named `locks`.
  expect(kinds({ "/l": ["locks"], "/l/locks": ["y-lock-0000000009"] }, "/l/locks")).toHaveLength(1);
  expect(kinds({ "/l": ["locks", "leases"] })).toEqual([]);
});

test("isContender() is false for other znode names", () => {
  const names = ["lock", "lock-a", "item-0000000001", "x-latch-0000000001", "held", "lock-0000000001x"];
  expect(names.filter(isContender)).toEqual([]);
  expect(kinds({ "/l": names })).toEqual([]);
});
