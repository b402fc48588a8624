/** Compares each kind of lock with a lock in memory. There are no faults, only overlapping calls and latency. */

import { type CallOptions, type Client, connect, wireDriver } from "@quorate/core";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { type LockOfAnyKind } from "../../support/any-lease.ts";
import { sleep } from "../../support/sleep.ts";
import { distantTransport } from "../support/distant-transport.ts";
import { runs } from "../support/runs.ts";

interface Held {
  release(): unknown;
}

/** Every kind of lock is a fair semaphore: a mutex has one permit, and a writer takes all permits. */
interface FairLock {
  acquire(permits: number, options?: CallOptions): Promise<Held>;
  tryAcquire(permits: number): Promise<Held | undefined>;
}

class MemoryLock implements FairLock {
  readonly #waiters = new Set<{ readonly permits: number; readonly grant: () => void }>();
  #free: number;

  constructor(limit: number) {
    this.#free = limit;
  }

  acquire(permits: number, { timeoutMs }: CallOptions = {}): Promise<Held> {
    return new Promise((resolve, reject) => {
      const waiter = { permits, grant: () => resolve(this.#take(permits)) };
      const expire = (): void => {
        this.#waiters.delete(waiter);
        reject(Object.assign(new Error("timed out"), { code: "TIMEOUT" }));
        this.#grant();
      };
      if (timeoutMs !== undefined) setTimeout(expire, timeoutMs);
      this.#waiters.add(waiter);
      this.#grant();
    });
  }

  async tryAcquire(permits: number): Promise<Held | undefined> {
    const wanted = [...this.#waiters].reduce((sum, waiter) => sum + waiter.permits, permits);
    return wanted <= this.#free ? this.#take(permits) : undefined;
  }

  #take(permits: number): Held {
    this.#free -= permits;
    return {
      release: () => {
        this.#free += permits;
        this.#grant();
      },
    };
  }

  #grant(): void {
    for (const waiter of this.#waiters) {
      if (waiter.permits > this.#free) return;
      this.#waiters.delete(waiter);
      waiter.grant();
    }
  }
}

interface Kind {
  readonly limit: number;
  /** What a call may ask for. A try always asks for one permit. */
  readonly requests: readonly number[];
  /** Returns a new object for each call, as a request handler with a lock for each key does. */
  readonly lock: (client: Client, path: string, permits: number) => Pick<LockOfAnyKind, "acquire" | "tryAcquire">;
}

const kinds = {
  Mutex: { limit: 1, requests: [1], lock: (client, path) => new Mutex(client, path) },
  "Mutex with lockDelayMs": {
    limit: 1,
    requests: [1],
    lock: (client, path) => new Mutex(client, path, { lockDelayMs: 5_000 }),
  },
  "write lock": { limit: 1, requests: [1], lock: (client, path) => new ReadWriteLock(client, path).write },
  MultiLock: { limit: 1, requests: [1], lock: (client, path) => new MultiLock(client, [`${path}/a`, `${path}/b`]) },
  Semaphore: {
    limit: 5,
    requests: [1, 1, 1, 2, 5],
    lock: (client, path, permits) => {
      const semaphore = new Semaphore(client, path, { limit: 5 });
      return {
        acquire: (options) => semaphore.acquire({ ...options, permits }),
        tryAcquire: () => semaphore.tryAcquire({ permits }),
      };
    },
  },
} satisfies Record<string, Kind>;

const readWriteLock: Kind = {
  limit: 100,
  requests: [1, 1, 100],
  lock: (client, path, permits) => new ReadWriteLock(client, path)[permits === 1 ? "read" : "write"],
};

function lockOf({ lock }: Kind, client: Client, path: string): FairLock {
  return {
    acquire: (permits, options) => lock(client, path, permits).acquire(options),
    tryAcquire: (permits) => lock(client, path, permits).tryAcquire(),
  };
}

function connectAll(world: World, count: number, roundTripMs: number): Promise<Client[]> {
  const { connectString } = world.ensemble();
  const open = () => connect(connectString, { driver: wireDriver({ transport: distantTransport(roundTripMs) }) });
  return Promise.all(Array.from({ length: count }, open));
}

const pick = <T>(values: readonly T[]): T => values[Math.floor(Math.random() * values.length)] as T;

describe.for(Object.entries(kinds))("an overloaded %s", ([, kind]) => {
  /** The time from one hold to the next while the wait queue is never empty and no call times out. */
  async function intervalAtCapacity(locks: readonly FairLock[], workMs: number): Promise<number> {
    const starts: number[] = [];
    const hold = async (): Promise<void> => {
      const held = await pick(locks).acquire(1);
      starts.push(performance.now());
      await sleep(workMs);
      await held.release();
    };
    await Promise.all(Array.from({ length: 31 }, hold));
    return ((starts[30] as number) - (starts[10] as number)) / 20;
  }

  /** Starts a call at each time, and counts the holds after the first calls have timed out. */
  async function holds(locks: readonly FairLock[], times: readonly number[], workMs: number, timeoutMs: number) {
    const start = performance.now();
    let count = 0;
    const call = async (atMs: number): Promise<void> => {
      await sleep(atMs);
      const held = await pick(locks)
        .acquire(1, { timeoutMs })
        .catch((error: unknown): undefined => {
          expect(error).toMatchObject({ code: "TIMEOUT" });
        });
      const elapsedMs = performance.now() - start;
      expect(elapsedMs).toBeLessThanOrEqual(atMs + timeoutMs + 502);
      if (held === undefined) return;
      if (elapsedMs > 2 * timeoutMs && elapsedMs < (times.at(-1) as number)) count++;
      await sleep(workMs);
      await held.release();
    };
    await Promise.all(times.map(call));
    return count;
  }

  const near = [
    { clientCount: 1, roundTripMs: 2, workMs: 20, load: 10 },
    { clientCount: 4, roundTripMs: 2, workMs: 5, load: 4 },
  ];
  /** To save time, these run only with the mutex and the semaphore. */
  const distant = [
    { clientCount: 4, roundTripMs: 20, workMs: 50, load: 2 },
    { clientCount: 4, roundTripMs: 20, workMs: 50, load: 10 },
  ];

  it.for(kind === kinds.Mutex || kind === kinds.Semaphore ? [...near, ...distant] : near)(
    "keeps most of its capacity at $load times that load, with $clientCount clients $roundTripMs ms away",
    ({ clientCount, roundTripMs, workMs, load }) =>
      simulate(runs(1), async (world) => {
        const clients = await connectAll(world, clientCount, roundTripMs);
        const locks = clients.map((client) => lockOf(kind, client, "/lock"));
        const intervalMs = await intervalAtCapacity(locks, workMs);
        const times = Array.from({ length: 60 * load }, () => Math.random() * 60 * intervalMs).sort((a, b) => a - b);
        const timeoutMs = Math.round(8 * intervalMs);
        const inMemory = await holds([new MemoryLock(kind.limit)], times, intervalMs * kind.limit, timeoutMs);
        const got = await holds(locks, times, workMs, timeoutMs);
        // Predecessors that time out cost a mutex the round trip that it otherwise saves, which shows with short holds.
        const share = kind === kinds.Mutex && workMs === 5 ? 0.7 : 0.8;
        expect(got).toBeGreaterThanOrEqual(share * inMemory);
      }),
  );
});

describe.for(Object.entries({ ...kinds, ReadWriteLock: readWriteLock }))("overlapping calls of a %s", ([, kind]) => {
  interface Call {
    readonly key: number;
    readonly permits: number;
    readonly waits: boolean;
    /** The time since the previous call. */
    readonly gapMs: number;
  }

  const existingKey = 0;

  /** Makes the calls, and then releases one hold of each key at a time. Returns the holders before each release. */
  async function holdersOverTime(
    calls: readonly Call[],
    lockAt: (key: number, index: number) => FairLock,
  ): Promise<number[][]> {
    const held = new Map<number, Held>();
    for (const [index, { key, permits, waits, gapMs }] of calls.entries()) {
      if (gapMs > 0) await sleep(gapMs);
      const acquiring = lockAt(key, index)[waits ? "acquire" : "tryAcquire"](permits);
      void acquiring.then((lease) => lease && held.set(index, lease));
    }
    const history: number[][] = [];
    for (await sleep(1_000); held.size > 0; await sleep(1_000)) {
      const holders = [...held.keys()].sort((a, b) => a - b);
      history.push(holders);
      for (const index of new Map(holders.toReversed().map((each) => [calls[each]?.key, each])).values()) {
        void held.get(index)?.release();
        held.delete(index);
      }
    }
    return history;
  }

  /**
   * While a semaphore's try creates a missing directory, a waiter can take its permits, and then counts twice: as
   * wanted and as held. A try for the last permits may therefore fail (packages/lock/src/semaphore/README.md#tries).
   */
  function mayCountWaiterTwice(calls: readonly Call[], index: number): boolean {
    const { key, waits } = calls[index] as Call;
    if (kind !== kinds.Semaphore || waits || key === existingKey || calls.every(({ gapMs }) => gapMs === 0))
      return false;
    const earlier = calls.slice(0, index).filter((call) => call.key === key);
    return earlier.reduce((sum, call) => sum + call.permits * (call.waits ? 2 : 1), 1) > kind.limit;
  }

  it.for([2, 20])("match an in-memory lock, with a round trip of %i ms", (roundTripMs) =>
    simulate(runs(6), async (world) => {
      const [client] = (await connectAll(world, 1, roundTripMs)) as [Client];
      const gaps = pick([[0], [0, 0, 0, roundTripMs / 2, roundTripMs * 1.5]]);
      const calls = Array.from({ length: 20 }, (): Call => {
        const waits = Math.random() < 0.6;
        return { key: pick([0, 1, 2]), permits: waits ? pick(kind.requests) : 1, waits, gapMs: pick(gaps) };
      });
      const inMemory = [0, 1, 2].map(() => new MemoryLock(kind.limit));
      await (await lockOf(kind, client, `/keys/${existingKey}`).acquire(1)).release();
      const holders = await holdersOverTime(calls, (key) => lockOf(kind, client, `/keys/${key}`));
      const modelAt = (key: number, index: number): FairLock =>
        !holders.flat().includes(index) && mayCountWaiterTwice(calls, index)
          ? new MemoryLock(0)
          : (inMemory[key] as FairLock);
      expect(holders).toEqual(await holdersOverTime(calls, modelAt));
    }),
  );

  it("keep their order if they wait for a connection, with and without a timeout", () =>
    simulate(runs(1), async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const lock = lockOf(kind, await connect(ensemble.connectString), "/lock");
      ensemble.kill(1);
      await sleep(100);
      const order: number[] = [];
      const calls = [60_000, undefined, 60_000, undefined].map(async (timeoutMs, index) => {
        const held = await lock.acquire(kind.limit, { timeoutMs });
        order.push(index);
        await held.release();
      });
      ensemble.start(1);
      await Promise.all(calls);
      expect(order).toEqual([0, 1, 2, 3]);
    }));
});
