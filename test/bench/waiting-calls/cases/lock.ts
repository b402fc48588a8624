import type { CallOptions } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { type AnyLease } from "../../../support/any-lease.ts";
import { type Case, completesByItself, type WaitingCalls } from "../case.ts";

interface Runner {
  run(callback: () => void, bounds: CallOptions): Promise<unknown>;
}

/** Calls that wait for `holder`, each on the lock that `lockOf` returns for its index. */
function behind(holder: AnyLease, lockOf: (index: number) => Runner): WaitingCalls {
  return { call: (signal, index) => lockOf(index).run(() => {}, { signal }), unblock: () => holder.release() };
}

async function held(lock: Runner & { acquire(): Promise<AnyLease> }): Promise<WaitingCalls> {
  return behind(await lock.acquire(), () => lock);
}

export const cases: Readonly<Record<string, Case>> = {
  "lock: mutex": ({ client, path }) => held(new Mutex(client, path)),
  "lock: reentrant mutex": ({ client, path }) => held(new Mutex(client, path, { reentrant: true })),
  "lock: mutex with hand-offs": ({ client, path }) => held(new Mutex(client, path, { handOffs: 32 })),
  "lock: a mutex for each call": ({ client, path }) => ({
    call: (signal, index) => new Mutex(client, `${path}/${index}`).run(() => {}, { signal }),
    unblock: completesByItself,
  }),
  "lock: multi-lock": ({ client, path }) => held(new MultiLock(client, [`${path}/a`, `${path}/b`])),
  "lock: writers": ({ client, path }) => held(new ReadWriteLock(client, path).write),
  "lock: readers": async ({ client, path }) => {
    const { read, write } = new ReadWriteLock(client, path);
    return behind(await write.acquire(), () => read);
  },
  "lock: readers and writers": async ({ client, path }) => {
    const { read, write } = new ReadWriteLock(client, path);
    return behind(await write.acquire(), (index) => (index % 3 === 0 ? write : read));
  },
  "lock: semaphore": async ({ client, path }) => {
    const semaphore = new Semaphore(client, path, { limit: 4 });
    return behind(await semaphore.acquire({ permits: 4 }), () => semaphore);
  },
  "lock: leader latch": async ({ client, path }) => {
    const { value: term } = await new LeaderLatch(client, path).terms().next();
    return behind(term as AnyLease, () => new LeaderLatch(client, path));
  },
};
