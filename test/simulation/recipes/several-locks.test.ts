import assert from "node:assert/strict";
import { MultiLock, Mutex } from "@quorate/lock";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, throughStorm } from "../support/storm.ts";

const accounts = ["/locks/a", "/locks/b", "/locks/c"];

scenario("a multi-lock holds all of its locks exclusively, and multi-locks never deadlock", 8, async (world) => {
  const zookeeper = world.ensemble(quick);
  const holds = new Map(accounts.map((path) => [path, new Holds(world)]));
  let isOver = false;
  for (const spared of accounts) {
    world.process(`all but ${spared}`, async () => {
      await using client = await connected(zookeeper);
      const those = accounts.filter((path) => path !== spared);
      const [first = ""] = those;
      const one = Math.random() < 0.3 ? new Mutex(client, first) : undefined;
      const both = new MultiLock(client, those.toReversed());
      while (!isOver) {
        if (one !== undefined && Math.random() < 0.5) {
          await using lease = await one.acquire();
          await holds.get(first)?.act("one alone", lease);
        }
        await using lease = await both.acquire();
        const ms = 500 * Math.random();
        const assertHeld = (): void => lease.assertHeld();
        await Promise.all(
          [...lease.fencingTokens].map(async ([path, fencingToken]) =>
            holds.get(path)?.act(`all but ${spared}`, { assertHeld, fencingToken }, { ms }),
          ),
        );
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => {
    for (const [path, one] of holds) {
      one.assertTurnOf(accounts.filter((spared) => spared !== path).map((spared) => `all but ${spared}`));
    }
  });
  isOver = true;
  await leavesBehind(world, zookeeper);
  for (const [path, one] of holds) assert.deepEqual(one.clashes(), [], path);
});

const names = ["a", "b", "c"];
const orders = Array.from({ length: 8 }, (_, index) => `/orders/${index}`);

scenario("many mutexes stay exclusive when one client batches their requests", 8, async (world) => {
  const zookeeper = world.ensemble(quick);
  const holds = new Map(orders.map((path) => [path, new Holds(world)]));
  const served = new Holds(world);
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const hold = async (path: string): Promise<void> => {
        await using lease = await new Mutex(client, path).acquire();
        await holds.get(path)?.act(name, lease, { ms: 200 * Math.random() ** 2 });
        await served.act(name, lease, { ms: 0 });
      };
      // All acquisitions are batched, and some releases are too.
      while (!isOver) await Promise.all(orders.filter(() => Math.random() < 0.7).map(hold));
    });
  }
  await throughStorm(world);
  await eventually(world, () => served.assertTurnOf(names));
  isOver = true;
  await leavesBehind(world, zookeeper);
  for (const [path, one] of holds) {
    assert.deepEqual(one.clashes(), [], path);
    one.assertOrder();
  }
});
