import type { Lease, SuspendedPolicy } from "@quorate/core";
import { ErrorCode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { flushMicrotasks, rejection } from "../../../../test/support/fake/turns.ts";
import { Mutex } from "../../src/index.ts";
import { serveUntil } from "../support/calls.ts";
import { mutexOf } from "../support/contender.ts";
import { a, b, holderPath, served, stateOf, tree, withLockDirectory } from "../support/lock-directory.ts";

withLockDirectory();
const lockDelayMs = 1_000;
let mutex: Mutex;
let other: Mutex;
beforeEach(() => {
  mutex = new Mutex(a.client, "/l", { lockDelayMs });
  other = new Mutex(b.client, "/l", { lockDelayMs });
});

describe("with lockDelayMs", () => {
  it("acquire() does not wait after a release", async () => {
    const lease = await served(other.acquire({ onRevoke: () => {} }));
    await served(Promise.all([mutex.run(() => {}), lease.release()]));
    expect(tree.children("/l")).toEqual([]);
  });

  it("tryAcquire() returns undefined if the lock is taken", async () => {
    await served(mutexOf(b).acquire());
    expect(await served(mutex.tryAcquire())).toBeUndefined();
  });

  it("acquire() does not wait for its own marker after a lost response", async () => {
    const running = mutex.run(() => {});
    await serveUntil(a, "multi");
    await a.session.loseResponses();
    await a.session.connect();
    await served(running, 100);
    expect(tree.children("/l")).toEqual([]);
  });

  it.each([false, true])(
    "acquire() leaves no marker if it is aborted during the create (lost response: %s)",
    async (isLost) => {
      const controller = new AbortController();
      const failure = rejection(mutex.acquire({ signal: controller.signal }));
      await serveUntil(a, "multi");
      if (isLost) await a.session.loseResponses();
      controller.abort();
      if (isLost) await a.session.connect();
      expect(await served(failure, 100)).toMatchObject({ code: "ABORTED" });
      expect(tree.children("/l")).toEqual([]);
    },
  );

  it("acquire() rejects and leaves no znode if the server rejects the marker", async () => {
    const failure = rejection(mutex.acquire());
    await serveUntil(a, "multi");
    await a.session.respondWithError(ErrorCode.NO_AUTH, 1);
    expect(await served(failure)).toMatchObject({ code: "NO_AUTH" });
    expect(tree.children("/l")).toEqual([]);
  });

  it("release() keeps the marker if the holder's znode was deleted", async () => {
    const lease = await served(mutex.acquire());
    tree.delete(holderPath());
    await served(lease.release());
    expect(tree.children("/l")).toEqual(["held"]);
  });

  it("release() frees the lock if the marker was deleted", async () => {
    const lease = await served(mutex.acquire());
    tree.delete("/l/held");
    await served(lease.release());
    expect(tree.children("/l")).toEqual([]);
  });

  it.each([
    ["done", "the session expires", () => a.loseSession()],
    ["done", "the client closes", () => a.client.close()],
    ["failed", "the server rejects it", () => a.session.respondWithError(ErrorCode.NO_AUTH, 0)],
  ])("release() is %s if %s", async (state, _, disturb) => {
    const releasing = (await served(mutex.acquire())).release();
    await serveUntil(a, "multi");
    await disturb();
    expect(await stateOf(releasing)).toBe(state);
  });
});

describe("with lockDelayMs, after a reconnect in the same session", () => {
  async function reconnectedLease(onSuspended: SuspendedPolicy): Promise<Lease> {
    const lease = await served(new Mutex(a.client, "/l", { lockDelayMs, onSuspended }).acquire());
    await a.session.loseResponses();
    await a.session.connect();
    return lease;
  }

  it("release() of a lost lease waits until the delay has passed since the loss, and leaves no marker", async () => {
    const lease = await reconnectedLease("abort");
    const acquiring = other.acquire();
    await stateOf(acquiring, 400);
    const releasing = lease.release();
    expect([await stateOf(releasing, lockDelayMs - 401), await stateOf(acquiring)]).toEqual(["pending", "pending"]);
    expect([await stateOf(releasing, 1), await stateOf(acquiring)]).toEqual(["done", "done"]);
  });

  it("release() of a lost lease resolves when the client closes, and keeps the marker", async () => {
    const releasing = (await reconnectedLease("abort")).release();
    await served(a.client.close());
    await served(releasing);
    expect(tree.children("/l")).toContain("held");
  });

  it("release() of a lease that is still held does not wait", async () => {
    await served((await reconnectedLease("hold-until-deadline")).release());
    expect(tree.children("/l")).toEqual([]);
  });
});

describe("with lockDelayMs, after a holder has lost the lock", () => {
  beforeEach(async () => {
    await served(other.acquire());
    await b.loseSession();
  });

  it.each(["acquire", "tryAcquire"] as const)("%s() waits for the delay, and replaces the marker", async (method) => {
    const acquiring = mutex[method]();
    expect(await stateOf(acquiring, lockDelayMs - 1)).toBe("pending");
    expect(await served(acquiring, 1)).toBeDefined();
    expect(`/l/${tree.data("/l/held")}`).toBe(holderPath());
  });

  it("acquire() creates the marker again if it is deleted during the delay", async () => {
    const acquiring = mutex.acquire();
    await stateOf(acquiring);
    tree.delete("/l/held");
    await served(acquiring, lockDelayMs);
    expect(`/l/${tree.data("/l/held")}`).toBe(holderPath());
  });

  it.each([ErrorCode.NO_AUTH, ErrorCode.NO_NODE])(
    "acquire() waits if reading the marker fails with %i",
    async (code) => {
      const acquiring = mutex.acquire();
      await serveUntil(a, "getData");
      await a.session.respondWithError(code);
      expect([await stateOf(acquiring, lockDelayMs - 1), await stateOf(acquiring, 1)]).toEqual(["pending", "done"]);
    },
  );

  it("acquire() keeps the marker for the next holder if it times out during the delay", async () => {
    await expect(served(mutex.acquire({ timeoutMs: 50 }), 50)).rejects.toMatchObject({ code: "TIMEOUT" });
    expect(tree.children("/l")).toEqual(["held"]);
  });

  it.each([
    ["znode", async () => tree.delete(holderPath())],
    ["session", () => a.loseSession()],
  ])("acquire() starts again if it loses its %s during the delay", async (_, lose) => {
    const acquiring = mutex.acquire();
    await stateOf(acquiring, 500);
    await lose();
    expect(await stateOf(acquiring, lockDelayMs - 1)).toBe("pending");
    (await served(acquiring, 100)).assertHeld();
  });

  it("acquire() keeps waiting after five expiries that each delete its znode during the delay", async () => {
    const acquiring = mutex.acquire();
    for (let count = 0; count < 5; count++) {
      await stateOf(acquiring, 500);
      Object.assign(a.session, { lastRequest: "delete" });
      tree.delete(holderPath());
      await flushMicrotasks();
      await a.loseSession();
    }
    expect(await stateOf(acquiring)).toBe("pending");
  });
});

it("acquire() does not replace the marker if its znode is deleted while that write is in flight", async () => {
  tree.create("/l/held");
  void mutex.acquire().catch(() => {});
  await served(Promise.resolve());
  await vi.advanceTimersByTimeAsync(lockDelayMs);
  await serveUntil(a, "multi");
  const before = tree.apply({ op: "exists", path: "/l/held", watch: false });
  tree.delete(holderPath());
  await served(Promise.resolve());
  expect(tree.apply({ op: "exists", path: "/l/held", watch: false })).toEqual(before);
});
