import type { CachedNode } from "@quorate/core";
import { unknownStat } from "@quorate/core/internal";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { DerivedCache } from "../../src/discovery/derived-cache.ts";
import { FallbackView } from "../../src/discovery/fallback-view.ts";
import { LastInstances } from "../../src/discovery/last-instances.ts";
import { instance } from "../support/instances.ts";

const nodeOf = (id: string, czxid = 1n): CachedNode => ({
  path: `/orders/${id}`,
  data: null,
  stat: { ...unknownStat, czxid },
});
const lastInstances = (keepMs: number) => new LastInstances(keepMs, ({ path }) => instance(path));

/** A view of the instances a and b. Its cache never settles, as under continuous changes. */
function viewOf() {
  let nodes = [nodeOf("a"), nodeOf("b")];
  const cache = new DerivedCache(() => nodes);
  cache.settled = () => new Promise(() => {});
  cache.refresh();
  const logger = testLogger({});
  const view = new FallbackView({ path: "/orders", last: lastInstances(60_000), snapshot: undefined, logger }, []);
  void view.follow({ cache, release: () => cache.close() }, new AbortController().signal);
  const setNodes = (next: CachedNode[]): void => {
    nodes = next;
    cache.refresh();
  };
  return { view, setNodes };
}

test.for([
  ["applies a removal although its cache never settles", [nodeOf("a")], [nodeOf("a")]],
  ["accepts an older znode, as after a restore", [nodeOf("a", 0n), nodeOf("b")], [nodeOf("a", 0n), nodeOf("b")]],
  [
    "keeps a vanished instance if the other was recreated in the same batch",
    [nodeOf("a", 2n)],
    [nodeOf("a", 2n), nodeOf("b")],
  ],
] as const)("FallbackView %s", ([, nodes, expected]) =>
  simulate({ seed: 1 }, async (world) => {
    const { view, setNodes } = viewOf();
    setNodes([...nodes]);
    await world.run("1s");
    expect(Array.from(view.entries(), ([, node]) => node)).toEqual(expected);
  }),
);

test("LastInstances stops keeping an instance that returned and left between two batches", () => {
  const last = lastInstances(1_000);
  const apply = (type: "added" | "removed", node: CachedNode) => last.apply([{ type, path: node.path, node }], 0);
  apply("added", nodeOf("a"));
  apply("removed", nodeOf("a"));
  expect(last.expiresAt).toBe(1_000);
  apply("removed", nodeOf("a", 2n));
  expect(last.expiresAt).toBeUndefined();
});

test("LastInstances does not keep an instance that was drained and removed in one batch", () => {
  const [running, drained] = [nodeOf("a"), nodeOf("a")];
  const last = new LastInstances(1_000, (node) => instance("a", { enabled: node !== drained }));
  const { path } = running;
  last.apply([{ type: "added", path, node: running }], 0);
  expect([...last.apply([{ type: "removed", path, node: drained }], 0)]).toEqual([[path, undefined]]);
  expect(last.expiresAt).toBeUndefined();
});

test("LastInstances keeps nothing if the remaining provider moves to another path and back in one batch", () => {
  const last = new LastInstances(1_000, ({ path }) => instance(path.replace("-moved", "")), true);
  const change = (type: "added" | "removed", node: CachedNode) => ({ type, path: node.path, node });
  last.apply([change("added", nodeOf("a")), change("added", nodeOf("b"))], 0);
  last.apply([change("removed", nodeOf("a"))], 0);
  last.apply([change("added", nodeOf("b", 3n)), change("removed", nodeOf("b-moved", 2n))], 0);
  expect(last.expiresAt).toBeUndefined();
});
