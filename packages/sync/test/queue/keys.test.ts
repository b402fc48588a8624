import type { Client } from "@quorate/core";
import { describe, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { drained, expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";
const key = "tenant/17";
const [added, duplicate] = [{ added: true }, { added: false }];

/** Deletes the children of a directory, as an operator would. */
async function deleteIn(client: Client, directory: string, pattern = /^/): Promise<void> {
  for (const name of await client.children(`${path}/${directory}`)) {
    if (pattern.test(name)) await client.delete(`${path}/${directory}/${name}`);
  }
}

describe("put() with a key", () => {
  test("adds nothing while the item is waiting, claimed, released or delayed, and adds again after the ack", async () => {
    const client = await (await zookeeperForTest()).open();
    const queue = new Queue<number>(client, path);
    expect(await queue.put(1, { key })).toEqual(added);
    for (const delayMs of [0, 1]) {
      expect(await queue.put(2, { key })).toEqual(duplicate);
      const item = await taken(queue);
      expect(await new Queue(client, path).put(2, { key })).toEqual(duplicate);
      await item.release({ delayMs });
    }
    expect(await queue.put(2, { key })).toEqual(duplicate);
    expect(await queue.list()).toMatchObject([{ key, value: 1 }]);
    const item = await taken(queue);
    expect(item.key).toBe(key);
    await item.ack();
    await expectEmpty(client, path);
    expect(await queue.put(3, { key })).toEqual(added);
  });

  test("distinguishes any strings, and rejects other values, a longer key, and a key of putMany()", async () => {
    const queue = new Queue<number>(await (await zookeeperForTest()).open(), path);
    const keys = ["", ".", "..", "/", "a/b", "a%2Fb", "\u0000", "\ud800", "\ud801", "é", "e\u0301", "日".repeat(4_096)];
    for (const result of [added, duplicate]) {
      expect(await Promise.all(keys.map((one) => queue.put(1, { key: one })))).toEqual(keys.map(() => result));
    }
    expect((await queue.list()).map((item) => item.key)).toEqual(keys);
    expect((await taken(queue)).key).toBe("");
    for (const options of [{ key: 5 }, { key: "a".repeat(4_097) }]) {
      expect(await failureOf(queue.put(1, options as never))).toMatchObject({ code: "INVALID_ARGUMENT" });
    }
    expect(await failureOf(queue.putMany([1], { key }))).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("adds each key once from concurrent producers, and a duplicate does not fail its batch", async () => {
    const { open } = await zookeeperForTest();
    const queues = [new Queue<number>(await open(), path), new Queue<number>(await open(), path)];
    const puts = queues.flatMap((queue) =>
      Array.from({ length: 300 }, (_, index) => queue.put(1, { key: `${index % 100}` })),
    );
    const [results] = await Promise.all([Promise.all(puts), ...queues.map((queue) => queue.put(2))]);
    expect([results.filter((result) => result.added).length, await queues[0]?.size()]).toEqual([100, 102]);
  });

  test("does not block on a full queue if it is a duplicate, even after a blocked put", async () => {
    const { open } = await zookeeperForTest();
    const client = await open();
    const options = { maxItems: 1 };
    const [queue, other] = [new Queue<number>(client, path, options), new Queue<number>(await open(), path, options)];
    await queue.put(1, { key });
    expect(await queue.put(2, { key })).toEqual(duplicate);
    const blocked = [queue, queue, other].map((one) => one.put(3, { key: "next" }));
    await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 2);
    expect(await queue.put(2, { key })).toEqual(duplicate);
    await (await taken(queue)).ack();
    expect((await Promise.all(blocked)).filter((result) => result.added)).toHaveLength(1);
    expect(await drained(queue, 1)).toEqual([3]);
  });

  test.for(["before", "after"] as const)(
    "reports the item as added if the connection drops %s the transaction",
    async (when) => {
      const { open, server } = await zookeeperForTest();
      const queue = new Queue<number>(await open(), path);
      await queue.put(0, { key: "first" });
      const lost = server.failNext({ when, op: "multi" });
      expect([await queue.put(1, { key }), lost.state, await queue.size()]).toEqual([added, "dropped", 2]);
    },
  );

  test("adds the item if another client deleted the key's item", async () => {
    const client = await (await zookeeperForTest()).open();
    const queue = new Queue<number>(client, path);
    await queue.put(1, { key });
    await deleteIn(client, "items");
    const results = await Promise.all([queue, new Queue<number>(client, path)].map((one) => one.put(2, { key })));
    expect(results.filter((result) => result.added)).toHaveLength(1);
    expect(await drained(queue, 1)).toEqual([2]);
    await expectEmpty(client, path);
  });

  test("removes the other keys whose items another client deleted", async () => {
    const client = await (await zookeeperForTest()).open();
    await Promise.all(["a", "b", "c"].map((one) => new Queue(client, path).put(1, { key: one })));
    await deleteIn(client, "items");
    const queue = new Queue<number>(client, path);
    await queue.put(2, { key });
    await eventually(async () => (await client.children(`${path}/keys`)).length === 2);
    expect(await queue.put(3, { key })).toEqual(duplicate);
  });
});

test("ack() succeeds after an operator deleted the key, and does not free the key of a later item", async () => {
  const client = await (await zookeeperForTest()).open();
  const queue = new Queue<number>(client, path);
  await queue.put(1, { key });
  const item = await taken(queue);
  await deleteIn(client, "keys");
  await queue.put(2, { key });
  await item.ack();
  expect(await queue.put(3, { key })).toEqual(duplicate);
  const later = await taken(queue);
  await deleteIn(client, "keys", /^key-/);
  await later.deadLetter();
  await queue.failed.deleteAll();
  await expectEmpty(client, path);
});

test("ack() keeps the key if one of its writes fails, and reports that write's index", async () => {
  const queue = new Queue<number>(await (await zookeeperForTest()).open(), path);
  await queue.put(1, { key });
  const acking = (await taken(queue)).ack({ with: (effects) => effects.delete("/missing") });
  expect(await failureOf(acking)).toMatchObject({ code: "NO_NODE", index: 0 });
  expect(await queue.put(2, { key })).toEqual(duplicate);
});

test("a dead letter frees its key, and stays a dead letter if it is retried while the key is taken", async () => {
  const client = await (await zookeeperForTest()).open();
  const queue = new Queue<number>(client, path);
  await queue.put(1, { key });
  await (await taken(queue)).deadLetter({ reason: "broken" });
  expect(await queue.put(2, { key })).toEqual(added);
  const [failed] = await queue.failed.list();
  expect(failed).toMatchObject({ key, reason: "broken" });
  expect(await failureOf(queue.failed.retry(failed?.id ?? ""))).toMatchObject({ code: "NODE_EXISTS" });
  expect(await queue.failed.retryAll()).toBe(0);
  expect(await drained(queue, 1)).toEqual([2]);
  await queue.failed.retry(failed?.id ?? "");
  expect(await queue.put(3, { key })).toEqual(duplicate);
  expect(await drained(queue, 1)).toEqual([1]);
  await expectEmpty(client, path);
});
