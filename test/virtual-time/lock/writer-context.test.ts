import { type Client } from "@quorate/core";
import { ReadWriteLock, type ReadWriteLockOptions, runAsOwner } from "@quorate/lock";
import { expect, onTestFinished, test, vi } from "vitest";
import { useLockFixture } from "../../support/recipes/lock-fixture.ts";
import { sleep } from "../../support/sleep.ts";

let client: Client;
let path: string;

useLockFixture((scene) => {
  client = scene.one;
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

test.each(["acquire", "tryAcquire"] as const)("a nested write.%s() rejects, and names reentrant", async (method) => {
  const lock = lockWith();
  await expect(lock.write.run(() => lock.write[method]())).rejects.toMatchObject(namesOption);
  expect([await lock.holders(), await lock.queue()]).toEqual([[], []]);
});

const ignore = (): void => {};

test.each<[string, (call: Promise<unknown>) => Promise<unknown>, number]>([
  ["catch()", (call) => call.catch(ignore), 0],
  ["then()", (call) => call.then((value) => value).catch(ignore), 1],
  ["then() and a bound function", (call) => call.then(ignore.bind(undefined)), 1],
  ["finally()", (call) => call.finally(ignore), 1],
])("a nested write.run() with only %s runs after a slow writer", async (_, handle, warnings) => {
  const { write } = lockWith();
  const [followUp, warn] = [vi.fn(), vi.spyOn(client.logger, "warn").mockImplementation(ignore)];
  onTestFinished(() => warn.mockRestore());
  const { second } = await write.run(async () => {
    const handled = handle(write.run(followUp));
    await sleep(10_000);
    expect(followUp).not.toHaveBeenCalled();
    return { second: handled };
  });
  await second;
  expect([followUp.mock.calls.length, warn.mock.calls.length]).toEqual([1, warnings]);
});

test("a nested write.acquire() that is awaited only after its slow writer has ended gets the lock", async () => {
  const { write } = lockWith();
  const { acquiring } = await write.run(async () => {
    const nested = write.acquire();
    await sleep(10_000);
    return { acquiring: nested };
  });
  await (await acquiring).release();
});

test.each<[string, (call: Promise<unknown>) => Promise<unknown>]>([
  ["directly", (call) => call],
  [
    "through both callbacks of then(), as RxJS does",
    (call) =>
      new Promise((resolve, reject) => {
        call.then((value) => resolve(value), reject);
      }),
  ],
  [
    "after then(), catch() and finally()",
    (call) =>
      call
        .then(done)
        .catch((error) => Promise.reject(error))
        .finally(ignore),
  ],
  ["in Promise.all()", (call) => Promise.all([call, sleep(1)])],
  ["in Promise.race()", (call) => Promise.race([call, new Promise(ignore)])],
  ["through new Promise()", (call) => new Promise((resolve, reject) => void call.then(resolve, reject))],
  ["only after 10 s", (call) => sleep(10_000).then(() => call)],
])("a nested write.run() rejects if its writer awaits it %s", async (_, wait) => {
  const lock = lockWith();
  await expect(lock.write.run(() => wait(lock.write.run(done)))).rejects.toMatchObject(namesOption);
  expect([await lock.holders(), await lock.queue()]).toEqual([[], []]);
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
