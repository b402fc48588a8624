import assert from "node:assert/strict";
import type { Lease, QuorateError } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { SimulatedEnsemble } from "@quorate/testing/simulation";
import { sleep } from "../../support/sleep.ts";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leavesBehind, leftBehind } from "../support/left-behind.ts";
import { scenario } from "../support/scenario.ts";
import { calmMs, eventually, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario(
  "a mutex has one holder at a time in token order, and every client acquires it again after the faults",
  10,
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const holds = new Holds(world);
    let isOver = false;
    for (const name of names) {
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        const mutex = new Mutex(client, "/lock");
        while (!isOver) {
          await using lease = await mutex.acquire();
          await holds.act(name, lease);
        }
      });
    }
    await throughStorm(world);
    await eventually(world, () => holds.assertTurnOf(names));
    isOver = true;
    await leavesBehind(world, zookeeper);
    assert.deepEqual(holds.clashes(), []);
    holds.assertOrder();
  },
);

scenario("mutex.observe() yields holders in token order through faults, and keeps no directory", 3, async (world) => {
  const zookeeper = world.ensemble(quick);
  zookeeper.setEagerReaping(true);
  let isOver = false;
  for (const name of ["a", "b"]) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      while (!isOver) {
        const lease = await new Mutex(client, "/lock", { id: name }).acquire();
        await sleep(300 * Math.random());
        await lease.release();
        await sleep(600 * Math.random());
      }
    });
  }
  let last: string | undefined = "no value yet";
  world.process("observer", async () => {
    await using client = await connected(zookeeper);
    let newest = 0n;
    for await (const holder of new Mutex(client, "/lock").observe()) {
      last = holder?.id;
      if (holder === undefined) continue;
      assert.ok(holder.fencingToken > newest, "a holder was repeated, or followed a newer one");
      newest = holder.fencingToken;
    }
  });
  await throughStorm(world);
  isOver = true;
  await eventually(world, () => {
    assert.equal(last, undefined);
    for (const { state } of zookeeper.members) assert.equal(state.tree.get("/lock"), undefined);
  });
  world.process("last", async () => {
    await new Mutex(await connected(zookeeper), "/lock", { id: "last" }).acquire();
  });
  await eventually(world, () => assert.equal(last, "last"));
});

scenario(
  "runTimeoutMs frees the mutex of a hung callback, whose later fenced writes are rejected",
  5,
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const holds = new Holds(world);
    let isOver = false;
    let timeouts = 0;
    for (const name of names) {
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        const mutex = new Mutex(client, "/lock");
        while (!isOver) {
          let held: Lease | undefined;
          const callback = async (lease: Lease): Promise<void> => {
            held = lease;
            await holds.act(name, lease);
            if (timeouts === 0 || (world.now < calmMs && Math.random() < 0.2)) await new Promise(() => {});
          };
          await mutex.run(callback, { runTimeoutMs: 500 }).catch(async (error: QuorateError) => {
            if (error.code === "TIMEOUT" && error.op === "run") timeouts++;
            else if (error.code !== "LEASE_LOST") throw error;
            await assert.rejects(async () => held?.transaction().create("/late").commit(), { code: "LEASE_LOST" });
          });
        }
      });
    }
    await throughStorm(world);
    await eventually(world, () => {
      assert.ok(timeouts > 0, "no callback timed out");
      holds.assertTurnOf(names);
    });
    isOver = true;
    await leavesBehind(world, zookeeper);
    assert.deepEqual(holds.clashes(), []);
    holds.assertOrder();
  },
);

/** The `handOffs` option of each process. Undefined means one znode for each hold, as in Curator and older releases. */
const sharing = { a: 4, b: 32, c: undefined } as const;

scenario("a mutex with handOffs keeps tokens and fenced writes in the order of the holds", 10, async (world) => {
  const zookeeper = world.ensemble(quick);
  const holds = new Holds(world);
  let isOver = false;
  for (const [name, handOffs] of Object.entries(sharing)) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      await client.create("/written").catch(() => {});
      const mutex = new Mutex(client, "/lock", { handOffs });
      const work = async (): Promise<void> => {
        while (!isOver) {
          await using lease = await mutex.acquire();
          // Some holders do not read their token, and some do not wait for their write.
          if (Math.random() < 0.3) continue;
          const token = String(lease.fencingToken);
          await holds.act(name, lease, { ms: 500 * Math.random() ** 3 });
          const writing = lease.transaction().create("/written/", token, { mode: "persistent-sequential" }).commit();
          const settled = writing.catch(() => {});
          if (Math.random() < 0.5) await settled;
        }
      };
      await Promise.all([work(), work(), work()]);
    });
  }
  await throughStorm(world);
  await eventually(world, () => holds.assertTurnOf(Object.keys(sharing)));
  isOver = true;
  await eventually(world, () => {
    const others = leftBehind(zookeeper).filter((path) => !path.startsWith("/written"));
    assert.deepEqual(others, []);
  });
  assert.deepEqual(holds.clashes(), []);
  holds.assertOrder();
  const written = childrenInOrder(zookeeper, "/written").map(BigInt);
  assert.ok(written.length > 0);
  assert.deepEqual(
    written,
    [...written].sort((one, other) => Number(one - other)),
  );
});

/** The data of sequential znodes, the oldest first. */
function childrenInOrder({ members }: SimulatedEnsemble, path: string): string[] {
  const nodes = [...(members[0]?.state.tree.nodes ?? [])].filter(([child]) => child.startsWith(`${path}/`));
  return nodes
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([, { data }]) => Buffer.from(data ?? []).toString());
}
