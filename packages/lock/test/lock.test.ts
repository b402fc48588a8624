import { describe, expect, it, vi } from "vitest";
import { type LockOfAnyKind, lastToken } from "../../../test/support/any-lease.ts";
import { rejection } from "../../../test/support/fake/turns.ts";
import type { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "../src/index.ts";
import { blocked, outcomeOf } from "./support/calls.ts";
import { type Contender, released } from "./support/contender.ts";
import { withThreeContenders } from "./support/three-contenders.ts";

let tree: ZnodeTree;
let a: Contender;
let b: Contender;

withThreeContenders((three) => {
  tree = three.tree;
  [a, b] = three.contenders;
});

const semaphore = (limit: ConstructorParameters<typeof Semaphore>[2]["limit"] = 2) =>
  new Semaphore(a.client, "/l", { limit });
const unknown = { typo: 1 } as never;

it.each<[call: string, op: string, message: string, call: () => unknown]>([
  ["new Mutex() without a client", "lock", "client", () => new Mutex({} as never, "/l")],
  ["new Mutex() with a relative path", "lock", "path", () => new Mutex(a.client, "l")],
  [
    "new Mutex() with an empty id",
    "lock",
    'id must be a non-empty string, got ""',
    () => new Mutex(a.client, "/l", { id: "" }),
  ],
  ["new Mutex() with a numeric id", "lock", "got 5", () => new Mutex(a.client, "/l", { id: 5 as never })],
  [
    "new Mutex() with an unknown policy",
    "lock",
    "onSuspended",
    () => new Mutex(a.client, "/l", { onSuspended: "x" as never }),
  ],
  ["new MultiLock() without paths", "lock", "at least one path", () => new MultiLock(a.client, [])],
  ["new MultiLock() with a duplicate", "lock", '"/l" twice', () => new MultiLock(a.client, ["/l", "/m", "/l"])],
  ["new MultiLock() with a relative path", "lock", "path", () => new MultiLock(a.client, ["/l", "m"])],
  ["new MultiLock() with a typo", "new MultiLock", "typo", () => new MultiLock(a.client, ["/l"], unknown)],
  ["new ReadWriteLock() with a typo", "new ReadWriteLock", "typo", () => new ReadWriteLock(a.client, "/l", unknown)],
  ["new Semaphore() with a typo", "new Semaphore", "typo", () => new Semaphore(a.client, "/l", unknown)],
  ["new Semaphore() without options", "lock", "options", () => new Semaphore(a.client, "/l", null as never)],
  ["new Semaphore() with a negative limit", "lock", "limit must", () => semaphore(-1)],
  ["new Semaphore() with a limit above int32", "lock", "limit must", () => semaphore(2 ** 31)],
  ["new Semaphore() with a relative limit.path", "lock", "path", () => semaphore({ path: "n" })],
  ["new Semaphore() with a fraction", "lock", "limit.initial must", () => semaphore({ path: "/n", initial: 0.5 })],
  ["acquire() of no permits", "lock", "permits must", () => semaphore().acquire({ permits: 0 })],
  [
    "acquire() of too many permits",
    "acquire",
    "permits must be at most the limit of 2, got 3",
    () => semaphore().acquire({ permits: 3 }),
  ],
  ["setLimit() of a fixed limit", "setLimit", "requires a shared limit", () => semaphore().setLimit(1)],
  ["setLimit(-1)", "lock", "limit must", () => semaphore({ path: "/n" }).setLimit(-1)],
  ["setLimit() with a typo", "setLimit", "typo", () => semaphore({ path: "/n" }).setLimit(1, unknown)],
  ["queue() with a typo", "queue", "typo", () => semaphore().queue(unknown)],
  ["run() with a typo", "run", "typo", () => semaphore().run(() => {}, { runTimeoutMs: 5, typo: 1 } as never)],
  ["run() with a negative runTimeoutMs", "run", "runTimeoutMs", () => semaphore().run(() => {}, { runTimeoutMs: -1 })],
  ["read.run() with null", "run", "options", () => new ReadWriteLock(a.client, "/l").read.run(() => {}, null as never)],
])("%s fails with INVALID_ARGUMENT and sends no request", async (_, op, message, call) => {
  const error = await outcomeOf(a, rejection(Promise.resolve().then(call)));
  expect(error).toMatchObject({ code: "INVALID_ARGUMENT", op, message: expect.stringContaining(message) });
  expect(a.session.log).toEqual([]);
});

describe.each<[kind: string, subject: string, lockOf: (contender: Contender) => LockOfAnyKind]>([
  ["lock", "lock", ({ client }) => new MultiLock(client, ["/l"])],
  [
    "read-lock",
    "read lock",
    (contender) => new ReadWriteLock(contender.client, "/l")[contender === a ? "read" : "write"],
  ],
  ["write-lock", "write lock", ({ client }) => new ReadWriteLock(client, "/l").write],
  ["semaphore", "semaphore", ({ client }) => new Semaphore(client, "/l", { limit: 1 })],
])("a %s", (kind, subject, lockOf) => {
  it("tryAcquire() returns undefined and leaves no znode until the holder releases the lock", async () => {
    const lease = await outcomeOf(b, lockOf(b).acquire());
    const { paths } = tree;
    expect(await outcomeOf(a, lockOf(a).tryAcquire())).toBeUndefined();
    expect(tree.paths).toEqual(paths);
    await released(b, lease);
    const next = await outcomeOf(a, lockOf(a).tryAcquire());
    expect(next && lastToken(next)).toBeGreaterThan(lastToken(lease));
  });

  it("tryAcquire() sends nothing after the reconnect if it timed out while disconnected", async () => {
    await a.session.disconnect();
    const failing = rejection(lockOf(a).tryAcquire({ timeoutMs: 5 }));
    await vi.advanceTimersByTimeAsync(5);
    await a.session.connect();
    expect(await outcomeOf(a, failing)).toMatchObject({ code: "TIMEOUT" });
    expect(a.session.log).toEqual([]);
  });

  it("acquire() keeps waiting in the next session if the session expires", async () => {
    const lease = await outcomeOf(b, lockOf(b).acquire());
    const waiting = await blocked(a, lockOf(a).acquire());
    await a.loseSession();
    await blocked(a, waiting.promise);
    await released(b, lease);
    expect((await outcomeOf(a, waiting.promise)).signal.aborted).toBe(false);
  });

  it("acquire() rejects with CLOSED if the client is closed during the wait", async () => {
    await outcomeOf(b, lockOf(b).acquire());
    const waiting = await blocked(a, lockOf(a).acquire());
    await a.client.close();
    await expect(outcomeOf(a, waiting.promise)).rejects.toMatchObject({ code: "CLOSED" });
  });

  it.each([
    [70, false],
    [79.999, true],
    [99.999, true],
  ])(
    "with %d percent of the limit on ephemeral paths used, a timeout names the limit: %s",
    async (percent, isNamed) => {
      await outcomeOf(b, lockOf(b).acquire());
      await outcomeOf(a, a.client.create("/".padEnd(9_830.35 * percent, "x"), null, { mode: "ephemeral" }));
      const waiting = await blocked(a, lockOf(a).acquire({ timeoutMs: 100 }));
      await vi.advanceTimersByTimeAsync(100);
      const error = await rejection(outcomeOf(a, waiting.promise));
      expect(error).toMatchObject({ code: "TIMEOUT", message: expect.stringContaining("held") });
      expect(/ephemeral paths.*use more clients/.test(String(error))).toBe(isNamed);
    },
  );

  it("assertHeld() names the lock after a loss", async () => {
    const lease = await outcomeOf(a, lockOf(a).acquire());
    await a.loseSession();
    expect(() => lease.assertHeld()).toThrow(`${subject} /l is no longer held`);
  });

  it("run() rejects if the callback does not commit its transaction", async () => {
    const running = lockOf(a).run((lease) => void lease.transaction().create("/x"));
    await expect(outcomeOf(a, running)).rejects.toThrow(`${kind} /l: a transaction has operations`);
  });
});
