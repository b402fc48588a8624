// oxlint-disable typescript/no-deprecated -- it is still supported
import { expect, it, vi } from "vitest";
import { StripedLock } from "../src/index.ts";
import { a, b, served, withLockDirectory } from "./support/lock-directory.ts";

withLockDirectory();

// This test must be the first, because Node.js emits the warning once per process.
it("new StripedLock() emits one deprecation warning", () => {
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  for (const stripes of [1, 2]) expect(new StripedLock(a.client, "/l", { stripes }).stripes).toBe(stripes);
  expect(warn.mock.calls.map((call) => call.slice(0, 3))).toEqual([
    [expect.stringContaining("use one Mutex per key"), "DeprecationWarning", "QUORATE_STRIPED_LOCK"],
  ]);
});

it.each([
  [{ stripes: 0 }, "lock", "stripes must be"],
  [{ stripes: 1_000_001 }, "lock", "stripes must be"],
  [{ stripes: 1, handOffs: 0 }, "lock", "handOffs must be"],
  [{ stripe: 1 }, "new StripedLock", "stripes"],
])("new StripedLock() throws for the options %j", (options, op, message) => {
  const error = { code: "INVALID_ARGUMENT", op, message: expect.stringContaining(message) };
  expect(() => new StripedLock(a.client, "/l", options as never)).toThrow(expect.objectContaining(error));
});

it("new StripedLock() throws without a client", () => {
  expect(() => new StripedLock(undefined as never, "/l", { stripes: 1 })).toThrow(
    expect.objectContaining({ op: "new StripedLock" }),
  );
});

it("of() returns one mutex for a key, chosen by its FNV-1a hash", () => {
  const lock = new StripedLock(a.client, "/l", { stripes: 1_000 });
  expect(lock.of("foobar").path).toBe(`/l/000${0xbf9cf968 % 1_000}`);
  expect(lock.of("foobar")).toBe(lock.of("foobar"));
});

it("acquire() excludes other clients from the key until the release", async () => {
  const theirs = new StripedLock(b.client, "/l", { stripes: 8 });
  const lease = await served(new StripedLock(a.client, "/l", { stripes: 8 }).acquire("ann"));
  expect(await served(theirs.tryAcquire("ann"))).toBeUndefined();
  await served(lease.release());
  expect(await served(theirs.tryAcquire("ann"))).toBeDefined();
});

it("ofAll() locks the mutex of each key once", async () => {
  const lock = new StripedLock(a.client, "/l", { stripes: 8, id: "mine", reentrant: true, handOffs: 2, maxPending: 1 });
  await served(lock.ofAll(["a", "b", "a"]).acquire());
  const holders = await served(Promise.all(["a", "b", "c"].map((key) => lock.of(key).holder())));
  expect(holders.map((holder) => holder?.id)).toEqual(["mine", "mine", undefined]);
});

it("run() rejects after runTimeoutMs", async () => {
  const hanging = new StripedLock(a.client, "/l", { stripes: 8 }).run("ann", () => new Promise(() => {}), {
    runTimeoutMs: 1,
  });
  await expect(served(hanging, 1)).rejects.toMatchObject({ code: "TIMEOUT", op: "run" });
});
