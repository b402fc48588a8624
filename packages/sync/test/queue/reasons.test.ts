import { describe, expect, test } from "vitest";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { putLegacy } from "./support/stored-items.ts";
import { expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";

describe("failed.list() returns the reason", () => {
  test.for([
    ["any Unicode", "a/b\n\u0000 \ud800 日本 😀", "a/b\n\u0000 \ud800 日本 😀"],
    ["an empty string", "", ""],
    ["a URL, which loses its credentials", "GET https://app:s3cret@example.org/a", "GET https://...@example.org/a"],
    ["no reason", undefined, undefined],
    ["a long reason, which is truncated between characters", "😀".repeat(1_000_000), `${"😀".repeat(511)}…`],
  ])("of deadLetter() with %s", async ([, reason, expected]) => {
    const client = await (await zookeeperForTest()).open();
    const queue = new Queue(client, path);
    await queue.put(1);
    await (await taken(queue)).deadLetter({ reason });
    expect((await new Queue(client, path).failed.list()).map((item) => item.reason)).toEqual([expected]);
  });

  test("of the release() that dead-letters the item", async () => {
    const queue = new Queue(await (await zookeeperForTest()).open(), path, { maxAttempts: 2 });
    await queue.put(1);
    await (await taken(queue)).release({ delayMs: 1, reason: "first" });
    await (await taken(queue)).release({ delayMs: 1, reason: "second" });
    await queue.put(2);
    for (const reason of ["first", undefined]) await (await taken(queue)).release({ reason });
    expect(await queue.failed.list()).toMatchObject([
      { attempts: 2, reason: "second" },
      { attempts: 2, reason: "not acked after 2 of 2 attempts" },
    ]);
  });

  test("of an invalid item, and of an item whose consumer died", async () => {
    const { open } = await zookeeperForTest();
    const [client, dying] = [await open(), await open()];
    const queue = new Queue(client, path, { maxAttempts: 1 });
    await queue.put("abandoned");
    await taken(new Queue(dying, path));
    await dying.close();
    await putLegacy(client, `${path}/items`, "{");
    await queue.put("last");
    await taken(queue);
    expect(await queue.failed.list()).toMatchObject([
      { isValid: false, reason: "the item is invalid: its data is not valid JSON (line 1, column 2)" },
      { value: "abandoned", reason: expect.stringContaining("consumer may have died") },
    ]);
  });
});

test("failed.retry() and failed.delete() delete the reason", async () => {
  const client = await (await zookeeperForTest()).open();
  const queue = new Queue(client, path);
  await queue.putMany([1, 2]);
  for (const reason of ["a", "b"]) await (await taken(queue)).deadLetter({ reason });
  const [first, second] = await queue.failed.list();
  await queue.failed.retry(first?.id ?? "");
  await queue.failed.delete(second?.id ?? "");
  await (await taken(queue)).ack();
  await expectEmpty(client, path);
});

test("deadLetter() drops the reason if only the item fits into a request", async () => {
  const client = await (await zookeeperForTest({ maxRequestBytes: 8_192 })).open({ maxRequestBytes: 8_192 });
  const queue = new Queue<string>(client, path);
  await queue.put("a".repeat(6_500));
  await (await taken(queue)).deadLetter({ reason: "日".repeat(1_000) });
  const failed = await queue.failed.list();
  expect(failed.map(({ value, reason }) => [value?.length, reason])).toEqual([[6_500, undefined]]);
});

test.for([0, 1])(
  "release({ countAttempt: false, delayMs: %i }) keeps the attempt, even the last one",
  async (delayMs) => {
    const queue = new Queue(await (await zookeeperForTest()).open(), path, { maxAttempts: 2 });
    await queue.put(1);
    const attempts: number[] = [];
    for (const countAttempt of [false, true, false, false, true]) {
      const item = await taken(queue);
      attempts.push(item.attempts);
      await item.release({ countAttempt, delayMs });
    }
    expect(attempts).toEqual([1, 1, 2, 2, 2]);
    expect(await queue.failed.list()).toMatchObject([{ attempts: 2 }]);
  },
);

test("release() rejects an invalid reason or countAttempt, and the item is still held", async () => {
  const queue = new Queue(await (await zookeeperForTest()).open(), path);
  await queue.put(1);
  const item = await taken(queue);
  for (const options of [{ reason: 5 }, { countAttempt: "no" }]) {
    expect(await failureOf(item.release(options as never))).toMatchObject({ code: "INVALID_ARGUMENT" });
  }
  await item.ack();
});
