import assert from "node:assert/strict";
import { type Client, type Lease, QuorateError } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { lastToken } from "../../support/any-lease.ts";
import { shortSession } from "../support/connected.ts";
import { type Deployment, destructive, operationsScenario, reaping } from "../support/deployment.ts";
import type { Hold } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { checkFences, RevocableHolds } from "../support/revocable-holds.ts";
import { calmMs, eventually } from "../support/storm.ts";

const names = ["a", "b", "c"];
const path = "/lock";

/** Models a recipe as a number of permits, of which each hold takes some. */
interface Recipe {
  readonly limit: number;
  /** Returns a function that waits for one hold, calls `work`, and releases. */
  open(client: Client): (work: (lease: Lease, permits: number) => Promise<void>) => Promise<void>;
}

const recipes: Readonly<Record<string, Recipe>> = {
  Mutex: {
    limit: 1,
    open(client) {
      const mutex = new Mutex(client, path);
      return async (work) => {
        await using lease = await mutex.acquire();
        await work(lease, 1);
      };
    },
  },
  ReadWriteLock: {
    limit: names.length,
    open(client) {
      const lock = new ReadWriteLock(client, path);
      return async (work) => {
        const isReader = Math.random() < 0.6;
        await using lease = await (isReader ? lock.read : lock.write).acquire();
        await work(lease, isReader ? 1 : names.length);
      };
    },
  },
  Semaphore: {
    limit: 2,
    open(client) {
      const semaphore = new Semaphore(client, path, { limit: 2 });
      return async (work) => {
        const permits = Math.random() < 0.3 ? 2 : 1;
        await using lease = await semaphore.acquire({ permits });
        await work(lease, permits);
      };
    },
  },
  LeaderLatch: {
    limit: 1,
    open(client) {
      const latch = new LeaderLatch(client, path);
      return async (work) => {
        for await (const term of latch.terms()) return await work(term, 1);
      };
    },
  },
};

function isWithin(limit: number): (hold: Hold, others: readonly Hold[]) => boolean {
  return (hold, others) => others.reduce((sum, { permits }) => sum + permits, hold.permits) <= limit;
}

/**
 * Starts three contending processes.
 *
 * @returns a function that checks that each process holds the lock again, and then stops them
 */
function contend(deployment: Deployment, recipe: Recipe, holds: RevocableHolds): () => Promise<void> {
  const { world, zookeeper } = deployment;
  let isOver = false;
  checkFences(deployment);
  for (const name of names) {
    deployment.process(name, async (client) => {
      const hold = recipe.open(client);
      while (!isOver) {
        await world.waitWhileQuiet();
        await hold((lease, permits) => holds.work(name, client, lease, { permits }));
      }
    });
  }
  return async () => {
    await deployment.restartRestoredSessions();
    await eventually(world, () => holds.assertTurnOf(names));
    isOver = true;
    await leavesBehind(world, zookeeper);
  };
}

for (const [name, recipe] of Object.entries(recipes)) {
  for (const [faults, kinds] of destructive) {
    operationsScenario(
      `${name} has extra holders only after the removal of a holder's znode, under ${faults}`,
      async (deployment) => {
        const holds = new RevocableHolds(deployment);
        const finish = contend(deployment, recipe, holds);
        await deployment.storm(kinds);
        await finish();
        holds.assertExclusive(isWithin(recipe.limit));
      },
    );
  }
}

operationsScenario("locks stay exclusive under quiet periods, wrong clocks and crash loops", async (deployment) => {
  const all = Object.values(recipes);
  const recipe = all[Math.floor(Math.random() * all.length)] as Recipe;
  const holds = new RevocableHolds(deployment);
  const finish = contend(deployment, recipe, holds);
  await deployment.storm([...reaping, "clock-steps", "server-clock-steps", "crash-loops"]);
  await finish();
  holds.assertExclusive(isWithin(recipe.limit));
  if (recipe.limit === 1) holds.assertOrder();
});

operationsScenario("locks stay exclusive or reject when the sequence counter reaches its limit", async (deployment) => {
  const { world, zookeeper } = deployment;
  const all = Object.values(recipes);
  const recipe = all[Math.floor(Math.random() * all.length)] as Recipe;
  const holds = new RevocableHolds(deployment);
  const seeded = new Set<string>();
  zookeeper.onCommit(({ znodes }) => {
    for (const [directory, znode] of znodes) {
      if (!directory.startsWith(path) || seeded.has(directory) || znode.stat().numChildren === 0) continue;
      seeded.add(directory);
      zookeeper.setSequenceCounter(directory, 2 ** 31 - 1 - Math.floor(8 * Math.random()));
    }
  });
  const ended = new Set<string>();
  for (const name of names) {
    deployment.process(name, async (client) => {
      const hold = recipe.open(client);
      while (world.now < calmMs) {
        await hold((lease, permits) => holds.work(name, client, lease, { permits })).catch((error: unknown) => {
          if (!(QuorateError.isQuorateError(error) && /sequence/i.test(error.message))) throw error;
          return pause(1_000);
        });
      }
      ended.add(name);
    });
  }
  await deployment.storm(["eager-reaping"], { count: 1 });
  await eventually(world, () => assert.deepEqual([...ended].sort(), names));
  await leavesBehind(world, zookeeper);
  holds.assertExclusive(isWithin(recipe.limit));
});

operationsScenario(
  "MultiLock shares a lock only after the removal of a holder's znode, under deletes and restores",
  async (deployment) => {
    const { world, zookeeper } = deployment;
    const holds = new Map(names.map((name) => [`${path}/${name}`, new RevocableHolds(deployment)]));
    const served = new RevocableHolds(deployment);
    let isOver = false;
    for (const name of names) {
      deployment.process(name, async (client) => {
        const lock = new MultiLock(
          client,
          [...holds.keys()].filter((own) => own !== `${path}/${name}`),
        );
        while (!isOver) {
          await using lease = await lock.acquire();
          const options = { ms: 1_000 * Math.random(), sessionId: client.session?.id };
          const assertHeld = (): void => lease.assertHeld();
          await Promise.all(
            [...lease.fencingTokens].map(async ([own, fencingToken]) =>
              holds.get(own)?.act(name, { assertHeld, fencingToken }, options),
            ),
          );
          await served.act(name, { assertHeld, fencingToken: lastToken(lease) }, { ms: 0 });
        }
      });
    }
    await deployment.storm(["deletes", "deletes", "deletes", "restores"], { count: 5 });
    await deployment.restartRestoredSessions();
    await eventually(world, () => served.assertTurnOf(names));
    isOver = true;
    await leavesBehind(world, zookeeper);
    for (const one of holds.values()) one.assertExclusive();
  },
);

operationsScenario(
  "ReadWriteLock serves 50 calls of each client within the limit on ephemerals, under deletes",
  async (deployment) => {
    const { world, zookeeper } = deployment;
    const holds = new RevocableHolds(deployment);
    const served = new Set<string>();
    const readerShare = Math.random() < 0.5 ? 0 : 0.5;
    for (const name of ["a", "b"]) {
      const main = async (client: Client): Promise<void> => {
        const hold = async (): Promise<void> => {
          const lock = new ReadWriteLock(client, path);
          const isReader = Math.random() < readerShare;
          await using lease = await (isReader ? lock.read : lock.write).acquire();
          const options = { ms: 200 * Math.random(), permits: isReader ? 0 : 1, sessionId: client.session?.id };
          await holds.act(name, lease, options);
        };
        await pause(3_000);
        await Promise.all(Array.from({ length: 50 }, hold));
        served.add(name);
      };
      deployment.process(name, main, { ...shortSession, maxRequestBytes: name === "a" ? 2_048 : 8_192 });
    }
    await deployment.storm(["deletes"], { count: 4 });
    await eventually(world, () => assert.equal(served.size, 2, "a call is stuck"));
    await leavesBehind(world, zookeeper);
    holds.assertExclusive((hold, others) => [hold, ...others].every(({ permits }) => permits === 0));
  },
  { maxRequestBytes: 8_192 },
);
