import { type Client, connect, digestAcl } from "@quorate/core";
import { MultiLock, Mutex } from "@quorate/lock";
import { describe, expect, inject, test } from "vitest";
import { eventually } from "../../../support/eventually.ts";
import { failureOf } from "../../../support/failures.ts";
import { useLockFixture } from "../../../support/recipes/lock-fixture.ts";
import { childrenAt, contendersAt, queued, waitForContenders } from "../../../support/recipes/lock-queue.ts";

const { connectString } = inject("zookeeper");

let one: Client;
let two: Client;
let observer: Client;
let root: string;

useLockFixture((scene) => {
  ({ one, two, observer, root } = scene);
});

const paths = (...names: readonly string[]): string[] => names.map((name) => `${root}/${name}`);
const contenderCounts = async (): Promise<number[]> =>
  Promise.all(paths("a", "b", "c").map(async (path) => (await contendersAt(observer, path)).length));

describe("MultiLock", () => {
  test("acquire() locks all paths in sorted order, and release() unlocks all of them", async () => {
    const multi = new MultiLock(one, paths("c", "a", "b"));
    expect(multi.paths).toEqual(paths("a", "b", "c"));
    const lease = await multi.acquire();
    expect(await contenderCounts()).toEqual([1, 1, 1]);
    const tokens = [...lease.fencingTokens.values()];
    expect(tokens).toEqual([...tokens].sort((x, y) => (x < y ? -1 : 1)));
    // This client's server may not have applied the creates yet.
    await two.sync(root, { quorum: true });
    expect((await new Mutex(two, `${root}/b`).holder())?.fencingToken).toBe(lease.fencingTokens.get(`${root}/b`));
    expect(await new Mutex(two, `${root}/b`).tryAcquire()).toBeUndefined();
    await Promise.all([lease.release(), lease.release()]);
    expect(await contenderCounts()).toEqual([0, 0, 0]);
    expect(() => lease.assertHeld()).toThrow(expect.objectContaining({ reason: "released" }));
    expect(lease.signal.aborted).toBe(false);
  });

  test("tryAcquire() acquires all locks or none", async () => {
    const held = await new Mutex(two, `${root}/b`).acquire();
    expect(await new MultiLock(one, paths("a", "b", "c")).tryAcquire()).toBeUndefined();
    expect(await contenderCounts()).toEqual([0, 1, 0]);
    await held.release();
    const lease = await new MultiLock(one, paths("a", "b", "c")).tryAcquire();
    expect(await contenderCounts()).toEqual([1, 1, 1]);
    await lease?.release();
  });

  test("acquire() releases the earlier locks and rejects with the original error if one lock fails", async () => {
    await observer.create(`${root}/b`, null, { acl: [digestAcl("stranger", "pw")] });
    const failure = await failureOf(new MultiLock(one, paths("a", "b", "c")).acquire());
    expect(failure).toMatchObject({ code: "NO_AUTH" });
    expect((await contendersAt(observer, `${root}/a`)).length).toBe(0);
  });

  test("acquire() releases the earlier locks if it is aborted while it waits for one", async () => {
    const held = await new Mutex(two, `${root}/b`).acquire();
    const controller = new AbortController();
    const multi = new MultiLock(one, paths("a", "b", "c"));
    const waiting = await queued(observer, `${root}/b`, () => multi.acquire({ signal: controller.signal }));
    expect(await contenderCounts()).toEqual([1, 2, 0]);
    controller.abort();
    expect(await failureOf(waiting.lease)).toMatchObject({ code: "ABORTED" });
    await waitForContenders(observer, `${root}/a`, 0);
    await waitForContenders(observer, `${root}/b`, 1);
    await held.release();
  });

  test("acquire() starts again if the first lock is lost while it waits for the second", async () => {
    const held = await new Mutex(two, `${root}/b`).acquire();
    const multi = new MultiLock(one, paths("a", "b"));
    const waiting = await queued(observer, `${root}/b`, () => multi.acquire());
    const [lost = ""] = await contendersAt(observer, `${root}/a`);
    await observer.delete(`${root}/a/${lost}`);
    await eventually(async () => {
      const [now] = await contendersAt(observer, `${root}/a`);
      return now !== undefined && now !== lost;
    });
    await waitForContenders(observer, `${root}/b`, 2);
    expect(waiting.isHeld()).toBe(false);
    await held.release();
    const lease = await waiting.lease;
    lease.assertHeld();
    await lease.release();
    expect(await contenderCounts()).toEqual([0, 0, 0]);
  });

  test("the lease is lost and its transactions fail if any one lock is lost", async () => {
    const lease = await new MultiLock(one, paths("a", "b", "c")).acquire();
    await lease.transaction().create(`${root}/written`).commit();
    const [middle] = await contendersAt(observer, `${root}/b`);
    await observer.delete(`${root}/b/${middle}`);
    const lost = { code: "LEASE_LOST", reason: "node-deleted", path: `${root}/b/${middle}` };
    expect(await failureOf(lease.transaction().create(`${root}/late`).commit())).toMatchObject(lost);
    expect(lease.signal.reason).toMatchObject(lost);
    await observer.sync(root, { quorum: true });
    expect(await observer.exists(`${root}/late`)).toBeUndefined();
    expect(await failureOf(lease.transaction().commit())).toMatchObject(lost);
    await lease.release();
    expect(await contenderCounts()).toEqual([0, 0, 0]);
  });

  test("a transaction's error index counts only the caller's operations", async () => {
    await new MultiLock(one, paths("a", "b")).run(async (lease) => {
      const commit = lease.transaction().create(`${root}/new`).delete(`${root}/missing`).commit();
      expect(await failureOf(commit)).toMatchObject({ code: "NO_NODE", index: 1, path: `${root}/missing` });
      expect(await lease.transaction().create(`${root}/new`).commit()).toHaveLength(1);
    });
  });

  test("multi-locks with overlapping paths in any order do not deadlock", async () => {
    let holders = 0;
    const sets = [paths("a", "b", "c"), paths("c", "b"), paths("b", "a"), paths("c", "a")];
    const working = [...sets, ...sets].map(async (set, index) => {
      const multi = new MultiLock(index % 2 ? one : two, set);
      // Check exclusion on one of the locks, b.
      for (let round = 0; round < 3; round++) {
        await multi.run(async () => {
          if (!set.includes(`${root}/b`)) return;
          expect(++holders).toBe(1);
          await observer.sync(root);
          holders--;
        });
      }
    });
    await Promise.all(working);
    expect(await contenderCounts()).toEqual([0, 0, 0]);
  });

  test("acquire() waits for contenders that match extraLockPatterns", async () => {
    const kazoo = await observer.create(`${root}/b/5a0c__lock__`, "kazoo", {
      mode: "ephemeral-sequential",
      parents: true,
    });
    const options = { extraLockPatterns: ["__lock__"] };
    expect(await new MultiLock(one, paths("a", "b"), options).tryAcquire()).toBeUndefined();
    const waiting = await queued(observer, `${root}/b`, () => new MultiLock(one, paths("a", "b"), options).acquire());
    expect(waiting.isHeld()).toBe(false);
    await observer.delete(kazoo.path);
    await (await waiting.lease).release();
  });

  test("with lockDelayMs, each lost lock delays only its own next holder", async () => {
    const lockDelayMs = 700;
    const doomed = await connect(connectString);
    await new MultiLock(doomed, paths("a", "b"), { lockDelayMs }).acquire();
    await doomed.close();
    const before = performance.now();
    await (await new MultiLock(one, paths("b", "c"), { lockDelayMs }).acquire()).release();
    expect(performance.now() - before).toBeGreaterThanOrEqual(lockDelayMs - 1);
    expect(await childrenAt(observer, `${root}/b`)).toEqual([]);
    expect(await childrenAt(observer, `${root}/a`)).toEqual(["held"]);
    await (await new MultiLock(one, paths("b", "c"), { lockDelayMs: 600_000 }).acquire()).release();
  });

  test.each([[[]], [["/a", "/a"]], [["/a", "b"]]])("the constructor throws for the paths %j", (locks) => {
    expect(() => new MultiLock(one, locks)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
  });
});
