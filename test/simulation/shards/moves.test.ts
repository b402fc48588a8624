import assert from "node:assert/strict";
import { Shards } from "@quorate/shards";
import { simulate } from "@quorate/testing/simulation";
import { test } from "vitest";
import { connected, quick } from "../support/connected.ts";
import { runs } from "../support/runs.ts";
import { eventually } from "../support/storm.ts";

test("Shards moves as few shards as possible when members join and leave", () =>
  simulate(runs(5), async (world) => {
    const zookeeper = world.ensemble(quick);
    const count = 12;
    /** The newest token of each shard, and the member that has it. */
    const running = new Map<number, { readonly name: string; readonly token: bigint }>();
    const leaving = new AbortController();
    const start = (name: string, signal?: AbortSignal) =>
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        await new Shards(client, "/shards", { count, id: name }).run(
          async ({ id, fencingToken: token, signal: shardSignal }) => {
            running.set(id, { name, token });
            await new Promise((resolve) => shardSignal.addEventListener("abort", resolve));
          },
          { signal },
        );
      });
    const settled = (sizes: Record<string, number>): Promise<void> =>
      eventually(world, () => {
        const now: Record<string, number> = {};
        for (const { name } of running.values()) now[name] = (now[name] ?? 0) + 1;
        assert.deepEqual(now, sizes);
      });
    const movesDuring = async (change: () => unknown, sizes: Record<string, number>): Promise<number> => {
      const before = new Map(running);
      await change();
      await settled(sizes);
      await world.run("5s");
      await settled(sizes);
      return [...running].filter(([shard, { token }]) => before.get(shard)?.token !== token).length;
    };
    start("a");
    const second = start("b");
    start("c", leaving.signal);
    await settled({ a: 4, b: 4, c: 4 });
    assert.equal(await movesDuring(() => start("d"), { a: 3, b: 3, c: 3, d: 3 }), 3);
    assert.equal(await movesDuring(() => leaving.abort(), { a: 4, b: 4, d: 4 }), 3);
    assert.equal(await movesDuring(() => second.kill(), { a: 6, d: 6 }), 4);
  }));

test("Shards restarts a shard that is reassigned to a member while its old callback is still stopping", () =>
  simulate(runs(5), async (world) => {
    const zookeeper = world.ensemble(quick);
    const leaving = new AbortController();
    const [started, ended] = [new Map<string, number>(), new Map<string, number>()];
    const incremented = (map: Map<string, number>, name: string): number => (map.get(name) ?? 0) + 1;
    const start = (name: string, signal?: AbortSignal) =>
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        await new Shards(client, "/shards", { count: 2, id: name }).run(
          async (shard) => {
            started.set(name, incremented(started, name));
            await new Promise((resolve) => shard.signal.addEventListener("abort", resolve));
            await new Promise((resolve) => setTimeout(resolve, 5_000));
            ended.set(name, incremented(ended, name));
          },
          { signal },
        );
      });
    start("a");
    await eventually(world, () => assert.equal(started.get("a"), 2));
    start("b", leaving.signal);
    await world.run("2s");
    leaving.abort();
    await world.run("2s");
    assert.equal(ended.get("a"), undefined);
    await world.run("2s");
    assert.deepEqual([started.get("a"), ended.get("a"), started.get("b")], [3, 1, undefined]);
  }));
