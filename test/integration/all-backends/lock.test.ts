import { type Client, connect, digestAcl, type Lease, LeaseLostError, Permission } from "@quorate/core";
import { ignoreNoNode, type NodeLease } from "@quorate/core/recipe";
import { Mutex } from "@quorate/lock";
import { beforeEach, describe, expect, inject, test } from "vitest";
import { text } from "../../support/bytes.ts";
import { watchersBelow } from "../../support/client/watched-paths.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import type { Proxy } from "../../support/network/proxies.ts";
import { proxyTo, traffic } from "../../support/network/wire.ts";
import { useLockFixture } from "../../support/recipes/lock-fixture.ts";
import { contendersAt, waitForContenders } from "../../support/recipes/lock-queue.ts";

const { connectString, members } = inject("zookeeper");

let one: Client;
let two: Client;
let observer: Client;
let path: string;

useLockFixture((scene) => {
  ({ one, two, observer } = scene);
  path = `${scene.root}/lock`;
});

const contenderNames = (): Promise<readonly string[]> => contendersAt(observer, path);

/** Calls `acquire()`, and resolves when its znode is in the queue. */
async function startAcquire(
  client: Client,
  options: Parameters<Mutex["acquire"]>[0] = {},
): Promise<{ lease: Promise<Lease> }> {
  const before = (await contenderNames()).length;
  const lease = new Mutex(client, path).acquire(options);
  lease.catch(() => {});
  await waitForContenders(observer, path, before + 1);
  return { lease };
}

/** Whether this session watches the znode according to the servers. */
async function isWatchedBy({ session }: Client, znode: string): Promise<boolean> {
  return (await watchersBelow(members, znode)).get(znode)?.has(session.id) ?? false;
}

test("observe() yields each holder, also after its directory was deleted", async () => {
  const holders = new Mutex(one, path).observe();
  const free = { done: false, value: undefined };
  expect(await holders.next()).toEqual(free);
  for (const id of ["first", "second"]) {
    const lease = await new Mutex(two, path, { id }).acquire();
    expect((await holders.next()).value).toMatchObject({ id, fencingToken: lease.fencingToken });
    await lease.release();
    expect(await holders.next()).toEqual(free);
    await ignoreNoNode(two.delete(path));
  }
  await holders.return?.();
});

describe("concurrent acquire() calls on many locks", () => {
  test("each lease has its znode's czxid as token, even during other writes", async () => {
    const paths = Array.from({ length: 40 }, (_, index) => `${path}/${index}`);
    let isOver = false;
    const writing = [one, observer].map(async (client) => {
      while (!isOver) await client.set(path, "x").catch(() => {});
    });
    const holdAll = async (client: Client): Promise<void> => {
      const leases = await Promise.all(paths.map((each) => new Mutex(client, each).acquire()));
      const stats = await Promise.all(leases.map((lease) => client.exists((lease as NodeLease).path)));
      expect(leases.map(({ fencingToken }) => fencingToken)).toEqual(stats.map((stat) => stat?.czxid));
      await Promise.all(leases.map((lease) => lease.release()));
    };
    try {
      // The directories do not exist yet in the first round.
      for (let round = 0; round < 4; round++) await holdAll(round % 2 === 0 ? one : two);
    } finally {
      isOver = true;
      await Promise.all(writing);
    }
    for (const each of paths) expect(await contendersAt(observer, each)).toEqual([]);
  });

  test("one call that fails with NO_AUTH does not affect the others", async () => {
    const closed = `${path}/closed`;
    const opened = ["a", "b"].map((name) => `${path}/${name}`);
    for (const each of opened) await observer.create(each, null, { parents: true });
    const acl = [{ perms: Permission.read, id: { scheme: "world", id: "anyone" } }];
    await observer.create(closed, null, { acl });
    await one.sync(path, { quorum: true });
    const refused = failureOf(new Mutex(one, closed).acquire());
    const leases = await Promise.all(opened.map((each) => new Mutex(one, each).acquire()));
    expect(await refused).toMatchObject({ code: "NO_AUTH", op: "create" });
    for (const each of opened) expect(await contendersAt(observer, each)).toHaveLength(1);
    // Delete one of the znodes before the release.
    await observer.delete((leases[0] as NodeLease).path);
    await Promise.all(leases.map((lease) => lease.release()));
    for (const each of opened) expect(await contendersAt(observer, each)).toEqual([]);
  });
});

describe("holding a mutex", () => {
  test("acquire() creates an ephemeral znode with Curator's name, and its czxid is the fencing token", async () => {
    await using lease = await new Mutex(one, path).acquire();
    const [name = ""] = await contenderNames();
    expect(name).toMatch(/^_c_[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}-lock-\d{10}$/);
    const stat = await observer.exists(`${path}/${name}`);
    expect(stat).toMatchObject({ ephemeralOwner: one.session.id, czxid: lease.fencingToken });
    expect(lease.signal.aborted).toBe(false);
    expect(lease.validUntil).toBeGreaterThan(performance.now());
    lease.assertHeld();
  });

  test("release() deletes the znode, makes assertHeld() throw, and is idempotent", async () => {
    const lease = await new Mutex(one, path).acquire();
    await Promise.all([lease.release(), lease.release()]);
    await lease.release();
    expect(await contenderNames()).toEqual([]);
    expect(lease.signal.aborted).toBe(false);
    expect(() => lease.assertHeld()).toThrow(LeaseLostError);
  });

  test("run() holds the lock during the callback, and releases it whether the callback returns or throws", async () => {
    const mutex = new Mutex(one, path);
    expect(
      await mutex.run(async (lease) => {
        expect(await contenderNames()).toHaveLength(1);
        return lease.fencingToken;
      }),
    ).toBeGreaterThan(0n);
    expect(await contenderNames()).toEqual([]);
    await expect(mutex.run(() => Promise.reject(new Error("of the body")))).rejects.toThrow("of the body");
    expect(await contenderNames()).toEqual([]);
  });

  test("closing the client deletes the znode and aborts the lease's signal", async () => {
    const client = await connect(connectString);
    const lease = await new Mutex(client, path).acquire();
    await client.close();
    expect(await contenderNames()).toEqual([]);
    expect(lease.signal.aborted).toBe(true);
    expect(lease.signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "session-ended" });
    await lease.release();
  });
});

describe("mutual exclusion", () => {
  test("run() never overlaps for two clients with several contenders each, and tokens increase", async () => {
    await one.create(`${path}-counter`, "0");
    let holders = 0;
    const tokens: bigint[] = [];
    const work = async (client: Client): Promise<void> => {
      for (let round = 0; round < 12; round++) {
        await new Mutex(client, path).run(async (lease) => {
          expect(++holders).toBe(1);
          tokens.push(lease.fencingToken);
          await client.sync(path);
          // No version is checked, so only the lock prevents a lost update.
          const count = Number(text((await client.get(`${path}-counter`)).data));
          await client.set(`${path}-counter`, String(count + 1));
          holders--;
        });
      }
    };
    await Promise.all([one, two].flatMap((client) => [work(client), work(client), work(client)]));
    await observer.sync(path, { quorum: true });
    expect(text((await observer.get(`${path}-counter`)).data)).toBe("72");
    expect(tokens).toHaveLength(72);
    expect(tokens.every((token, index) => index === 0 || token > (tokens[index - 1] as bigint))).toBe(true);
    expect(await contenderNames()).toEqual([]);
  });

  test("acquire() grants the lock in order of arrival across clients", async () => {
    const order: number[] = [];
    const holder = await new Mutex(observer, path).acquire();
    const waiting: Promise<void>[] = [];
    for (const [index, client] of [one, two, two, one, two, one].entries()) {
      const { lease } = await startAcquire(client);
      waiting.push(
        lease.then(async (held) => {
          order.push(index);
          await held.release();
        }),
      );
    }
    await holder.release();
    await Promise.all(waiting);
    expect(order).toEqual([0, 1, 2, 3, 4, 5]);
    expect(await contenderNames()).toEqual([]);
  });

  test("tryAcquire() returns a lease if the lock is free, and otherwise undefined without leaving a znode", async () => {
    const held = await new Mutex(one, path).tryAcquire();
    expect(held?.fencingToken).toBeGreaterThan(0n);
    expect(await new Mutex(two, path).tryAcquire()).toBeUndefined();
    expect(await new Mutex(one, path).tryAcquire()).toBeUndefined();
    expect(await contenderNames()).toHaveLength(1);
    await held?.release();
    await using next = await new Mutex(two, path).tryAcquire();
    next?.assertHeld();
    expect(await contenderNames()).toHaveLength(1);
  });

  test("acquire() ignores children that are not contenders", async () => {
    await observer.create(`${path}/settings`, "not a contender", { parents: true });
    await using lease = await new Mutex(one, path).acquire({ timeoutMs: 10_000 });
    lease.assertHeld();
  });

  test("acquire() rejects with NO_AUTH and leaves no znode without create permission", async () => {
    await observer.create(path, null, {
      acl: [digestAcl("stranger", "pw"), { perms: Permission.read, id: { scheme: "world", id: "anyone" } }],
    });
    const error = await failureOf(new Mutex(one, path).acquire());
    expect(error).toMatchObject({ code: "NO_AUTH" });
    await observer.sync(path, { quorum: true });
    expect(await observer.children(path)).toEqual([]);
  });
});

describe("cancelling a waiting acquire()", () => {
  let holder: Lease;

  beforeEach(async () => {
    holder = await new Mutex(observer, path).acquire();
    return () => holder.release();
  });

  test("timeoutMs rejects with TimeoutError and deletes the znode", async () => {
    const error = await failureOf(new Mutex(one, path).acquire({ timeoutMs: 50 }));
    expect(error).toMatchObject({ code: "TIMEOUT", op: "acquire", path });
    await waitForContenders(observer, path, 1);
  });

  test("an abort rejects with AbortedError, with the signal's reason as cause, and deletes the znode", async () => {
    const controller = new AbortController();
    const { lease } = await startAcquire(one, { signal: controller.signal });
    const reason = new Error("changed my mind");
    controller.abort(reason);
    const error = await failureOf(lease);
    expect(error).toMatchObject({ code: "ABORTED", op: "acquire", path, cause: reason });
    await waitForContenders(observer, path, 1);
  });

  test("closing the client rejects with ClosedError and deletes the znode", async () => {
    const client = await connect(connectString);
    const { lease } = await startAcquire(client);
    await client.close();
    expect((await failureOf(lease)).code).toBe("CLOSED");
    expect(await contenderNames()).toHaveLength(1);
  });

  test("the successor of a cancelled waiter keeps waiting for the holder", async () => {
    const controller = new AbortController();
    const middle = await startAcquire(one, { signal: controller.signal });
    const last = await startAcquire(two);
    let granted = false;
    void last.lease.then(() => {
      granted = true;
    });
    controller.abort();
    await failureOf(middle.lease);
    await waitForContenders(observer, path, 2);
    // The last waiter has seen its predecessor's deletion, and now watches the holder.
    const [first] = await contenderNames();
    await eventually(async () => isWatchedBy(two, `${path}/${first}`));
    expect(granted).toBe(false);
    await holder.release();
    await using lease = await last.lease;
    expect(lease.fencingToken).toBeGreaterThan(holder.fencingToken);
  });

  test("leaves no watch on the servers", async () => {
    await failureOf(new Mutex(one, path).acquire({ timeoutMs: 50 }));
    await waitForContenders(observer, path, 1);
    const { lease } = await startAcquire(two);
    await holder.release();
    await (await lease).release();
    await eventually(async () => (await watchersBelow(members, path)).size === 0);
  });
});

describe("deletion by an operator", () => {
  test.each([
    ["did not have to wait", (): Promise<Lease> => new Mutex(one, path).acquire()],
    [
      "had to wait",
      async (): Promise<Lease> => {
        const before = await new Mutex(observer, path).acquire();
        const { lease } = await startAcquire(one);
        await before.release();
        return lease;
      },
    ],
  ])(
    "deleting the znode of a holder that %s loses its lease and grants the lock to the next waiter",
    async (_when, acquire) => {
      const lease = await acquire();
      const { lease: next } = await startAcquire(two);
      const lost = new Promise((resolve) => lease.signal.addEventListener("abort", resolve, { once: true }));
      await observer.delete(`${path}/${(await contenderNames())[0]}`);
      await lost;
      expect(lease.signal.reason).toBeInstanceOf(LeaseLostError);
      expect(lease.signal.reason).toMatchObject({ reason: "node-deleted" });
      expect(() => lease.assertHeld()).toThrow(LeaseLostError);
      expect(lease.validUntil).toBeLessThanOrEqual(performance.now());
      await using successor = await next;
      expect(successor.fencingToken).toBeGreaterThan(lease.fencingToken);
      const write = lease.transaction().create(`${path}-late`);
      expect(await failureOf(write.commit())).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
      await successor.transaction().create(`${path}-right`).commit();
      expect(await observer.sync(path, { quorum: true }).then(() => observer.exists(`${path}-late`))).toBeUndefined();
      await lease.release();
      expect(await contenderNames()).toHaveLength(1);
    },
  );

  test("deleting a waiter's znode requeues that waiter at the end", async () => {
    const holder = await new Mutex(observer, path).acquire();
    const first = await startAcquire(one);
    const second = await startAcquire(two);
    const before = await contenderNames();
    await observer.delete(`${path}/${before[1]}`);
    await eventually(async () => {
      const now = await contenderNames();
      return now.length === 3 && now[1] === before[2];
    });
    await holder.release();
    const early = await second.lease;
    await early.release();
    await using late = await first.lease;
    expect(late.fencingToken).toBeGreaterThan(early.fencingToken);
  });

  test("deleting the whole directory loses the holder's lease and requeues the waiters", async () => {
    const lease = await new Mutex(observer, path).acquire();
    const first = await startAcquire(one);
    const second = await startAcquire(two);
    const before = await contenderNames();
    const removal = observer.transaction();
    // Delete from the back. A waiter that first saw its blocker deleted would get a lease and lose it, instead of
    // enqueuing again.
    for (const name of before.toReversed()) removal.delete(`${path}/${name}`);
    await removal.delete(path).commit();
    // The waiters may enqueue again in either order.
    const letGo = first.lease.then((early) => early.release());
    const next = await second.lease;
    next.assertHeld();
    expect(next.fencingToken).toBeGreaterThan(lease.fencingToken);
    for (const name of await contenderNames()) expect(before).not.toContain(name);
    await next.release();
    await letGo;
    await eventually(() => lease.signal.aborted);
  });
});

describe("on the wire", () => {
  let proxy: Proxy;
  let client: Client;

  beforeEach(async () => {
    proxy = await proxyTo(members[0]);
    client = await connect(proxy.connectString);
    await observer.create(path);
    return async () => {
      await client.close();
      await proxy.close();
    };
  });

  test("acquire() takes one round trip, and release() takes one more", async () => {
    const mutex = new Mutex(client, path);
    await client.sync(path, { quorum: true });
    const { roundTrips } = proxy.stats();
    let acquiring = 0;
    const whole = await traffic(proxy, async () => {
      const lease = await mutex.acquire();
      acquiring = proxy.stats().roundTrips - roundTrips;
      // Release immediately, because a longer lease would watch its znode.
      await lease.release();
    });
    expect(acquiring).toBe(1);
    expect(whole).toEqual({ roundTrips: 2, requests: { create2: 1, getChildren: 1, delete: 1 } });
  });

  test("acquire() sends its create and its listing in one socket write", async () => {
    await client.sync(path, { quorum: true });
    const before = proxy.stats();
    const lease = await new Mutex(client, path).acquire();
    const after = proxy.stats();
    const pings = (after.requestsByOp.ping ?? 0) - (before.requestsByOp.ping ?? 0);
    expect(after.requestChunks - before.requestChunks - pings).toBeLessThanOrEqual(1);
    await lease.release();
  });

  test("the next waiter sends no request when the holder releases the lock", async () => {
    const holder = await new Mutex(observer, path).acquire();
    await client.sync(path, { quorum: true });
    let waiting: { lease: Promise<Lease> } | undefined;
    const enqueueing = await traffic(proxy, async () => {
      waiting = await startAcquire(client);
      for (const name of await contenderNames()) {
        await eventually(async () => isWatchedBy(client, `${path}/${name}`));
      }
    });
    expect(enqueueing).toEqual({ roundTrips: 2, requests: { create2: 1, getChildren: 1, getData: 2 } });
    const handedOver = await traffic(proxy, async () => {
      await holder.release();
      const lease = await waiting?.lease;
      lease?.assertHeld();
    });
    expect(handedOver.requests).toEqual({});
    await (await waiting?.lease)?.release();
  });

  test("only the first acquire() sends requests to create missing parents", async () => {
    const mutex = new Mutex(client, `${path}/made/when/needed`);
    await client.sync(path, { quorum: true });
    const first = await traffic(proxy, async () => (await mutex.acquire()).release());
    expect(first.requests["createContainer"]).toBeGreaterThan(0);
    const second = await traffic(proxy, async () => (await mutex.acquire()).release());
    expect(second).toEqual({ roundTrips: 2, requests: { create2: 1, getChildren: 1, delete: 1 } });
  });
});
