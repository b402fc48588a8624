import assert from "node:assert/strict";
import { type Shard, Shards } from "@quorate/shards";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, shard) => shard);
}

function inOrder(numbers: readonly number[]): number[] {
  return numbers.toSorted((a, b) => a - b);
}

function isHeld(shard: Shard): boolean {
  try {
    shard.assertHeld();
    return true;
  } catch {
    return false;
  }
}

scenario("Shards gives each shard one owner at a time, and balances all shards after the faults", 40, async (world) => {
  const zookeeper = world.ensemble(quick);
  const count = 7;
  const holds = upTo(count).map(() => new Holds(world));
  /** The shards that each process believes it owns. */
  const owned = new Map<string, readonly number[]>();
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const callback = async (shard: Shard): Promise<void> => {
        // Some callbacks ignore the signal and work for as long as they hold the lease.
        const ignoresSignal = Math.random() < 0.2;
        while (isHeld(shard) && (ignoresSignal || !shard.signal.aborted)) {
          await holds[shard.id]?.act(name, shard, { ms: 150 });
        }
      };
      while (!isOver) {
        const shards = new Shards(client, "/shards", { count, id: name, drainTimeoutMs: 1_000 });
        const leaving = new AbortController();
        const running = shards.run(callback, { signal: leaving.signal });
        const leavesAt =
          world.now < storm.until ? performance.now() + 15_000 * Math.random() : Number.POSITIVE_INFINITY;
        while (!isOver && performance.now() < leavesAt) {
          owned.set(name, shards.owned);
          await pause(200);
        }
        leaving.abort();
        await running;
        assert.deepEqual(shards.owned, []);
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => {
    assert.deepEqual(inOrder([...owned.values()].flat()), upTo(count), "each shard must have one owner");
    assert.deepEqual(inOrder([...owned.values()].map(({ length }) => length)), [2, 2, 3]);
  });
  isOver = true;
  await leavesBehind(world, zookeeper);
  for (const { all, clashes } of holds.map((held) => ({ all: held.all, clashes: held.clashes() }))) {
    assert.deepEqual(clashes, []);
    const tokens = all.map(({ token }) => token);
    assert.deepEqual(
      tokens,
      tokens.toSorted((a, b) => Number(a - b)),
      "an older token after a newer one",
    );
  }
});

scenario(
  "Shards starts members with a new count only after the last member with the old count has left",
  20,
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const holds = new Holds(world);
    const owned = new Map<string, readonly number[]>();
    const [old, next] = [3, 4];
    let isOver = false;
    for (const [index, name] of names.entries()) {
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        const runAs = async (count: number, shouldStop: () => boolean): Promise<void> => {
          const shards = new Shards(client, "/shards", { count, id: name });
          const leaving = new AbortController();
          const running = shards.run(
            async (shard) => {
              while (isHeld(shard) && !shard.signal.aborted) await holds.act(String(count), shard, { ms: 150 });
            },
            { signal: leaving.signal },
          );
          for (; !shouldStop(); await pause(200)) owned.set(name, shards.owned);
          leaving.abort();
          await running;
        };
        const releasedAt = 3_000 * (index + 1);
        await runAs(old, () => world.now >= releasedAt);
        await runAs(next, () => isOver);
      });
    }
    await throughStorm(world);
    await eventually(world, () => assert.deepEqual(inOrder([...owned.values()].flat()), upTo(next)));
    isOver = true;
    await leavesBehind(world, zookeeper);
    const clashes = holds.clashes(({ name }, others) => others.every((other) => other.name === name));
    assert.deepEqual(clashes, [], "two counts ran concurrently");
  },
);
