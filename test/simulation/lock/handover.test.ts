import { type Client, connect, type Lease, wireDriver } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex, ReadWriteLock } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { distantTransport } from "../support/distant-transport.ts";
import { runs } from "../support/runs.ts";

const roundTripMs = 20;

function connectDistant(world: World, count: number, members = 1): Promise<Client[]> {
  const { connectString } = world.ensemble({ members });
  const open = () => connect(connectString, { driver: wireDriver({ transport: distantTransport(roundTripMs) }) });
  return Promise.all(Array.from({ length: count }, open));
}

it.for([
  { count: 2, holdMs: 50 },
  { count: 3, holdMs: 50 },
  { count: 10, holdMs: 0 },
])("a mutex is free for one round trip between holds of $holdMs ms by $count clients", ({ count, holdMs }) =>
  simulate(runs(1), async (world) => {
    const starts: number[] = [];
    const hold = async (): Promise<void> => {
      starts.push(world.now);
      if (holdMs > 0) await sleep(holdMs);
    };
    const contend = async (client: Client): Promise<void> => {
      while (starts.length <= 40) await new Mutex(client, "/lock").run(hold);
    };
    await Promise.all((await connectDistant(world, count)).map(contend));
    const intervalMs = ((starts[40] as number) - (starts[10] as number)) / 30;
    expect((intervalMs - holdMs) / roundTripMs).toBeLessThan(1.2);
  }),
);

it.for([
  { Recipe: Mutex, waiters: 20, roundTrips: 1 },
  { Recipe: Mutex, waiters: 1, roundTrips: 2 },
  { Recipe: LeaderLatch, waiters: 20, roundTrips: 2 },
  { Recipe: LeaderLatch, waiters: 1, roundTrips: 2 },
])(
  "a handover of a $Recipe.name takes $roundTrips round trips after $waiters clients have waited for seconds",
  ({ Recipe, waiters, roundTrips }) =>
    simulate(runs(1), async (world) => {
      const [first, ...others] = (await connectDistant(world, waiters + 1, 3)) as [Client, ...Client[]];
      const ends: number[] = [];
      const hold = (client: Client, holdMs: number): Promise<unknown> =>
        new Recipe(client, "/lock").run(async () => {
          if (holdMs > 0) await sleep(holdMs);
          ends.push(world.now);
        });
      const holding = hold(first, 5_000);
      await sleep(500);
      await Promise.all([holding, ...others.map((client) => hold(client, 0))]);
      const intervalMs = ((ends.at(-1) as number) - (ends[0] as number)) / waiters;
      expect(intervalMs / roundTripMs).toBeLessThan(roundTrips + 0.5);
    }),
);

it("the next waiter of a mutex commits nothing while it waits", () =>
  simulate(runs(1), async (world) => {
    const [holder, next] = (await connectDistant(world, 2, 3)) as [Client, Client];
    await new Mutex(holder, "/lock").acquire();
    new Mutex(next, "/lock").acquire().catch(() => {});
    await sleep(1_000);
    // These writes replace the holder's heartbeats.
    const write = async (): Promise<bigint> => (await holder.set("/lock", null)).mzxid;
    const before = await write();
    for (let count = 0; count < 10; count++) {
      await sleep(500);
      await write();
    }
    expect((await write()) - before).toBe(11n);
  }));

it("a waiter far back in a mutex's queue commits nothing while it waits, or when its predecessor gives up", () =>
  simulate(runs(1), async (world) => {
    const [holder, last] = (await connectDistant(world, 2, 3)) as [Client, Client];
    const leaving = new AbortController();
    for (const signal of [undefined, undefined, undefined, leaving.signal]) {
      new Mutex(holder, "/lock").acquire(signal && { signal }).catch(() => {});
      await sleep(200);
    }
    new Mutex(last, "/lock").acquire().catch(() => {});
    await sleep(200);
    // These writes replace the holder's heartbeats.
    const write = async (): Promise<bigint> => (await holder.set("/lock", null)).mzxid;
    const before = await write();
    for (let count = 0; count < 10; count++) {
      if (count === 8) leaving.abort();
      await sleep(500);
      await write();
    }
    expect((await write()) - before).toBe(12n);
  }));

it("a reader acquires in one round trip while other readers of its client create their znodes", () =>
  simulate(runs(1), async (world) => {
    const [client] = (await connectDistant(world, 1)) as [Client];
    await client.create("/lock");
    const waitMs = async (delayMs: number): Promise<number> => {
      await sleep(delayMs);
      const start = world.now;
      return new ReadWriteLock(client, "/lock").read.run(() => world.now - start);
    };
    expect(Math.max(...(await Promise.all([0, 2, 4, 6].map(waitMs)))) / roundTripMs).toBeLessThan(1.2);
  }));

describe("a waiter that reconnects to a lagging server", () => {
  it.for(["012", "021", "102", "120", "201", "210"])(
    "acquires only after the last of three earlier contenders, which leave in the order %s",
    (order) =>
      simulate(runs(8), async (world) => {
        const ensemble = world.ensemble();
        await (await connect(ensemble.connectString)).create("/lock");
        const addressOf = (id = 0): string => ensemble.connectString.split(",")[id - 1] as string;
        const leader = ensemble.leader?.id;
        const lagging = leader === 1 ? 2 : 1;
        const open = () => connect(addressOf(leader), { sessionTimeoutMs: 40_000 });

        const earlier: Client[] = [];
        for (const _ of order) {
          const client = await open();
          earlier.push(client);
          new Mutex(client, "/lock").acquire().catch(() => {});
          await sleep(100);
        }
        const waiter = await open();
        let lease: Lease | undefined;
        void new Mutex(waiter, "/lock").acquire().then((acquired) => (lease = acquired));
        await sleep(100);

        // A partitioned follower serves its outdated state for a few ticks.
        const reconnectAndLag = async (): Promise<void> => {
          await sleep(Math.floor(Math.random() * 3) * 1_000 + Math.random() * 6);
          waiter.setServers(addressOf(lagging));
          await sleep(0);
          await waiter.whenConnected();
          ensemble.partition([lagging]);
          await sleep(Math.random() * 2_000);
          ensemble.heal();
        };
        const lag = reconnectAndLag();
        for (const index of order) {
          expect(lease).toBeUndefined();
          await Promise.all([earlier[Number(index)]?.close(), sleep(1_000)]);
        }
        await lag;
        await sleep(10_000);
        expect(lease?.signal.aborted).toBe(false);
        expect(await (await open()).children("/lock")).toHaveLength(1);
      }),
  );
});

it.for([
  { extraLockPatterns: ["__READ__", "__WRIT__"], hasEarlierWriter: false },
  { extraLockPatterns: ["__READ__", "__WRIT__"], hasEarlierWriter: true },
  { extraLockPatterns: ["-__READ__", "-__WRIT__"], hasEarlierWriter: false },
  { extraLockPatterns: ["__"], hasEarlierWriter: false },
])("a mutex waits for a writer that has downgraded: %j", ({ extraLockPatterns, hasEarlierWriter }) =>
  simulate(runs(1), async (world) => {
    const [first, second, third] = (await connectDistant(world, 3)) as [Client, Client, Client];
    const earlier = hasEarlierWriter ? await new ReadWriteLock(first, "/lock").write.acquire() : undefined;
    const writing = new ReadWriteLock(second, "/lock").write.acquire();
    await sleep(500);
    let isHeld = false;
    const waiting = new Mutex(third, "/lock", { extraLockPatterns }).run(() => (isHeld = true));
    await sleep(500);
    await earlier?.release();
    await sleep(500);
    const reader = await (await writing).downgrade();
    await sleep(500);
    expect(isHeld).toBe(false);
    await reader.release();
    expect(await waiting).toBe(true);
  }),
);
