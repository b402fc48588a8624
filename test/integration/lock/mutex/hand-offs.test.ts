import type { Client, Lease } from "@quorate/core";
import { MultiLock, Mutex } from "@quorate/lock";
import { describe, expect, test } from "vitest";
import { text } from "../../../support/bytes.ts";
import { eventually } from "../../../support/eventually.ts";
import { failureOf } from "../../../support/failures.ts";
import { useLockFixture } from "../../../support/recipes/lock-fixture.ts";
import { childrenAt, contendersAt, queued, waitForContenders } from "../../../support/recipes/lock-queue.ts";

let one: Client;
let two: Client;
let observer: Client;
let path: string;

useLockFixture((scene) => {
  ({ one, two, observer } = scene);
  path = `${scene.root}/lock`;
});

const contenderNames = (): Promise<readonly string[]> => contendersAt(observer, path);

/** Starts `count` tasks that each call `begun` while they hold the lock. */
function runTasks(mutex: Mutex, count: number, begun: (lease: Lease) => unknown): Promise<void>[] {
  return Array.from({ length: count }, () => mutex.run(async (lease) => void (await begun(lease))));
}

function isGrowing(tokens: readonly bigint[]): boolean {
  return tokens.every((token, index) => index === 0 || token > (tokens[index - 1] as bigint));
}

describe("handOffs", () => {
  test("tasks share a znode and get increasing fencing tokens", async () => {
    const mutex = new Mutex(one, path, { handOffs: 100 });
    const tokens: bigint[] = [];
    const znodes = new Set<string>();
    const tasks = runTasks(mutex, 20, async (lease) => {
      lease.assertHeld();
      tokens.push(lease.fencingToken);
      for (const name of await contenderNames()) znodes.add(name);
    });
    await Promise.all(tasks);
    expect([tokens.length, isGrowing(tokens)]).toEqual([20, true]);
    // One znode until the mutex learns that the tasks read their tokens, and one with reserved tokens for all.
    expect(znodes.size).toBeLessThan(5);
    expect(await contenderNames()).toEqual([]);
  });

  test("another client gets the lock after at most handOffs holds, with a token between those of the tasks", async () => {
    const mutex = new Mutex(one, path, { handOffs: 3 });
    const order: string[] = [];
    const tokens: bigint[] = [];
    const first = await mutex.acquire();
    const otherClient = await queued(observer, path, () => new Mutex(two, path).acquire());
    const tasks = runTasks(mutex, 4, () => order.push("task"));
    tokens.push(first.fencingToken);
    await first.release();
    const lease = await otherClient.lease;
    order.push("stranger");
    tokens.push(lease.fencingToken);
    await lease.release();
    await Promise.all(tasks);
    await mutex.run(({ fencingToken }) => tokens.push(fencingToken));
    expect(isGrowing(tokens)).toBe(true);
    // The other client comes earlier if no zxid is left between the first token and its own.
    expect(order.indexOf("stranger")).toBeLessThanOrEqual(2);
    expect(order).toHaveLength(5);
  });

  test("tasks that do not read their tokens use all hand-offs even while another client waits", async () => {
    const mutex = new Mutex(one, path, { handOffs: 4 });
    const order: string[] = [];
    const first = await mutex.acquire();
    const otherClient = await queued(observer, path, () => new Mutex(two, path).acquire());
    const tasks = runTasks(mutex, 5, () => order.push("task"));
    await first.release();
    const lease = await otherClient.lease;
    order.push("stranger");
    // The token of a released lease is still lower than all later tokens.
    expect(first.fencingToken).toBeLessThan(lease.fencingToken);
    await lease.release();
    await Promise.all(tasks);
    expect(order).toEqual(["task", "task", "task", "stranger", "task", "task"]);
  });

  test("a released lease cannot commit a transaction or affect the next holder", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const first = await mutex.acquire();
    const waiting = mutex.acquire();
    const transaction = first.transaction().create(`${path}-written`);
    await first.release();
    const second = await waiting;
    await first.release();
    expect(first.validUntil).toBeLessThanOrEqual(performance.now());
    expect(() => first.assertHeld()).toThrow(expect.objectContaining({ code: "LEASE_LOST", reason: "released" }));
    expect(await failureOf(transaction.commit())).toMatchObject({ code: "LEASE_LOST", reason: "released" });
    expect(await observer.exists(`${path}-written`)).toBeUndefined();
    second.assertHeld();
    expect(await contenderNames()).toHaveLength(1);
    await observer.delete(`${path}/${(await contenderNames())[0]}`);
    await eventually(() => second.signal.aborted);
    expect(first.signal.aborted).toBe(false);
    await second.release();
  });

  test("a transaction in flight at release() completes before the next task holds the lock", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const lease = await mutex.acquire();
    const waiting = mutex.acquire();
    const [before] = await contenderNames();
    const writing = lease.transaction().create(`${path}-written`).commit();
    await lease.release();
    const next = await waiting;
    expect(await contenderNames()).not.toContain(before);
    expect(await next.transaction().delete(`${path}-written`).commit()).toHaveLength(1);
    await writing;
    await next.release();
  });

  test("a task that gives up keeps the shared znode for the others, and the last one deletes it", async () => {
    const held = await new Mutex(two, path).acquire();
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const patient = new AbortController();
    const waiting = await queued(observer, path, () => mutex.acquire({ signal: patient.signal }));
    const before = await contenderNames();
    expect(await failureOf(mutex.acquire({ timeoutMs: 20 }))).toMatchObject({ code: "TIMEOUT", op: "acquire", path });
    expect(await contenderNames()).toEqual(before);
    patient.abort();
    expect(await failureOf(waiting.lease)).toMatchObject({ code: "ABORTED" });
    expect(await contenderNames()).toHaveLength(1);
    const again = await queued(observer, path, () => mutex.acquire());
    await held.release();
    await (await again.lease).release();
    expect(await contenderNames()).toEqual([]);
  });

  test("waiting tasks enqueue again after a loss, even before the holder releases", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const lost = await mutex.acquire();
    const waiting = mutex.acquire();
    await observer.delete(`${path}/${(await contenderNames())[0]}`);
    const next = await waiting;
    expect(lost.signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
    expect(next.fencingToken).toBeGreaterThan(lost.fencingToken);
    await lost.release();
    next.assertHeld();
    expect(await contenderNames()).toHaveLength(1);
    await next.release();
    expect(await contenderNames()).toEqual([]);
  });

  test("tryAcquire() waits neither for another task nor for another client", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const tried = await mutex.tryAcquire();
    expect(await mutex.tryAcquire()).toBeUndefined();
    const waiting = mutex.acquire();
    await tried?.release();
    const lease = await waiting;
    await lease.release();
    const held = await new Mutex(two, path).acquire();
    await one.sync(path, { quorum: true });
    expect(await mutex.tryAcquire()).toBeUndefined();
    await held.release();
    expect(await contenderNames()).toEqual([]);
  });

  test("a server error rejects every waiting task", async () => {
    await observer.create(path, null, { acl: [{ perms: 1, id: { scheme: "world", id: "anyone" } }] });
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const failures = await Promise.all([failureOf(mutex.acquire()), failureOf(mutex.acquire())]);
    expect(failures.map(({ code }) => code)).toEqual(["NO_AUTH", "NO_AUTH"]);
    expect(await failureOf(mutex.tryAcquire())).toMatchObject({ code: "NO_AUTH" });
  });

  test("with reentrant, the next task gets the lock after the owner releases its last lease", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32, reentrant: true });
    const leases = [await mutex.acquire({ owner: "a" }), await mutex.acquire({ owner: "a" })];
    const waiting = mutex.acquire({ owner: "b" });
    const before = await contenderNames();
    await leases[0]?.release();
    leases[1]?.assertHeld();
    await leases[1]?.release();
    const lease = await waiting;
    expect(await contenderNames()).toEqual(before);
    await lease.release();
  });

  test("revoke() notifies the current task, whose release lets other clients in first", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32 });
    const first = await mutex.acquire();
    const events: Lease[] = [];
    const second = mutex.acquire({ onRevoke: (lease) => events.push(lease) });
    const otherClient = await queued(observer, path, () => new Mutex(two, path).acquire());
    await first.release();
    const third = mutex.acquire();
    expect(await new Mutex(two, path).revoke()).toBe(true);
    await eventually(() => events.length === 1);
    expect(events[0]).toBe(await second);
    await (await second).release();
    await (await otherClient.lease).release();
    await (await third).release();
    expect(await contenderNames()).toEqual([]);
  });

  test("with lockDelayMs, the tasks that share a znode share one hold marker", async () => {
    const mutex = new Mutex(one, path, { handOffs: 32, lockDelayMs: 600_000 });
    const marks = new Set<string>();
    const tasks = runTasks(mutex, 3, async () => marks.add(text((await observer.get(`${path}/held`)).data)));
    await Promise.all(tasks);
    expect(marks.size).toBe(1);
    await waitForContenders(observer, path, 0);
    expect(await childrenAt(observer, path)).toEqual([]);
  });

  test.each([0, 1.5, -1, Number.NaN, Number.POSITIVE_INFINITY, "32", null, true])(
    "the constructors throw for the value %j",
    (handOffs) => {
      const invalid = expect.objectContaining({
        code: "INVALID_ARGUMENT",
        message: expect.stringContaining("handOffs"),
      });
      const options = { handOffs } as never;
      expect(() => new Mutex(one, path, options)).toThrow(invalid);
      expect(() => new MultiLock(one, [path], { handOffs: 2 } as never)).toThrow(invalid);
    },
  );
});
