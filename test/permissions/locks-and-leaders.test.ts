import type { Client, Lease } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { type AnyLease } from "../support/any-lease.ts";
import { eventually } from "../support/eventually.ts";
import { identities } from "./support/identities.ts";

const scene = identities();

interface Recipe {
  /** Directories below the test's path that all identities need access to. */
  readonly directories?: readonly string[];
  acquire(client: Client, path: string): Promise<AnyLease>;
}

const term = async (client: Client, path: string): Promise<Lease> => {
  const { value } = await new LeaderLatch(client, path, { id: "x" }).terms().next();
  return value as Lease;
};

const recipes: Readonly<Record<string, Recipe>> = {
  Mutex: { acquire: (client, path) => new Mutex(client, path).acquire() },
  "Mutex with a delay": { acquire: (client, path) => new Mutex(client, path, { lockDelayMs: 1 }).acquire() },
  "ReadWriteLock, both writing": { acquire: (client, path) => new ReadWriteLock(client, path).write.acquire() },
  Semaphore: {
    directories: ["locks", "leases"],
    acquire: (client, path) => new Semaphore(client, path, { limit: 1 }).acquire(),
  },
  MultiLock: {
    directories: ["one", "two"],
    acquire: (client, path) => new MultiLock(client, [`${path}/one`, `${path}/two`]).acquire(),
  },
  LeaderLatch: { acquire: term },
};

describe.each(Object.entries(recipes))("%s", (_, { directories = [], acquire }) => {
  beforeEach(async () => {
    for (const name of directories) await scene.open.create(`${scene.path}/${name}`);
  });

  test("passes in order between clients that cannot read each other's znodes", async () => {
    const { alice, bob, path } = scene;
    const carol = await scene.as("carol");
    let lease = await acquire(alice, path);
    const order: string[] = [];
    const waiting = new Map<string, Promise<AnyLease>>();
    for (const [name, client] of [
      ["bob", bob],
      ["carol", carol],
    ] as const) {
      waiting.set(
        name,
        acquire(client, path).finally(() => order.push(name)),
      );
      await waitUntilEnqueued(client);
    }
    for (const name of ["bob", "carol"]) {
      expect(order).not.toContain(name);
      await lease.release();
      lease = (await waiting.get(name)) as Lease;
      lease.assertHeld();
    }
    await lease.release();
    expect(order).toEqual(["bob", "carol"]);
  });

  test("passes to the next client when the holder's session ends", async () => {
    const { alice, bob, path } = scene;
    await acquire(alice, path);
    const next = acquire(bob, path);
    await waitUntilEnqueued(bob);
    await alice.close();
    await (await next).release();
  });
});

/** Waits until the client has `count` contender znodes below the test's path. */
const waitUntilEnqueued = (client: Client, count = 1): Promise<unknown> =>
  eventually(async () => (await client.ephemerals(scene.path)).length === count);

test("readers and a writer of different identities wait for each other", async () => {
  const { alice, bob, path } = scene;
  const reading = await new ReadWriteLock(alice, path).read.acquire();
  const secondReader = await new ReadWriteLock(bob, path).read.acquire();
  const writing = new ReadWriteLock(bob, path).write.acquire({ owner: "another" });
  await waitUntilEnqueued(bob, 2);
  await secondReader.release();
  await reading.release();
  const held = await writing;
  const next = new ReadWriteLock(alice, path).read.acquire();
  await waitUntilEnqueued(alice);
  await held.release();
  await (await next).release();
});

test("Mutex.holder() reports only the path of an unreadable holder, and revoke() rejects with NO_AUTH", async () => {
  const { alice, bob, path } = scene;
  const lease = await new Mutex(alice, path, { id: "alice" }).acquire();
  const mutex = new Mutex(bob, path);
  const [name] = await bob.children(path);
  const known = { path: `${path}/${name}`, id: undefined, unreadable: true };
  expect(await mutex.holder()).toMatchObject(known);
  expect(await new Mutex(alice, path).holder()).toMatchObject({ id: "alice", fencingToken: lease.fencingToken });
  await expect(mutex.revoke()).rejects.toMatchObject({ code: "NO_AUTH" });
  await lease.release();
});

test("Mutex.observe() yields each unreadable holder by its path", async () => {
  const { alice, bob, path } = scene;
  const mutex = new Mutex(bob, path);
  const holders = mutex.observe();
  expect(await holders.next()).toEqual({ done: false, value: undefined });
  for (let round = 0; round < 2; round++) {
    await using _lease = await new Mutex(alice, path).acquire();
    await bob.sync(path);
    const [name] = await bob.children(path);
    expect((await holders.next()).value).toMatchObject({ path: `${path}/${name}`, unreadable: true });
  }
  await holders.return?.();
});

test("a lock that another identity lost can be acquired after lockDelayMs", async () => {
  const { alice, bob, path } = scene;
  await new Mutex(alice, path, { lockDelayMs: 1 }).acquire();
  await alice.close();
  expect(await scene.open.children(path)).toEqual(["held"]);
  const lease = await new Mutex(bob, path, { lockDelayMs: 1 }).acquire();
  await lease.release();
  expect(await scene.open.children(path)).toEqual([]);
});

test("LeaderLatch identifies an unreadable leader by its znode name", async () => {
  const { alice, bob, path } = scene;
  const latch = new LeaderLatch(bob, path, { id: "bob" });
  const seen: (string | undefined)[] = [];
  const ending = new AbortController();
  const observing = (async () => {
    for await (const leader of latch.observe({ signal: ending.signal })) seen.push(leader?.id);
  })();
  await eventually(() => seen.length === 1);
  const first = await term(alice, path);
  const [name] = await bob.children(path);
  expect(await latch.leader()).toEqual({ id: name, fencingToken: -1n, data: null, unreadable: true });
  expect(await latch.participants()).toMatchObject([{ id: name, isLeader: true, unreadable: true }]);
  await eventually(() => seen.at(-1) === name);
  await first.release();
  await eventually(() => seen.at(-1) === undefined);
  ending.abort();
  await observing;
});

test("observe() does not skip an unreadable contender that no poll has found yet", async () => {
  const { alice, bob, open, path } = scene;
  const join = (client: Client, id: string) => client.create(`${path}/latch-`, id, { mode: "ephemeral-sequential" });
  const first = await join(open, "first");
  const leaders = new LeaderLatch(bob, path).observe();
  expect((await leaders.next()).value).toMatchObject({ id: "first" });
  // Stops the polls.
  vi.clearAllTimers();
  await join(alice, "second");
  await join(open, "third");
  await open.delete(first.path);
  expect((await leaders.next()).value).toMatchObject({ unreadable: true });
  await leaders.return?.();
});

test("Mutex.acquire() and observe() reject with NO_AUTH without permission on the lock's directory", async () => {
  const { alice, bob, path } = scene;
  await alice.create(`${path}/closed`);
  await expect(new Mutex(bob, `${path}/closed`).acquire()).rejects.toMatchObject({ code: "NO_AUTH" });
  await expect(new Mutex(bob, `${path}/closed`).observe().next()).rejects.toMatchObject({ code: "NO_AUTH" });
});
