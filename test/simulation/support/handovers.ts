import type { Client, Lease } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Barrier, CountDownLatch, DoubleBarrier, Queue } from "@quorate/sync";
import { addStalledWaiter, lockNewKeys } from "../../support/recipes/lock-shortcuts.ts";

/** The successor's callback. It receives the lease, if the recipe has one. */
type Enter = (lease?: Pick<Lease, "assertHeld">) => Promise<void>;

interface PendingHandover {
  /** The successor's call. */
  readonly waiting: Promise<unknown>;
  /** Makes the predecessor unblock the successor. */
  readonly release: () => unknown;
}

/** Makes the successor wait for the predecessor. The successor calls `enter` as soon as it is unblocked. */
export type Handover = (
  predecessor: Client,
  successor: Client,
  enter: Enter,
) => PendingHandover | Promise<PendingHandover>;

type LockFactory = (client: Client) => {
  acquire(): Promise<Pick<Lease, "release">>;
  run(callback: Enter): Promise<unknown>;
};
type LoopFactory = (
  client: Client,
  id: string,
) => {
  run(callback: Enter, options?: { signal: AbortSignal }): Promise<unknown>;
};

const path = "/recipe";
const mutex = (client: Client) => new Mutex(client, path);
const readLock = (client: Client) => new ReadWriteLock(client, path).read;
const writeLock = (client: Client) => new ReadWriteLock(client, path).write;
const doubleBarrier = (client: Client, id: string) => new DoubleBarrier(client, path, { members: 2, id });

function lockHandover(held: LockFactory, awaited = held): Handover {
  return async (predecessor, successor, enter) => {
    const lease = await held(predecessor).acquire();
    return { waiting: awaited(successor).run(enter), release: () => lease.release() };
  };
}

function loopHandover(create: LoopFactory): Handover {
  return async (predecessor, successor, enter) => {
    const stop = new AbortController();
    await new Promise<void>((started, failed) => {
      const work = async (): Promise<void> => {
        started();
        await pause(60_000, stop.signal);
      };
      create(predecessor, "a").run(work, { signal: stop.signal }).catch(failed);
    });
    return { waiting: create(successor, "b").run(enter), release: () => stop.abort() };
  };
}

/** The order of the ids determines which member deletes its znode last. */
function leaveHandover(predecessorId: string, successorId: string): Handover {
  return async (predecessor, successor, enter) => {
    const late = doubleBarrier(predecessor, predecessorId);
    const early = doubleBarrier(successor, successorId);
    await Promise.all([late.enter(), early.enter()]);
    return { waiting: early.leave().then(() => enter()), release: () => late.leave() };
  };
}

/** The handovers of all recipes, by the successor's call. */
export const handovers: Readonly<Record<string, Handover>> = {
  "mutex.run()": lockHandover(mutex),
  "mutex.run() as the second waiter": async (predecessor, successor, enter) => {
    const first = await mutex(predecessor).acquire();
    const second = mutex(predecessor).acquire();
    await pause(200);
    const waiting = mutex(successor).run(enter);
    await pause(200);
    const [lease] = await Promise.all([second, first.release()]);
    return { waiting, release: () => lease.release() };
  },
  "mutex.run() with a predicted directory": async (predecessor, successor, enter) => {
    await lockNewKeys(successor, "");
    return lockHandover(mutex)(predecessor, successor, enter);
  },
  "multiLock.run()": lockHandover(mutex, (client) => new MultiLock(client, ["/other", path])),
  "read.run() after a writer": lockHandover(writeLock, readLock),
  "write.run() after a writer": lockHandover(writeLock),
  "write.run() after a reader": lockHandover(readLock, writeLock),
  "semaphore.run()": lockHandover((client) => new Semaphore(client, path, { limit: 1 })),
  "semaphore.run() out of turn": async (predecessor, successor, enter) => {
    await addStalledWaiter(predecessor, path, 5);
    const larger = await addStalledWaiter(predecessor, path, 5, 2);
    const waiting = new Semaphore(successor, path, { limit: 5 }).run(enter);
    return { waiting, release: () => predecessor.delete(larger) };
  },
  "leaderLatch.run()": loopHandover((client, id) => new LeaderLatch(client, path, { id })),
  "shards.run() after the owner leaves": loopHandover((client, id) => new Shards(client, path, { count: 1, id })),
  "shards.run() after a rebalance": async (predecessor, successor, enter) => {
    const finish = new AbortController();
    await new Promise<void>((started, failed) => {
      const running = new Shards(predecessor, path, { count: 2, id: "a" }).run(async ({ signal }) => {
        started();
        await Promise.all([pause(60_000, signal), pause(60_000, finish.signal)]);
      });
      running.catch(failed);
    });
    return { waiting: new Shards(successor, path, { count: 2, id: "b" }).run(enter), release: () => finish.abort() };
  },
  "schedule.run()": loopHandover((client) => new Schedule(client, path, { every: "1s" })),
  "queue.run()": (predecessor, successor, enter) => ({
    waiting: new Queue(successor, path).run(() => enter()),
    release: () => new Queue(predecessor, path).put(1),
  }),
  "barrier.wait()": async (predecessor, successor, enter) => {
    const barrier = new Barrier(predecessor, path);
    await barrier.set();
    return { waiting: new Barrier(successor, path).wait().then(() => enter()), release: () => barrier.remove() };
  },
  "doubleBarrier.enter()": (predecessor, successor, enter) => ({
    waiting: doubleBarrier(successor, "b").enter().then(enter),
    release: () => doubleBarrier(predecessor, "a").enter(),
  }),
  "doubleBarrier.leave() with the lowest id": leaveHandover("b", "a"),
  "doubleBarrier.leave() with the highest id": leaveHandover("a", "b"),
  "countDownLatch.wait()": (predecessor, successor, enter) => ({
    waiting: new CountDownLatch(successor, path, { count: 1 }).wait().then(() => enter()),
    release: () => new CountDownLatch(predecessor, path, { count: 1 }).countDown({ id: "a" }),
  }),
};
