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

scenario("Shards gives each shard one owner at a time, and balances all shards after the faults", 10, async (world) => {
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
  5,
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

scenario(
  "Shards keeps one active callback for each shard while callbacks fail and members restart",
  { runs: 5, seed: 5 },
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const count = 7;
    const holds = upTo(count).map(() => new Holds(world));
    /** The latest call of each shard's callback, by member. */
    const calls = new Map(names.map((name) => [name, new Map<number, Shard>()]));
    const gone = new Set<string>();
    let overlaps = 0;
    let isOver = false;
    const stopsForever = Math.random() < 0.5 ? "c" : undefined;
    for (const [index, name] of names.entries()) {
      world.process(name, async () => {
        // A fault may have killed the previous process.
        calls.get(name)?.clear();
        gone.delete(name);
        await using client = await connected(zookeeper);
        const callback = async (shard: Shard): Promise<void> => {
          if (calls.get(name)?.get(shard.id)?.signal.aborted === false) overlaps++;
          calls.get(name)?.set(shard.id, shard);
          while (isHeld(shard) && !shard.signal.aborted) {
            await holds[shard.id]?.act(name, shard, { ms: 150 });
            if (world.now < storm.until && Math.random() < 0.1) throw new Error("failed");
          }
        };
        const backoff = { initialMs: 100, maxMs: 2_000 };
        const options = { count, id: name, onError: "restart", backoff, rebalanceDelayMs: 2_500 * index } as const;
        while (!isOver) {
          const leaving = new AbortController();
          const running = new Shards(client, "/shards", options).run(callback, { signal: leaving.signal });
          const leavesAt = world.now < storm.until ? world.now + 8_000 * Math.random() : Number.POSITIVE_INFINITY;
          while (!isOver && world.now < leavesAt) await pause(200);
          leaving.abort();
          await running;
          if (name === stopsForever) {
            gone.add(name);
            return;
          }
          await pause(4_000 * Math.random());
        }
      });
    }
    await throughStorm(world);
    await world.run("12s");
    await eventually(world, () => {
      const active = [...calls.values()].map((own) => [...own.values()].filter(({ signal }) => !signal.aborted));
      assert.deepEqual(inOrder(active.flat().map(({ id }) => id)), upTo(count), "each shard must have one callback");
      assert.deepEqual(inOrder(active.map(({ length }) => length)), gone.size === 0 ? [2, 2, 3] : [0, 3, 4]);
    });
    isOver = true;
    await leavesBehind(world, zookeeper);
    assert.equal(overlaps, 0, "a callback started before the signal of its previous call had aborted");
    for (const held of holds) assert.deepEqual(held.clashes(), []);
  },
);
