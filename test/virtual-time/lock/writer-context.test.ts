import { type Client } from "@quorate/core";
import { ReadWriteLock, type ReadWriteLockOptions, runAsOwner } from "@quorate/lock";
import { expect, test } from "vitest";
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
