import { hostname } from "node:os";
import { type Client, connect, type Lease } from "@quorate/core";
import { Mutex, runAsOwner } from "@quorate/lock";
import { describe, expect, inject, test } from "vitest";
import { text } from "../../../support/bytes.ts";
import { eventually } from "../../../support/eventually.ts";
import { failureOf } from "../../../support/failures.ts";
import { proxyTo, traffic } from "../../../support/network/wire.ts";
import { useLockFixture } from "../../../support/recipes/lock-fixture.ts";
import { childrenAt, contendersAt, queued, waitForContenders } from "../../../support/recipes/lock-queue.ts";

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
const queue = <T>(acquire: () => Promise<T>): ReturnType<typeof queued<T>> => queued(observer, path, acquire);

describe("reentrant", () => {
  test("the owner acquires the lock again without waiting, and its last release frees the lock", async () => {
    const mutex = new Mutex(one, path, { reentrant: true });
    const owner = {};
    const leases = [await mutex.acquire({ owner }), await mutex.acquire({ owner }), await mutex.tryAcquire({ owner })];
    expect(await contenderNames()).toHaveLength(1);
    expect(new Set(leases.map((lease) => lease?.fencingToken)).size).toBe(1);
    await Promise.all([leases[0]?.release(), leases[0]?.release(), leases[1]?.release()]);
    expect(() => leases[0]?.assertHeld()).toThrow(expect.objectContaining({ reason: "released" }));
    expect(leases[0]?.validUntil).toBeLessThanOrEqual(performance.now());
    leases[2]?.assertHeld();
    expect(await contenderNames()).toHaveLength(1);
    await leases[2]?.release();
    expect(await contenderNames()).toEqual([]);
    await (await mutex.acquire({ owner })).release();
  });

  test("another owner has to wait, and so does a call without an owner", async () => {
    const mutex = new Mutex(one, path, { reentrant: true });
    const lease = await mutex.acquire({ owner: "a" });
    expect(await mutex.tryAcquire({ owner: "b" })).toBeUndefined();
    expect(await mutex.tryAcquire()).toBeUndefined();
    const waiting = await queue(() => mutex.acquire({ owner: "b" }));
    await lease.release();
    await (await waiting.lease).release();
  });

  test("the run() callback is the owner in nested asynchronous calls, except inside runAsOwner()", async () => {
    const mutex = new Mutex(one, path, { reentrant: true });
    await mutex.run(async (outer) => {
      await new Promise((resolve) => setImmediate(resolve));
      await mutex.run((inner) => expect(inner.fencingToken).toBe(outer.fencingToken));
      outer.assertHeld();
      await runAsOwner("somebody else", async () => expect(await mutex.tryAcquire()).toBeUndefined());
    });
    expect(await contenderNames()).toEqual([]);
    await runAsOwner({}, () => mutex.run(() => mutex.run(() => "ran")));
    expect(await contenderNames()).toEqual([]);
  });

  test("concurrent calls of one owner wait for the first acquisition and share its hold", async () => {
    const mutex = new Mutex(one, path, { reentrant: true });
    const held = await new Mutex(two, path).acquire();
    const owner = Symbol("job");
    const first = await queue(() => mutex.acquire({ owner }));
    const impatient = failureOf(mutex.acquire({ owner, timeoutMs: 30 }));
    const second = mutex.acquire({ owner });
    expect(await impatient).toMatchObject({ code: "TIMEOUT" });
    expect(await contenderNames()).toHaveLength(2);
    await held.release();
    const leases = [await first.lease, await second];
    expect(leases[0]?.fencingToken).toBe(leases[1]?.fencingToken);
    for (const lease of leases) await lease.release();
    expect(await contenderNames()).toEqual([]);
  });

  test("tryAcquire() does not wait for a pending acquire() of the same owner", async () => {
    const mutex = new Mutex(one, path, { reentrant: true });
    const held = await new Mutex(two, path).acquire();
    const waiting = await queue(() => mutex.acquire({ owner: 1 }));
    expect(await mutex.tryAcquire({ owner: 1 })).toBeUndefined();
    expect(await contenderNames()).toHaveLength(2);
    await held.release();
    const leases = [await waiting.lease, await mutex.tryAcquire({ owner: 1 })];
    for (const lease of leases) lease?.assertHeld();
    for (const lease of leases) await lease?.release();
    expect(await contenderNames()).toEqual([]);
  });

  test("the owner enqueues again after its hold is lost", async () => {
    const mutex = new Mutex(one, path, { reentrant: true });
    const lost = await mutex.acquire({ owner: 1 });
    const [name] = await contenderNames();
    await observer.delete(`${path}/${name}`);
    await eventually(() => lost.signal.aborted);
    const lease = await mutex.acquire({ owner: 1 });
    expect(lease.fencingToken).toBeGreaterThan(lost.fencingToken);
    await lost.release();
    lease.assertHeld();
    await (await mutex.acquire({ owner: 1 })).release();
    expect(await contenderNames()).toHaveLength(1);
    await lease.release();
  });

  test("without the option, the owner cannot acquire the lock twice", async () => {
    const mutex = new Mutex(one, path);
    const lease = await mutex.acquire({ owner: 1 });
    expect(await mutex.tryAcquire({ owner: 1 })).toBeUndefined();
    await lease.release();
  });
});

describe("holder() and queue()", () => {
  test("return each contender's id, host, session, token and arrival time", async () => {
    const mutex = new Mutex(one, path, { id: "first" });
    expect([await mutex.holder(), await mutex.queue()]).toEqual([undefined, []]);
    const lease = await mutex.acquire();
    const waiting = await queue(() => new Mutex(two, path).acquire());
    const [name] = await contenderNames();
    const stat = await observer.exists(`${path}/${name}`);
    expect(await mutex.holder()).toEqual({
      path: `${path}/${name}`,
      id: "first",
      host: hostname(),
      sessionId: one.session.id,
      fencingToken: lease.fencingToken,
      since: Number(stat?.ctime),
    });
    // This client's server may not have applied the other client's create yet.
    await one.sync(path, { quorum: true });
    expect(await mutex.queue()).toMatchObject([{ id: `${process.pid}@${hostname()}`, sessionId: two.session.id }]);
    await lease.release();
    await (await waiting.lease).release();
  });

  test("reject with TimeoutError after timeoutMs, as does revoke()", async () => {
    const proxy = await proxyTo(members[0]);
    const client = await connect(proxy.connectString);
    try {
      proxy.mode = "blackhole";
      const mutex = new Mutex(client, path);
      for (const [op, lookup] of [
        ["holder", mutex.holder({ timeoutMs: 20 })],
        ["queue", mutex.queue({ timeoutMs: 20 })],
        ["revoke", mutex.revoke({ timeoutMs: 20 })],
      ] as const) {
        expect(await failureOf(lookup)).toMatchObject({ code: "TIMEOUT", op, path });
      }
    } finally {
      proxy.mode = "pass";
      await client.close();
      await proxy.close();
    }
  });

  test.each([
    ["10.1.2.3", { id: undefined, host: "10.1.2.3" }],
    ["fe80::1%eth0", { id: undefined, host: "fe80::1%eth0" }],
    ["worker-1", { id: "worker-1", host: undefined }],
    [null, { id: undefined, host: undefined }],
    ["null", { id: "null", host: undefined }],
    ['{"id":1}', { id: '{"id":1}', host: undefined }],
  ])("parse the znode data %j of another library", async (data, who) => {
    await observer.create(`${path}/_c_x-lock-`, data, { mode: "ephemeral-sequential", parents: true });
    // This client's server may not have applied the create yet.
    await one.sync(path, { quorum: true });
    expect(await new Mutex(one, path).holder()).toMatchObject(who);
  });

  test.each([
    { id: "" },
    { id: 7 },
    { extraLockPatterns: "x" },
    { extraLockPatterns: [""] },
    { lockDelayMs: -1 },
    { lockDelayMs: Number.NaN },
  ])("the constructor throws for %j", (options) => {
    expect(() => new Mutex(one, path, options as never)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
  });
});

describe("foreign contenders", () => {
  test("block acquire() only if their marker is listed in extraLockPatterns", async () => {
    const kazoo = await observer.create(`${path}/5a0c__lock__`, "kazoo", {
      mode: "ephemeral-sequential",
      parents: true,
    });
    const admitting = new Mutex(one, path, { extraLockPatterns: ["__lock__"] });
    await (await new Mutex(two, path).acquire({ timeoutMs: 10_000 })).release();
    expect(await admitting.tryAcquire()).toBeUndefined();
    expect(await admitting.holder()).toMatchObject({ id: "kazoo", path: kazoo.path });
    const waiting = await queue(() => admitting.acquire());
    await observer.delete(kazoo.path);
    await (await waiting.lease).release();
  });
});

describe("contenders of the Go client", () => {
  test.each(["lock-", "_c_9f86d081884c7d65-lock-"])("a znode named %s blocks acquire() by default", async (name) => {
    const go = await observer.create(`${path}/${name}`, null, { mode: "ephemeral-sequential", parents: true });
    const mutex = new Mutex(one, path);
    expect(await mutex.tryAcquire()).toBeUndefined();
    expect(await mutex.holder()).toMatchObject({ id: undefined, path: go.path, fencingToken: go.stat.czxid });
    const waiting = await queue(() => mutex.acquire());
    await observer.delete(go.path);
    const lease = await waiting.lease;
    expect(lease.fencingToken).toBeGreaterThan(go.stat.czxid);
    await lease.release();
  });
});

describe("revoke()", () => {
  test("calls the holder's onRevoke once, and the lock stays held until the holder releases it", async () => {
    const events: Lease[] = [];
    const mutex = new Mutex(one, path, { id: "anna" });
    expect(await mutex.revoke()).toBe(false);
    const lease = await mutex.acquire({ onRevoke: (held) => events.push(held) });
    const waiting = await queue(() => new Mutex(two, path).acquire());
    expect(await new Mutex(two, path).revoke()).toBe(true);
    await eventually(() => events.length > 0);
    const [name] = await contenderNames();
    expect(text((await observer.get(`${path}/${name}`)).data)).toBe("__REVOKE__");
    expect(await mutex.holder()).toMatchObject({ id: "anna", revoked: true, fencingToken: lease.fencingToken });
    expect(await mutex.revoke()).toBe(true);
    lease.assertHeld();
    expect([events.length, events[0]?.fencingToken, waiting.isHeld()]).toEqual([1, lease.fencingToken, false]);
    await events[0]?.release();
    await (await waiting.lease).release();
    expect(await contenderNames()).toEqual([]);
  });

  test("keeps the holder's id and host after repeated requests, and does not give them to a successor", async () => {
    await one.create(path, null, { parents: true }).catch(() => {});
    const mutex = new Mutex(one, path, { id: "anna" });
    const lease = await mutex.acquire();
    const before = await mutex.holder();
    await Promise.all([mutex.revoke(), mutex.revoke()]);
    await mutex.revoke();
    expect(await mutex.holder()).toEqual({ ...before, id: "anna", revoked: true });
    await lease.release();
    await using _next = await new Mutex(one, path, { id: "ben" }).acquire();
    // As Curator's Revoker does.
    await one.set((await mutex.holder())?.path ?? "", "__REVOKE__");
    expect(await mutex.holder()).toMatchObject({ id: undefined, revoked: true });
  });

  test("does not overwrite the application's data in the lock's znode", async () => {
    const mutex = new Mutex(one, path);
    await using _lease = await mutex.acquire();
    await one.set(path, "mine");
    expect(await mutex.revoke()).toBe(true);
    expect(text((await one.get(path)).data)).toBe("mine");
    expect(await mutex.holder()).toMatchObject({ revoked: true });
  });

  test("has no effect on a holder without onRevoke, and a waiter's onRevoke is called once it holds the lock", async () => {
    const held = await new Mutex(two, path).acquire();
    await one.sync(path, { quorum: true });
    expect(await new Mutex(one, path).revoke()).toBe(true);
    let notified = 0;
    const waiting = await queue(() => new Mutex(one, path).acquire({ onRevoke: () => ++notified }));
    await observer.set(`${path}/${(await contenderNames())[1]}`, "__REVOKE__");
    held.assertHeld();
    expect(notified).toBe(0);
    await held.release();
    const lease = await waiting.lease;
    await eventually(() => notified === 1);
    await lease.release();
  });

  test("onRevoke ignores other data, and an error in it does not affect the lease", async () => {
    let notified = 0;
    const lease = await new Mutex(one, path).acquire({
      onRevoke: () => {
        notified++;
        throw new Error("of the listener");
      },
    });
    const [name] = await contenderNames();
    await observer.set(`${path}/${name}`, "something");
    await observer.set(`${path}/${name}`, "__REVOKE__");
    await eventually(() => notified === 1);
    lease.assertHeld();
    await lease.release();
    expect(await contenderNames()).toEqual([]);
  });
});

describe("lockDelayMs", () => {
  const lockDelayMs = 700;

  test("the next holder is not delayed after a clean release, whether or not it was waiting", async () => {
    const mutexes = [one, two].map((client) => new Mutex(client, path, { lockDelayMs: 600_000 }));
    const lease = await mutexes[0]?.acquire();
    const waiting = await queue(async () => mutexes[1]?.acquire());
    await lease?.release();
    await (await waiting.lease)?.release();
    await (await mutexes[0]?.tryAcquire())?.release();
    expect(await childrenAt(observer, path)).toEqual([]);
  });

  test("the next holder is delayed after a loss, and then owns the hold marker", async () => {
    const doomed = await connect(connectString);
    await new Mutex(doomed, path, { lockDelayMs }).acquire();
    const waiting = await queue(() => new Mutex(two, path, { lockDelayMs }).acquire());
    const before = performance.now();
    await doomed.close();
    const lease = await waiting.lease;
    expect(performance.now() - before).toBeGreaterThanOrEqual(lockDelayMs - 1);
    const [name] = await contenderNames();
    expect(text((await observer.get(`${path}/held`)).data)).toBe(name);
    await lease.release();
    expect(await childrenAt(observer, path)).toEqual([]);
  });

  test("acquire() succeeds if another client deletes the hold marker during the delay", async () => {
    const doomed = await connect(connectString);
    await new Mutex(doomed, path, { lockDelayMs }).acquire();
    await doomed.close();
    const waiting = await queue(() => new Mutex(two, path, { lockDelayMs }).acquire());
    // Give the waiter time to find the marker. If it is slower, it finds none and also gets the lock.
    await new Promise((resolve) => setTimeout(resolve, 200));
    await observer.delete(`${path}/held`);
    const lease = await waiting.lease;
    lease.assertHeld();
    await lease.release();
    expect(await childrenAt(observer, path)).toEqual([]);
  });

  test("a timeout during the delay leaves no znode, and the next contender is delayed too", async () => {
    const doomed = await connect(connectString);
    await new Mutex(doomed, path, { lockDelayMs }).acquire();
    await doomed.close();
    const mutex = new Mutex(two, path, { lockDelayMs });
    expect(await failureOf(mutex.acquire({ timeoutMs: 50 }))).toMatchObject({ code: "TIMEOUT" });
    await waitForContenders(observer, path, 0);
    const before = performance.now();
    const lease = await mutex.tryAcquire();
    expect(performance.now() - before).toBeGreaterThanOrEqual(lockDelayMs - 1);
    await lease?.release();
  });

  test("deleting the holder's znode counts as a loss, and a contender that is deleted during the delay enqueues again", async () => {
    const mutex = new Mutex(one, path, { lockDelayMs });
    const lost = await mutex.acquire();
    await observer.delete(`${path}/${(await contenderNames())[0]}`);
    const waiting = await queue(() => new Mutex(two, path, { lockDelayMs }).acquire());
    const [evicted = ""] = await contenderNames();
    await observer.delete(`${path}/${evicted}`);
    const lease = await waiting.lease;
    expect((await contenderNames())[0]).not.toBe(evicted);
    expect(await contenderNames()).toHaveLength(1);
    await lost.release();
    lease.assertHeld();
    await lease.release();
    expect(await childrenAt(observer, path)).toEqual([]);
  });

  test("adds one round trip to acquire() and none to release()", async () => {
    const proxy = await proxyTo(members[0]);
    const client = await connect(proxy.connectString);
    try {
      await observer.create(path);
      await client.sync(path, { quorum: true });
      for (const [options, requests] of [
        [{ lockDelayMs }, { create2: 1, getChildren: 1, multi: 1 }],
        [{}, { create2: 1, getChildren: 1 }],
      ] as const) {
        const mutex = new Mutex(client, path, options);
        let lease: Lease | undefined;
        const acquired = await traffic(proxy, async () => {
          lease = await mutex.acquire();
        });
        // The holder watches its znode after 100 ms, which may pass before the marker is created.
        const withoutWatch = { ...acquired, requests: { ...acquired.requests, exists: undefined } };
        expect(withoutWatch).toEqual({ roundTrips: Object.keys(requests).length - 1, requests });
        expect((await traffic(proxy, async () => lease?.release())).roundTrips).toBe(1);
      }
    } finally {
      await client.close();
      await proxy.close();
    }
  });
});
