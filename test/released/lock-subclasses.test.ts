// oxlint-disable typescript/no-deprecated -- tests the released names
import { connect, type Lease, TimeoutError } from "@quorate/core";
import type { CallOptions, WaitQueue } from "@quorate/core/recipe";
import { type AcquireOptions, type MultiLease, MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, expect, test, vi } from "vitest";

type Signal = AbortSignal | undefined;

const server = await EmbeddedServer.start();
const client = await connect(server.connectString);
const calls: string[] = [];

afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

// These subclasses use the protected members of the last release. `npm run check:types` checks their signatures.
class LoggedMutex extends Mutex {
  protected override get lines(): readonly WaitQueue[] {
    calls.push("lines");
    return super.lines;
  }

  protected override take(options: AcquireOptions, signal: Signal): Promise<Lease> {
    calls.push("take");
    return super.take(options, signal);
  }

  protected override tryTake(options: AcquireOptions, signal: Signal): Promise<Lease | undefined> {
    calls.push("tryTake");
    return super.tryTake(options, signal);
  }
}

class ExclusiveSemaphore extends Semaphore {
  protected override take(options: CallOptions, signal: Signal): Promise<Lease> {
    return super.take({ ...options, permits: 2 }, signal);
  }

  protected override tryTake(options: CallOptions, signal: Signal): Promise<Lease | undefined> {
    return super.tryTake({ ...options, permits: 2 }, signal);
  }
}

class NonBlockingMultiLock extends MultiLock {
  protected override async take(options: CallOptions, signal: Signal): Promise<MultiLease> {
    const lease = await this.tryTake(options, signal);
    if (lease === undefined) throw new Error(`busy: ${this.lines.map(({ directory }) => directory).join(", ")}`);
    return lease;
  }
}

test("a Mutex calls the take(), tryTake() and lines of a subclass", async () => {
  const mutex = new LoggedMutex(client, "/mutex");
  await mutex.run(async () => {
    expect(await client.children("/mutex")).toHaveLength(1);
    expect(await mutex.tryAcquire()).toBeUndefined();
    await expect(mutex.acquire({ timeoutMs: 1 })).rejects.toThrow(TimeoutError);
  });
  // The lookup of the holder, which reads `lines`, is skipped if the cleanup has used up its time.
  expect(calls.join()).toMatch(/^take,tryTake,take(,lines)?$/);
});

test.each(["acquire", "tryAcquire"] as const)(
  "Semaphore.%s() acquires the permits that a subclass requests",
  async (method) => {
    await using _lease = await new ExclusiveSemaphore(client, `/${method}`, { limit: 2 })[method]();
    expect(await client.children(`/${method}/leases`)).toHaveLength(2);
  },
);

test("a subclass of MultiLock can call tryTake() and read lines", async () => {
  const lock = new NonBlockingMultiLock(client, ["/b", "/a"]);
  await using _lease = await lock.acquire();
  await expect(lock.acquire()).rejects.toThrow("busy: /a, /b");
});

test.each(["read", "write"] as const)("the %s lock acquires through hold() and holdInLine()", async (mode) => {
  // ReadLock and WriteLock are exported only as types, so the overrides go on the instance.
  const lock = new ReadWriteLock(client, `/${mode}`)[mode];
  const called: string[] = [];
  for (const name of ["take", "hold", "holdInLine"] as const) {
    const original = Reflect.get(lock, name) as (...args: never[]) => unknown;
    Reflect.set(lock, name, (...args: never[]) => {
      called.push(name);
      return original.apply(lock, args);
    });
  }
  await using _lease = await lock.acquire();
  expect(called).toEqual(["take", "hold", "holdInLine"]);
  expect(await client.children(`/${mode}`)).toHaveLength(1);
});

test("downgrade() acquires the read lock through holdBehind()", async () => {
  const lock = new ReadWriteLock(client, "/downgrade");
  const holdBehind = vi.spyOn(lock.read, "holdBehind");
  await using _lease = await (await lock.write.acquire()).downgrade();
  expect(holdBehind).toHaveBeenCalledOnce();
});
