import type { Lease } from "@quorate/core";
import { CreateMode, ErrorCode } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import { rejection } from "../../../../test/support/fake/turns.ts";
import { type LockContender, Mutex, revokeContender } from "../../src/index.ts";
import { serveUntil } from "../support/calls.ts";
import { mutexOf, serveAll } from "../support/contender.ts";
import { a, b, holderPath, served, stateOf, tree, withLockDirectory } from "../support/lock-directory.ts";

withLockDirectory();

const revoke = (): Promise<boolean> => served(mutexOf(b).revoke());
const holder = (): Promise<LockContender | undefined> => served(mutexOf(b).holder());

/** Adds a contender of another library, whose data is its id. */
function enqueue(id: string): Pick<LockContender, "path" | "fencingToken"> {
  const { path, stat } = tree.create("/l/lock-", CreateMode.ephemeralSequential, 7n, id);
  return { path, fencingToken: stat.czxid };
}

function setNull(path: string): void {
  tree.apply({ op: "setData", path, data: null, version: -1 });
}

describe("onRevoke", () => {
  it("is called once with the lease, and only for a revocation request", async () => {
    const onRevoke = vi.fn();
    const lease = await served(mutexOf(a).acquire({ onRevoke }));
    await served(b.client.set(holderPath(), "other data"));
    expect(onRevoke).not.toHaveBeenCalled();
    expect([await revoke(), await revoke()]).toEqual([true, true]);
    expect(onRevoke).toHaveBeenCalledExactlyOnceWith(lease);
    lease.assertHeld();
  });

  it("is called for a request that arrived before the lock was granted", async () => {
    const onRevoke = vi.fn();
    const acquiring = mutexOf(a).acquire({ onRevoke });
    await a.session.serve(1);
    tree.set(holderPath(), "__REVOKE__");
    await served(acquiring);
    expect(onRevoke).toHaveBeenCalledOnce();
    expect(a.session.log).toContain(`removeWatches ${holderPath()}`);
  });

  it("is called only after lockDelayMs for a request that arrives during that delay", async () => {
    const onRevoke = vi.fn();
    await served(b.client.create("/l/held"));
    const acquiring = new Mutex(a.client, "/l", { lockDelayMs: 1_000 }).acquire({ onRevoke });
    await serveAll(a);
    expect([await revoke(), onRevoke.mock.calls]).toEqual([true, []]);
    const lease = await served(acquiring, 1_000);
    expect(onRevoke).toHaveBeenCalledExactlyOnceWith(lease);
  });

  it("is not called for a request that arrives during the release", async () => {
    const onRevoke = vi.fn();
    const lease = await served(mutexOf(a).acquire({ onRevoke }));
    const [path, releasing] = [holderPath(), lease.release()];
    tree.set(path, "__REVOKE__");
    await served(releasing);
    expect([onRevoke.mock.calls, tree.children("/l")]).toEqual([[], []]);
    expect(a.session.log).toContain(`removeWatches ${path}`);
  });

  it("does not change the result of tryAcquire() if the lock is taken", async () => {
    enqueue("first");
    expect(await served(mutexOf(a).tryAcquire({ onRevoke: () => {} }))).toBeUndefined();
  });

  it("is not called after the lease was lost", async () => {
    const onRevoke = vi.fn();
    const lease = await served(new Mutex(a.client, "/l", { onSuspended: "abort" }).acquire({ onRevoke }));
    await a.session.disconnect();
    await a.session.connect();
    expect(() => lease.assertHeld()).toThrow("lock /l is no longer held");
    expect([await revoke(), onRevoke.mock.calls]).toEqual([true, []]);
  });

  it("has its error logged", async () => {
    using logged = vi.spyOn(a.client.logger, "error");
    const error = new Error("failed");
    await served(mutexOf(a).acquire({ onRevoke: () => Promise.reject(error) }));
    await revoke();
    expect(logged).toHaveBeenCalledExactlyOnceWith(`failed to handle the revocation of ${holderPath()}`, { error });
  });

  it.each([
    ["the session expires", 0, () => a.loseSession()],
    ["the znode is deleted", 0, async () => tree.delete(holderPath())],
    ["the znode is unreadable", 1, () => a.session.respondWithError(ErrorCode.NO_AUTH)],
  ])("is not called if %s, which logs %i errors", async (_, errors, disturb) => {
    using logged = vi.spyOn(a.client.logger, "error");
    const onRevoke = vi.fn();
    await served(mutexOf(a).acquire({ onRevoke }));
    tree.set(holderPath(), "__REVOKE__");
    await serveUntil(a, "getData");
    await disturb();
    await serveAll(a);
    expect([onRevoke.mock.calls, logged.mock.calls.length]).toEqual([[], errors]);
  });
});

describe("revoke()", () => {
  it("returns false if the lock is free", async () => {
    expect(await revoke()).toBe(false);
  });

  it("asks the next holder if the holder releases the lock during the call", async () => {
    const [first] = [enqueue("first"), enqueue("second")];
    const revoking = mutexOf(b).revoke();
    await serveUntil(b, "setData");
    tree.delete(first.path);
    expect(await served(revoking)).toBe(true);
    expect(await holder()).toMatchObject({ id: "second", revoked: true });
  });

  it("preserves the holder's id in the lock's znode, even if it is called twice", async () => {
    setNull("/l");
    const { fencingToken } = await served(new Mutex(a.client, "/l", { id: "worker" }).acquire());
    const data = tree.data(holderPath());
    await revoke();
    await revoke();
    expect(await holder()).toMatchObject({ id: "worker", revoked: true });
    expect(tree.data("/l")).toBe(`__REVOKED__ ${fencingToken} ${data}`);
  });

  it("does not overwrite data that the application writes to the lock's znode during the call", async () => {
    enqueue("first");
    const revoking = mutexOf(b).revoke();
    await serveUntil(b, "setData");
    tree.set("/l", "the data of the application");
    await served(revoking);
    expect(tree.data("/l")).toBe("the data of the application");
    expect(await holder()).toMatchObject({ id: undefined, revoked: true });
  });

  it.each([
    [null, false],
    [0, false],
    [4096, true],
    [4097, false],
  ])("copies a holder's data of length %s: %s", async (length, isCopied) => {
    const { path } = enqueue("x".repeat(length ?? 0));
    if (length === null) setNull(path);
    setNull("/l");
    await revoke();
    expect([tree.data("/l") !== "", (await holder())?.revoked]).toEqual([isCopied, true]);
  });

  it.each([
    ["BAD_VERSION", "first"],
    ["NO_AUTH", undefined],
  ] as const)("asks the holder if the copy of its id fails with %s", async (code, id) => {
    enqueue("first");
    const revoking = mutexOf(b).revoke();
    await serveUntil(b, "setData");
    await b.session.respondWithError(ErrorCode[code]);
    expect(await served(revoking)).toBe(true);
    expect(await holder()).toMatchObject({ id, revoked: true });
  });

  it("rejects if the connection is lost during the copy", async () => {
    enqueue("first");
    const failure = rejection(mutexOf(b).revoke());
    await serveUntil(b, "setData");
    await b.session.disconnect();
    await b.session.connect();
    expect(await served(failure, 100)).toMatchObject({ code: "CONNECTION_LOSS" });
  });
});

describe("revokeContender()", () => {
  it("does not replace the copy for a successor that another revoker makes between its two reads", async () => {
    const [first] = [enqueue("first"), enqueue("second")];
    const revoking = revokeContender(b.client, first);
    await serveUntil(b, "getData");
    await b.session.serve(1);
    tree.delete(first.path);
    const other = mutexOf(a).revoke();
    await serveAll(a);
    await other;
    await served(revoking);
    expect(await holder()).toMatchObject({ id: "second", revoked: true });
  });

  it("returns false if the znode has another czxid or is gone, and asks no successor", async () => {
    const [first] = [enqueue("first"), enqueue("second")];
    expect(await served(revokeContender(b.client, { ...first, fencingToken: 1n }))).toBe(false);
    tree.delete(first.path);
    expect(await served(revokeContender(b.client, first))).toBe(false);
    expect(tree.data(holderPath())).toBe("second");
  });

  it.each([
    ["lock", "NO_AUTH", "__REVOKE__"],
    ["holder", "NO_AUTH", "__REVOKE__"],
    ["lock", "NO_NODE", "first"],
  ] as const)("makes no copy if reading the %s fails with %s", async (znode, code, data) => {
    const revoking = revokeContender(b.client, enqueue("first"));
    await serveUntil(b, "getData");
    await b.session.serve(znode === "lock" ? 0 : 1);
    await b.session.respondWithError(ErrorCode[code]);
    expect([await stateOf(revoking), tree.data("/l"), tree.data(holderPath())]).toEqual(["done", "", data]);
  });

  it.each([
    ["relative", {}],
    ["/l/x", { timeoutMs: -1 }],
  ])("rejects the path %s with the options %j", async (path, options) => {
    const revoking = revokeContender(b.client, { path, fencingToken: 1n }, options);
    await expect(served(revoking)).rejects.toMatchObject({ code: "INVALID_ARGUMENT", op: "revoke" });
  });
});

describe.each([undefined, 5])("a release in onRevoke of a reentrant mutex with handOffs: %s", (handOffs) => {
  const options = { owner: "job", onRevoke: (lease: Lease) => lease.release() };
  const released = { code: "LEASE_LOST", reason: "released" };

  it("aborts the signals of the owner's other leases before it frees the lock", async () => {
    const mutex = new Mutex(a.client, "/l", { reentrant: true, handOffs });
    const acquire = (): Promise<Lease> => served(mutex.acquire(options));
    const [first, ended, other] = [await acquire(), await acquire(), await acquire()];
    await ended.release();
    const onAbort = vi.fn(() => tree.children("/l").length);
    other.signal.addEventListener("abort", onAbort);
    await revoke();
    expect(onAbort).toHaveReturnedWith(1);
    expect(other.signal.reason).toMatchObject(released);
    expect([first.signal.aborted, ended.signal.aborted, tree.children("/l")]).toEqual([false, false, []]);
  });

  it("makes a call from an abort listener acquire the lock again", async () => {
    const mutex = new Mutex(a.client, "/l", { reentrant: true, handOffs });
    await served(mutex.acquire(options));
    const { signal, fencingToken } = await served(mutex.acquire(options));
    const next = new Promise<Lease>((resolve) =>
      signal.addEventListener("abort", () => resolve(mutex.acquire(options))),
    );
    await revoke();
    expect((await served(next)).fencingToken).toBeGreaterThan(fencingToken);
  });

  it("makes a call reject that is nested in the holder's run()", async () => {
    const mutex = new Mutex(a.client, "/l", { reentrant: true, handOffs });
    const nested = vi.fn();
    const callback = (): Promise<unknown> =>
      new Promise((resolve) => setTimeout(resolve, 50)).then(() => mutex.run(nested));
    const running = rejection(mutex.run(callback, options));
    await serveAll(a);
    await revoke();
    expect([await served(running, 100), nested.mock.calls]).toMatchObject([released, []]);
  });
});
