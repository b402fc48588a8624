import { EventEmitter } from "node:events";
import { type Client } from "@quorate/core";
import { ReadWriteLock, type ReadWriteLockOptions, runAsOwner } from "@quorate/lock";
import { expect, onTestFinished, test, vi } from "vitest";
import { useLockFixture } from "../../support/recipes/lock-fixture.ts";
import { sleep } from "../../support/sleep.ts";

let client: Client;
let otherClient: Client;
let path: string;

useLockFixture((scene) => {
  client = scene.one;
  otherClient = scene.two;
  path = `${scene.root}/lock`;
});

const lockWith = (options?: ReadWriteLockOptions) => new ReadWriteLock(client, path, options);
const namesOption = { code: "INVALID_ARGUMENT", message: expect.stringContaining("set reentrant: true") };
const done = (): string => "done";

test.each([
  ["its callback", undefined, 100],
  ["a nested read", undefined, 100],
  ["its callback", undefined, 10_000],
  ["a nested read", undefined, 10_000],
  ["its callback", false, 4_000],
])("a write waits for a writer that starts it in %s, with reentrant %s", async (place, reentrant, holdMs) => {
  const { read, write } = lockWith({ reentrant });
  const events: string[] = [];
  let second: Promise<unknown> | undefined;
  const start = (): void => void (second = write.run(() => events.push("second")));
  await write.run(async () => {
    if (place === "a nested read") await read.run(start);
    else start();
    await sleep(holdMs);
    events.push("first");
  });
  await second;
  expect(events).toEqual(["first", "second"]);
});

test.each<[string, (write: ReadWriteLock["write"]) => Promise<unknown>]>([
  ["write.tryAcquire()", (write) => write.tryAcquire()],
  ["write.run() with timeoutMs: 0", (write) => write.run(done, { timeoutMs: 0 })],
])("a nested %s rejects, and names reentrant", async (_, call) => {
  const lock = lockWith();
  await expect(lock.write.run(() => call(lock.write))).rejects.toMatchObject(namesOption);
  expect([await lock.holders(), await lock.queue()]).toEqual([[], []]);
});

/** Collects the client's warnings until the test ends. */
function captureLog(): string[] {
  const warnings: string[] = [];
  const warn = vi.spyOn(client.logger, "warn").mockImplementation((message) => void warnings.push(message));
  onTestFinished(() => warn.mockRestore());
  return warnings;
}

const warning = expect.stringMatching(/^write lock \S+ is held by the call's own caller; .*set reentrant: true/);

test.each([
  { holdMs: 2_000, reentrant: undefined, expected: [] },
  { holdMs: 4_000, reentrant: undefined, expected: [warning] },
  { holdMs: 10_000, reentrant: undefined, expected: [warning] },
  { holdMs: 4_000, reentrant: false, expected: [] },
])(
  "a write.run() that a listener awaits runs after a writer of $holdMs ms, with reentrant $reentrant",
  async ({ holdMs, reentrant, expected }) => {
    const { write } = lockWith({ reentrant });
    const [warnings, events, followUp] = [captureLog(), new EventEmitter(), vi.fn(done)];
    const listened = new Promise((resolve) => {
      const listener = async (): Promise<string> => await write.run(followUp);
      events.on("changed", () => resolve(listener()));
    });
    await write.run(async () => {
      events.emit("changed");
      await Promise.race([sleep(holdMs), listened]);
      expect(followUp).not.toHaveBeenCalled();
    });
    expect([await listened, warnings]).toEqual(["done", expected]);
  },
);

test("a nested write.acquire() that is awaited only after its slow writer has ended gets the lock", async () => {
  const { write } = lockWith();
  const { acquiring } = await write.run(async () => {
    const nested = write.acquire();
    await sleep(10_000);
    return { acquiring: nested };
  });
  await (await acquiring).release();
});

test.each<[string, (write: ReadWriteLock["write"], options: { timeoutMs: number }) => Promise<unknown>]>([
  ["run", (write, options) => write.run(done, options)],
  ["acquire", (write, options) => write.acquire(options)],
])("a nested write.%s() that its writer awaits warns once, and rejects at its timeout", async (_, call) => {
  const [lock, warnings] = [lockWith(), captureLog()];
  const running = lock.write.run(() => call(lock.write, { timeoutMs: 10_000 }));
  await expect(running).rejects.toMatchObject({ code: "TIMEOUT", message: expect.stringContaining("reentrant") });
  expect([warnings, await lock.holders(), await lock.queue()]).toEqual([[warning], [], []]);
});

test("a nested write does not warn if its writer has released the lock to another client", async () => {
  const [{ write }, warnings] = [lockWith(), captureLog()];
  const running = write.run(async (lease) => {
    const other = new ReadWriteLock(otherClient, path).write.run(() => sleep(5_000));
    await sleep(500);
    await Promise.all([write.run(done), lease.release(), other]);
  });
  await expect(running).rejects.toMatchObject({ reason: "released" });
  expect(warnings).toEqual([]);
});

test("a nested write.run() rejects with AbortedError when its signal aborts", async () => {
  const { write } = lockWith();
  const controller = new AbortController();
  await write.run(async () => {
    const nested = write.run(done, { signal: controller.signal });
    controller.abort();
    await expect(nested).rejects.toMatchObject({ code: "ABORTED" });
  });
});

test("a nested write.tryAcquire() resolves with undefined with reentrant: false", async () => {
  const { write } = lockWith({ reentrant: false });
  expect(await write.run(() => write.tryAcquire())).toBeUndefined();
});

test.each([undefined, false])("a nested read shares the writer's lock with reentrant %s", async (reentrant) => {
  const { read, write } = lockWith({ reentrant });
  expect(await write.run(() => read.run(done, { timeoutMs: 1_000 }))).toBe("done");
});

test("a nested write shares the lock with reentrant: true, or with an explicit owner", async () => {
  const reentrant = lockWith({ reentrant: true }).write;
  expect(await reentrant.run(() => reentrant.run(done))).toBe("done");
  const { write } = lockWith();
  expect(await write.run(() => write.run(done, { owner: 1 }), { owner: 1 })).toBe("done");
  expect(await runAsOwner(1, () => write.run(() => write.run(done)))).toBe("done");
});

test("new ReadWriteLock() throws if reentrant is not a boolean", () => {
  expect(() => lockWith({ reentrant: "false" as never })).toThrow("reentrant must be a boolean");
});
