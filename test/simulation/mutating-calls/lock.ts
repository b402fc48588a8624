import type { Client, Lease } from "@quorate/core";
import { type LockContender, MultiLock, Mutex, ReadWriteLock, revokeContender, Semaphore } from "@quorate/lock";
import { isDefined, path, type Row, rowsOf, type Step } from "./row.ts";

interface AnyLock {
  acquire(): Promise<Pick<Lease, "release">>;
  tryAcquire(): Promise<unknown>;
  run(callback: () => string): Promise<unknown>;
}
type Saved = { lease: Pick<Lease, "release">; holder: LockContender };

const id = "m";
const mutexOf = (client: Client) => new Mutex(client, path, { id });
const locks: Record<string, (client: Client) => AnyLock> = {
  Mutex: mutexOf,
  WriteLock: (client) => new ReadWriteLock(client, path, { id }).write,
  ReadLock: (client) => new ReadWriteLock(client, path, { id }).read,
  Semaphore: (client) => new Semaphore(client, path, { limit: 1, id }),
  MultiLock: (client) => new MultiLock(client, [path, "/t/y"], { id }),
};
const acquire: Step<AnyLock, Saved> = async (a, s) => (s.lease = await a.acquire());
const acquireWriteLock: Step<AnyLock, Saved> = (_, s) => acquire(new ReadWriteLock(s.clientA, path, { id }).write, s);
const release: Step<AnyLock, Saved> = (_, s) => s.lease.release();
const tryAcquire = (b: AnyLock) => b.tryAcquire().then(isDefined);
const revoke = (b: Mutex) => b.revoke();

export const lockRows: readonly Row[] = [
  ...Object.entries(locks).flatMap(([lock, make]) => {
    const hold = lock === "ReadLock" ? acquireWriteLock : acquire;
    return rowsOf<AnyLock, Saved>({ make }, [
      { name: `${lock}.tryAcquire() after release()`, before: hold, write: release, call: tryAcquire },
      { name: `${lock}.tryAcquire() after acquire()`, write: hold, call: tryAcquire },
      {
        name: `${lock}.acquire() after release()`,
        before: hold,
        write: release,
        call: (b) => b.acquire().then(isDefined),
      },
      { name: `${lock}.run() after release()`, before: hold, write: release, call: (b) => b.run(() => "ran") },
    ]);
  }),
  ...rowsOf<Mutex, Saved>({ make: mutexOf, warm: (b) => b.holder() }, [
    { name: "Mutex.revoke() after acquire()", write: acquire, call: revoke },
    {
      name: "Mutex.revoke() after a change of the holder",
      before: acquire,
      write: async (a, s) => {
        await release(a, s);
        await acquire(a, s);
      },
      call: revoke,
    },
    { name: "Mutex.revoke() after release()", before: acquire, write: release, call: revoke },
    {
      name: "revokeContender() after acquire()",
      write: async (a, s) => {
        await acquire(a, s);
        s.holder = (await a.holder()) as LockContender;
      },
      call: (_, s) => revokeContender(s.clientB, s.holder),
    },
  ]),
  ...rowsOf<Semaphore>(
    {
      make: (client) => new Semaphore(client, path, { limit: { path: "/t/limit" }, id }),
      before: (a) => a.setLimit(1),
    },
    [
      { name: "Semaphore.setLimit() back to the old limit", write: (a) => a.setLimit(2), call: (b) => b.setLimit(1) },
      { name: "Semaphore.tryAcquire() after a lower limit", write: (a) => a.setLimit(0), call: tryAcquire },
      {
        name: "Semaphore.tryAcquire() after a higher limit",
        before: (a) => a.setLimit(0),
        write: (a) => a.setLimit(1),
        call: tryAcquire,
      },
    ],
  ),
];
