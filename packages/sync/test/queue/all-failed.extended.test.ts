import type { Client } from "@quorate/core";
import { describe, expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { putLegacy } from "./support/stored-items.ts";
import { expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";
const values = Array.from({ length: 70 }, (_, index) => index);

/** Dead-letters `values`: the first in a legacy format, and every second one with a reason. */
async function withDeadLetters(client: Client): Promise<Queue<number>> {
  const queue = new Queue<number>(client, path);
  await putLegacy(client, `${path}/failed`, "0");
  await queue.putMany(values.slice(1));
  for await (const item of queue.consume()) {
    await item.deadLetter({ reason: item.value % 2 === 0 ? "broken" : undefined });
    if (item.value === values.at(-1)) break;
  }
  return queue;
}

describe.for([
  ["retryAll", values],
  ["deleteAll", []],
] as const)("failed.%s()", ([method, queued]) => {
  test.for(["before", "after"] as const)(
    "counts each item once if the connection drops %s a transaction",
    async (when) => {
      const { open, server } = await zookeeperForTest();
      const client = await open();
      const queue = await withDeadLetters(client);
      const handling = queue.failed[method]();
      const lost = server.failNext({ when, op: "multi", skip: 1 });
      expect([await handling, lost.state]).toEqual([values.length, "dropped"]);
      expect((await queue.list()).map(({ value }) => value)).toEqual(queued);
      expect([await queue.failed.list(), (await client.exists(`${path}/details`))?.numChildren ?? 0]).toEqual([[], 0]);
    },
  );

  test("changes nothing after it has rejected because of one item", async () => {
    const { open, server } = await zookeeperForTest();
    const client = await open();
    const queue = await withDeadLetters(client);
    const names = await client.children(`${path}/failed`);
    names.sort((a, b) => a.slice(-10).localeCompare(b.slice(-10)));
    const item = (index: number): string => `${path}/failed/${names[index]}`;
    // An item with a child cannot be deleted.
    await client.create(`${item(2)}/child`);
    if (method === "retryAll") {
      // Large items take several transactions.
      for (const index of [3, 4]) await client.set(item(index), "x".repeat(600_000));
    } else {
      // If an item is gone, the others are deleted one by one. Each missing record then takes another request.
      await client.delete(`${path}/details`, { recursive: true });
      vi.spyOn(client, "transaction").mockImplementationOnce(() => {
        void client.delete(item(1));
        return client.transaction();
      });
    }
    await expect(queue.failed[method]()).rejects.toMatchObject({ code: "NOT_EMPTY" });
    // A timer deletes the ephemeral markers of earlier calls, which also changes the stats of their parents.
    const stored = (): string[] =>
      server
        .snapshot()
        .znodes.filter(({ lifetime }) => lifetime.kind !== "ephemeral")
        .map((znode) => `${znode.path} ${znode.mzxid}`);
    const before = stored();
    for (let trips = 0; trips < 10; trips++) await client.exists(path);
    expect(stored()).toEqual(before);
  });

  test("reports an unknown outcome if the client closes after the first batch", async () => {
    const client = await (await zookeeperForTest()).open();
    const queue = await withDeadLetters(client);
    const [step, callsPerBatch] = method === "retryAll" ? (["get", 64] as const) : (["transaction", 1] as const);
    const original = client[step].bind(client) as (...args: unknown[]) => never;
    let calls = 0;
    vi.spyOn(client, step).mockImplementation((...args: unknown[]) => {
      if (calls++ === callsPerBatch) void client.close();
      return original(...args);
    });
    await expect(queue.failed[method]()).rejects.toMatchObject({ code: "CLOSED", outcome: "unknown" });
  });

  test("handles each item once among concurrent operators", async () => {
    const { open } = await zookeeperForTest();
    const queue = await withDeadLetters(await open());
    const counts = await Promise.all(
      [queue, queue, new Queue(await open(), path)].map(({ failed }) => failed[method]()),
    );
    expect([counts.reduce((sum, count) => sum + count), await queue.size()]).toEqual([values.length, queued.length]);
  });

  test("resolves with 0 and creates nothing if the queue does not exist", async () => {
    const client = await (await zookeeperForTest()).open();
    expect([await new Queue(client, path).failed[method](), await client.exists(path)]).toEqual([0, undefined]);
  });

  test("removes the reasons of dead letters that another client deleted", async () => {
    const client = await (await zookeeperForTest()).open();
    const queue = await withDeadLetters(client);
    await client.delete(`${path}/failed`, { recursive: true });
    expect(await queue.failed[method]()).toBe(0);
    await expectEmpty(client, path);
  });
});

test("failed.retryAll() ends although its items fail again meanwhile", async () => {
  const queue = await withDeadLetters(await (await zookeeperForTest()).open());
  const stop = new AbortController();
  const failing = (async () => {
    for await (const item of queue.consume({ signal: stop.signal })) await item.deadLetter();
  })();
  expect(await queue.failed.retryAll()).toBe(values.length);
  stop.abort();
  await failing;
});

test("failed.retryAll() does not wait for a put that is blocked by maxItems", async () => {
  const queue = new Queue<number>(await (await zookeeperForTest()).open(), path, { maxItems: 1 });
  await queue.put(1);
  await (await taken(queue)).deadLetter();
  await queue.put(2);
  const blocked = queue.put(3);
  expect(await queue.failed.retryAll()).toBe(1);
  for (let count = 0; count < 2; count++) await (await taken(queue)).ack();
  await blocked;
});
