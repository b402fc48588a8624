import { AsyncResource } from "node:async_hooks";
import { CreateMode } from "@quorate/protocol";
import { beforeEach, describe, expect, it } from "vitest";
import { type AcquireOptions, Mutex, runAsOwner } from "../src/index.ts";
import { mutexOf } from "./support/contender.ts";
import { a, b, holderPath, served, stateOf, tree, withLockDirectory } from "./support/lock-directory.ts";

withLockDirectory();
const owner = "job";
let mutex: Mutex;
let second: Mutex;
beforeEach(() => {
  mutex = new Mutex(a.client, "/l", { reentrant: true });
  second = new Mutex(a.client, "/second", { reentrant: true });
});

async function canEnter(lock: Mutex, options?: AcquireOptions): Promise<boolean> {
  await using lease = await lock.tryAcquire(options);
  return lease !== undefined;
}

it("run() of a mutex is not reentrant by default", async () => {
  const plain = mutexOf(a);
  expect(await served(plain.run(() => canEnter(plain)))).toBe(false);
});

describe("with reentrant", () => {
  it("calls without an owner exclude each other", async () => {
    await served(mutex.acquire());
    expect(await served(canEnter(mutex))).toBe(false);
  });

  it("the owner option overrides runAsOwner(), which overrides an enclosing run()", async () => {
    const entering = () =>
      Promise.all([runAsOwner("other", () => canEnter(mutex, { owner })), runAsOwner("other", () => canEnter(mutex))]);
    expect(await served(mutex.run(entering, { owner }))).toEqual([true, false]);
  });

  it("run() and runAsOwner() keep their owner inside run() of another mutex", async () => {
    const nested = () => second.run(() => canEnter(mutex));
    expect(await served(mutex.run(nested))).toBe(true);
    await served(mutex.acquire({ owner }));
    expect(await served(runAsOwner(owner, nested))).toBe(true);
  });

  it("the owner of run() does not apply to another mutex", async () => {
    await served(second.acquire({ owner }));
    expect(await served(mutex.run(() => canEnter(second), { owner }))).toBe(false);
  });

  it("the owner of run() does not apply to work that outlives the callback", async () => {
    await served(mutex.acquire({ owner }));
    const later = await served(mutex.run(() => AsyncResource.bind(() => canEnter(mutex)), { owner }));
    expect(await served(later())).toBe(false);
  });

  it("a run() that has lost the lock can still acquire another mutex, or the same one for another owner", async () => {
    let entered: boolean[] = [];
    const running = mutex.run(
      async ({ signal }) => {
        await new Promise((resolve) => signal.addEventListener("abort", resolve));
        entered = [await canEnter(second, { owner }), await canEnter(mutex, { owner: "other" })];
      },
      { owner },
    );
    await stateOf(running);
    await a.loseSession();
    expect([await stateOf(running), entered]).toEqual(["failed", [true, true]]);
  });

  it("acquire() enqueues again if the owner's znode was deleted", async () => {
    const acquiring = mutex.acquire({ owner });
    const lost = await served(acquiring);
    tree.delete(holderPath());
    await stateOf(acquiring, 100);
    expect((await served(mutex.acquire({ owner }))).fencingToken).toBeGreaterThan(lost.fencingToken);
  });

  it("the owner's other calls get the lock together if its first two calls are aborted", async () => {
    const other = await served(mutexOf(b).acquire());
    const controller = new AbortController();
    const aborted = Promise.any([1, 2].map(() => mutex.acquire({ owner, signal: controller.signal })));
    const waiting = Promise.all([1, 2, 3, 4].map(() => mutex.acquire({ owner })));
    await stateOf(aborted);
    controller.abort();
    expect(await stateOf(aborted)).toBe("failed");
    await served(Promise.all([other.release(), waiting]));
    expect(tree.children("/l")).toHaveLength(1);
  });

  it.each([0, 1])(
    "tryAcquire() does not wait for the owner's acquire() after an earlier try (aborted: %i)",
    async (aborts) => {
      await served(mutexOf(b).acquire());
      const controller = new AbortController();
      void Promise.allSettled([mutex.tryAcquire({ owner, signal: controller.signal }), mutex.acquire({ owner })]);
      const trying = mutex.tryAcquire({ owner });
      if (aborts) controller.abort();
      expect(await served(trying)).toBeUndefined();
    },
  );

  it("acquire() rejects with the server's error", async () => {
    tree.create("/second", CreateMode.ephemeral, 7n);
    await expect(served(second.acquire({ owner }))).rejects.toMatchObject({ code: "NO_CHILDREN_FOR_EPHEMERALS" });
  });

  it("run() rejects null as its options", async () => {
    await expect(mutex.run(() => {}, null as never)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });
});
