import type { Client, Lease } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group, type KeepOptions } from "@quorate/liveness";
import { type Lock, MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { AtomicCounter, Barrier, CountDownLatch, DoubleBarrier, Queue, SharedValue } from "@quorate/sync";
import { expect } from "vitest";
import { collectValues } from "../../support/collect-values.ts";
import { eventually } from "../../support/eventually.ts";
import { waitForContenders } from "../../support/lock-queue.ts";

/**
 * What happens to a request: it is lost before it is applied, its response is lost, or its session expires after it.
 */
export type Fault = "before" | "after" | "expired";

/** `client` is the client under test, and `other` is a second client that competes with it. */
export interface Scene {
  readonly client: Client;
  readonly other: Client;
  readonly path: string;
}

export interface Scenario {
  readonly name: string;
  readonly excludes?: Fault;
  /** Setup, before any fault is injected. */
  readonly prepare?: (scene: Scene) => Promise<unknown>;
  /** Uses a recipe through `client` and releases everything. It must finish whichever request fails. */
  readonly run: (scene: Scene) => Promise<void>;
}

const longDelayMs = 10_000_000;

/** Acquires the lock, checks the lease and releases it. */
async function hold(lock: Lock, { other, path }: Scene): Promise<void> {
  const lease = await lock.acquire();
  try {
    await other.sync(path);
    lease.assertHeld();
    expect(lease.fencingToken).toBeGreaterThan(0n);
  } finally {
    await lease.release();
  }
}

/** Waits for another holder, which releases the lock as soon as the second contender is queued. */
async function holdAfter(lock: Lock, others: Lock, scene: Scene, directory: string): Promise<void> {
  const held = await others.acquire();
  const holding = hold(lock, scene);
  holding.catch(() => {});
  await waitForContenders(scene.other, directory, 2);
  await held.release();
  await holding;
}

const kept = (name: string, path: string, options: KeepOptions): Scenario => ({
  name,
  run: async ({ client, other, path: root }) => {
    const node = await EphemeralNode.keep(client, `${root}/${path}`, "1", options);
    await node.set("2");
    await other.sync(root);
    const at = node.state.kind === "present" ? node.state.path : undefined;
    const data = at === undefined ? undefined : await other.get(at).catch(() => undefined);
    if (data !== undefined) expect(Buffer.from(data.data ?? []).toString()).toMatch(/^[12]$/);
    await node.close();
  },
});

const several = ["a", "b", "c"];

export const scenarios: readonly Scenario[] = [
  {
    name: "a mutex with missing parents",
    run: (scene) => hold(new Mutex(scene.client, `${scene.path}/deep/l`), scene),
  },
  {
    name: "several concurrent mutexes with batched requests",
    prepare: ({ other, path }) => Promise.all(several.map((name) => other.create(`${path}/${name}`))),
    run: async (scene) => {
      await Promise.all(several.map((name) => hold(new Mutex(scene.client, `${scene.path}/${name}`), scene)));
    },
  },
  {
    name: "a mutex that another client holds",
    run: (scene) => {
      const [mine, theirs] = [scene.client, scene.other].map((client) => new Mutex(client, `${scene.path}/l`));
      return holdAfter(mine as Mutex, theirs as Mutex, scene, `${scene.path}/l`);
    },
  },
  {
    name: "tryAcquire() of a held mutex",
    run: async ({ client, other, path }) => {
      await using held = await new Mutex(other, `${path}/l`).acquire();
      held.assertHeld();
      expect(await new Mutex(client, `${path}/l`).tryAcquire()).toBeUndefined();
    },
  },
  {
    name: "acquire() of a held mutex with a timeout",
    run: async ({ client, other, path }) => {
      await using held = await new Mutex(other, `${path}/l`).acquire();
      held.assertHeld();
      await expect(new Mutex(client, `${path}/l`).acquire({ timeoutMs: 15 })).rejects.toMatchObject({
        code: "TIMEOUT",
      });
    },
  },
  {
    name: "acquiring a mutex with a lock delay twice",
    // After an expiry, the second acquire would wait for the whole delay.
    excludes: "expired",
    run: async (scene) => {
      const mutex = new Mutex(scene.client, `${scene.path}/l`, { lockDelayMs: longDelayMs });
      await hold(mutex, scene);
      await hold(mutex, scene);
    },
  },
  {
    name: "revoking a mutex",
    run: async ({ client, other, path }) => {
      const mutex = new Mutex(client, `${path}/l`);
      let onRevoke: () => void = () => {};
      const revoked = new Promise<void>((resolve) => {
        onRevoke = resolve;
      });
      const lease = await mutex.acquire({ onRevoke });
      const revoke = (): Promise<boolean> => new Mutex(other, `${path}/l`).revoke();
      // revoke() is idempotent, so it can be retried.
      await revoke().catch(revoke);
      await Promise.race([revoked, whenLost(lease)]);
      await lease.release();
    },
  },
  {
    name: "a read lock that waits for a writer, then a downgrade",
    run: async (scene) => {
      const [mine, theirs] = [scene.client, scene.other].map((client) => new ReadWriteLock(client, `${scene.path}/rw`));
      if (mine === undefined || theirs === undefined) return;
      await holdAfter(mine.read, theirs.write, scene, `${scene.path}/rw`);
      const writer = await mine.write.acquire();
      const reader = await writer.downgrade();
      reader.assertHeld();
      await reader.release();
    },
  },
  {
    name: "waiting for permits of a semaphore with a shared limit",
    prepare: ({ other, path }) => new Semaphore(other, `${path}/s`, { limit: { path: `${path}/limit` } }).setLimit(3),
    run: async ({ client, other, path }) => {
      const limit = { path: `${path}/limit` };
      const held = await new Semaphore(other, `${path}/s`, { limit }).acquire();
      const waiting = new Semaphore(client, `${path}/s`, { limit }).acquire({ permits: 3 });
      waiting.catch(() => {});
      await waitForContenders(other, `${path}/s/locks`, 1);
      await held.release();
      const lease = await waiting;
      await Promise.race([waitForContenders(other, `${path}/s/leases`, 3), whenLost(lease)]);
      lease.assertHeld();
      await lease.release();
    },
  },
  {
    name: "a MultiLock that waits for one of its locks",
    run: (scene) => {
      const paths = ["a", "b", "c"].map((name) => `${scene.path}/${name}`);
      const theirs = new Mutex(scene.other, `${scene.path}/b`);
      return holdAfter(new MultiLock(scene.client, paths), theirs, scene, `${scene.path}/b`);
    },
  },
  {
    name: "a LeaderLatch that succeeds another leader",
    run: async ({ client, other, path }) => {
      const terms = new LeaderLatch(other, `${path}/latch`, { id: "other" }).terms();
      const { value: first } = await terms.next();
      const latch = new LeaderLatch(client, `${path}/latch`, { id: "mine", priority: 1 });
      const leading = latch.run((term) => term.proclaim("mine").catch(ignoreLoss));
      leading.catch(() => {});
      await waitForContenders(other, `${path}/latch`, 2);
      expect(first?.signal.aborted).toBe(false);
      await terms.return?.();
      await leading;
    },
  },
  kept("an EphemeralNode with missing parents", "deep/node", {}),
  kept("an EphemeralNode in sequential mode", "node-", { mode: "ephemeral-sequential" }),
  kept("an EphemeralNode in container mode", "container", { mode: "container" }),
  kept("an EphemeralNode in TTL mode", "ttl", { mode: "ttl", ttlMs: 60_000 }),
  {
    name: "a group member that replaces an earlier one",
    prepare: ({ other, path }) => other.create(`${path}/group/id`, "old", { mode: "ephemeral", parents: "container" }),
    run: async ({ client, path }) => {
      const group = new Group(client, `${path}/group`);
      const member = await group.join("id", "new");
      await eventually(async () => member.isPresent && (await group.members()).map(({ id }) => id).join() === "id");
      await member.close();
    },
  },
  {
    name: "put(), take() and ack() of a queue item",
    run: async ({ client, other, path }) => {
      const queue = new Queue(client, `${path}/q`);
      await queue.put("a", { delayMs: 1 });
      const item = await queue.take();
      expect(item.value).toBe("a");
      await item.ack({ with: (effects) => effects.create(`${path}/done`) });
      await other.sync(path);
      expect([await new Queue(other, `${path}/q`).size(), (await other.exists(`${path}/done`))?.version]).toEqual([
        0, 0,
      ]);
    },
  },
  {
    name: "put() on a full queue",
    prepare: ({ other, path }) => new Queue(other, `${path}/q`).put("theirs"),
    run: async ({ client, other, path }) => {
      const queue = new Queue(client, `${path}/q`, { maxItems: 1 });
      const putting = queue.put("mine");
      putting.catch(() => {});
      await eventually(async () => (await other.exists(`${path}/q/waiting`))?.numChildren === 1);
      const theirs = await new Queue(other, `${path}/q`).take();
      expect(theirs.value).toBe("theirs");
      await theirs.ack();
      await putting;
      const mine = await queue.take();
      expect(mine.value).toBe("mine");
      await mine.ack();
    },
  },
  {
    name: "releasing, dead-lettering and retrying a queue item",
    prepare: ({ other, path }) => new Queue(other, `${path}/q`).put("a"),
    run: async ({ client, other, path }) => {
      const queue = new Queue(client, `${path}/q`);
      await (await queue.take()).release();
      await (await queue.take()).release({ delayMs: 1 });
      await (await queue.take()).deadLetter();
      await other.sync(path);
      const [failed] = await new Queue(other, `${path}/q`).failed.list();
      expect(failed?.value).toBe("a");
      await queue.failed.retry(failed?.id ?? "");
      expect(await queue.stats()).toMatchObject({ ready: 1, delayed: 0, failed: 0 });
    },
  },
  {
    name: "setting, waiting for and removing a barrier",
    run: async ({ client, other, path }) => {
      const [mine, theirs] = [client, other].map((each) => new Barrier(each, `${path}/deep/barrier`));
      if (mine === undefined || theirs === undefined) return;
      await mine.set();
      expect(await retryOnLoss(() => theirs.isSet())).toBe(true);
      const waiting = mine.wait();
      waiting.catch(() => {});
      await retryOnLoss(() => theirs.remove());
      await waiting;
      await mine.set();
      await mine.remove();
      expect(await retryOnLoss(() => theirs.isSet())).toBe(false);
    },
  },
  {
    name: "a double barrier that another member enters first",
    run: async ({ client, other, path }) => {
      const [mine, theirs] = [client, other].map((each) => new DoubleBarrier(each, `${path}/gate`, { members: 2 }));
      if (mine === undefined || theirs === undefined) return;
      const entering = theirs.enter();
      entering.catch(() => {});
      await eventually(async () => (await other.exists(`${path}/gate`))?.numChildren === 1);
      const [stay, others] = await Promise.all([mine.enter(), entering]);
      // If its session expires after the round has started, it rejoins as a third member, and its first znode is
      // reported as lost.
      expect([2, 3]).toContain(stay.members.length);
      expect([2, stay.members.length]).toContain(others.members.length);
      const [left, round] = await Promise.allSettled([mine.leave(), theirs.leave()]);
      if (left.status === "rejected") ignoreLoss(left.reason);
      expect(round).toMatchObject({ status: "fulfilled", value: { members: stay.members.length, unknown: [] } });
      const lost = stay.members.length - 2;
      if (left.status === "fulfilled") expect(round).toMatchObject({ value: { lost: { length: lost } } });
      expect(await retryOnLoss(() => other.children(`${path}/gate`))).toEqual([]);
    },
  },
  {
    name: "counting down a latch with a waiter",
    run: async ({ client, other, path }) => {
      const [mine, theirs] = [client, other].map((each) => new CountDownLatch(each, `${path}/latch`, { count: 3 }));
      if (mine === undefined || theirs === undefined) return;
      const waiting = mine.wait();
      waiting.catch(() => {});
      expect(await mine.countDown()).toEqual({ count: 2, repeated: false });
      expect(await mine.countDown({ id: "x" })).toEqual({ count: 1, repeated: false });
      await theirs.countDown();
      await waiting;
      expect(await retryOnLoss(() => other.children(`${path}/latch`))).toHaveLength(3);
    },
  },
  {
    name: "concurrent increments of a counter",
    run: async ({ client, other, path }) => {
      const [mine, theirs] = [client, other].map((each) => new AtomicCounter(each, `${path}/deep/count`));
      if (mine === undefined || theirs === undefined) return;
      let sure = 0n;
      let unknown = 0n;
      const count = async (counter: AtomicCounter): Promise<void> => {
        try {
          const { before, after } = await counter.increment();
          sure += after - before;
        } catch (error) {
          expect(error).toMatchObject({ outcome: "unknown" });
          unknown++;
        }
      };
      await count(mine);
      await count(theirs);
      await count(mine);
      await Promise.all([mine, mine, theirs, theirs].map(count));
      const total = await retryOnLoss(() => theirs.get());
      expect(total).toBeGreaterThanOrEqual(sure);
      expect(total).toBeLessThanOrEqual(sure + unknown);
    },
  },
  {
    name: "setting, updating, swapping and watching a shared value",
    run: async ({ client, other, path }) => {
      const [mine, theirs] = [client, other].map((each) => new SharedValue<string>(each, `${path}/deep/value`));
      if (mine === undefined || theirs === undefined) return;
      const { told, end } = collectValues(mine);
      expect(await mine.set("a")).toMatchObject({ value: "a", version: 0 });
      const theirSet = await retryOnLoss(() => theirs.set("b"));
      const updated = await mine.update((value) => `${value}c`).catch(ignoreLoss);
      if (updated !== undefined) expect([updated.before, updated.after.value]).toEqual([theirSet, "bc"]);
      const seen = await mine.get();
      expect(seen.value).toBe("bc");
      const swap = await mine.compareAndSet(seen, "d").catch(ignoreLoss);
      if (swap !== undefined) expect(swap).toMatchObject({ swapped: true, current: { value: "d" } });
      expect(await retryOnLoss(() => theirs.get())).toMatchObject({ value: "d", version: 3 });
      await eventually(() => told.at(-1) === "d");
      await end();
      expect(told).toEqual([undefined, "a", "b", "bc", "d"].filter((value) => told.includes(value)));
    },
  },
];

/** Retries an idempotent call after connection loss. */
async function retryOnLoss<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if ((error as { readonly code?: string }).code !== "CONNECTION_LOSS") throw error;
    }
  }
}

function whenLost({ signal }: Lease): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(undefined);
    else signal.addEventListener("abort", resolve, { once: true });
  });
}

/**
 * Tolerates a write with a lost response, which may have been applied, and a write after the lease or session has
 * ended.
 */
function ignoreLoss(error: unknown): void {
  expect(["CONNECTION_LOSS", "LEASE_LOST", "SESSION_EXPIRED"]).toContain((error as { readonly code?: string }).code);
}

/** Whether a scenario may fail with this error when its session expires. */
export function isLoss(error: unknown): boolean {
  return ["LEASE_LOST", "SESSION_EXPIRED"].includes((error as { readonly code?: string }).code ?? "");
}
