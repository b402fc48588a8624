import type { Client } from "@quorate/core";
import { describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { setHardQuota } from "../../../../test/support/servers/hard-quota.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue, type QueueItem } from "../../src/index.ts";
import { stopClock } from "./support/stop-clock.ts";
import { expectEmpty } from "./support/taking.ts";

const path = "/jobs";
const readOnly = [{ perms: 1, id: { scheme: "world", id: "anyone" } }];
const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
const takeMany = <Value>(queue: Queue<Value>, count: number): Promise<QueueItem<Value>[]> =>
  Promise.all(numbers(count).map(() => queue.take()));
const outcomes = (calls: Promise<unknown>[]): Promise<unknown[]> =>
  Promise.all(calls.map((call) => call.then(() => "ok").catch((error: { code?: string }) => error.code)));

/**
 * Runs `loops` loops on each queue until `count` items are acked, and returns their values in the order of delivery.
 */
async function consumeAll(queues: Queue<number>[], loops: number, count: number): Promise<number[]> {
  const stop = new AbortController();
  const values: number[] = [];
  const loop = async (queue: Queue<number>): Promise<void> => {
    for await (const item of queue.consume({ signal: stop.signal })) {
      if (values.push(item.value) === count) stop.abort();
      await item.ack();
    }
  };
  await Promise.all(queues.flatMap((queue) => numbers(loops).map(() => loop(queue))));
  return values;
}

/** Calls `action` right after the client's next transaction is sent. */
function whileCommitting(client: Client, action: () => void): void {
  const begin = client.session.transaction.bind(client.session);
  vi.spyOn(client.session, "transaction").mockImplementationOnce(() => {
    queueMicrotask(action);
    return begin();
  });
}

test("50 consume() loops share their requests, and receive the items in order", async () => {
  const { server, open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path);
  await queue.putMany(numbers(500));
  const requests = (): number => Number(/zk_packets_received\s+(\d+)/.exec(server.fourLetterWord("mntr"))?.[1]);
  // An item that is held for 100 ms costs one more request, for a watch on its claim.
  stopClock();
  const before = requests();
  expect(await consumeAll([queue], 50, 500)).toEqual(numbers(500));
  expect(requests() - before).toBeLessThan(100);
  await expectEmpty(client, path);
});

test("contending clients keep their batches, and each item is delivered once", async () => {
  const { open } = await zookeeperForTest();
  const clients = await Promise.all(numbers(4).map(() => open()));
  const observer = await open();
  await new Queue<number>(observer, path).putMany(numbers(1_000));
  const spies = clients.map((client) => vi.spyOn(client.session, "transaction"));
  const queues = clients.map((client) => new Queue<number>(client, path));
  const values = await consumeAll(queues, 25, 1_000);
  expect(values.toSorted((a, b) => a - b)).toEqual(numbers(1_000));
  expect(spies.flatMap(({ mock }) => mock.calls).length).toBeLessThan(400);
  await expectEmpty(observer, path);
});

test("concurrent take() calls claim only their own items, by priority, with one marker", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path);
  await queue.putMany([3, 4, 5, 6, 7, 8]);
  await queue.putMany([0, 1, 2], { priority: 1 });
  expect((await takeMany(queue, 5)).map(({ value }) => value)).toEqual(numbers(5));
  expect(await queue.stats()).toMatchObject({ claimed: 5, ready: 4 });
  expect((await client.children(path)).filter((name) => name.startsWith("take-"))).toHaveLength(1);
});

describe("the other acks of a batch are applied when", () => {
  test("the writes of one ack fail, are invalid, are too large, or its callback throws or hangs", async () => {
    const { open } = await zookeeperForTest();
    const client = await open({ maxRequestBytes: 16_384 });
    const queue = new Queue<number>(client, path);
    await client.create("/locked", "", { acl: readOnly });
    await queue.putMany(numbers(9));
    const items = await takeMany(queue, 9);
    const ack = (index: number, add?: Parameters<QueueItem<number>["ack"]>[0]): Promise<void> =>
      (items[index] as QueueItem<number>).ack(add);
    // It rejects when the client closes.
    ack(0, { with: () => new Promise(() => {}) }).catch(() => {});
    const missing = ack(2, { with: (effects) => effects.create("/never").set("/missing", "") });
    const acks = [
      ack(1),
      missing,
      ack(3, { with: (effects) => effects.create("no-slash") }),
      ack(4, { with: (effects) => effects.create("/large", new Uint8Array(20_000)) }),
      ack(5, { with: (effects) => effects.set("/locked", "x") }),
      ack(6, { with: () => Promise.reject(Object.assign(new Error("own"), { code: "OWN" })) }),
      ack(7, { with: (effects) => effects.create("/done") }),
      ack(8),
    ];
    expect(await outcomes(acks)).toEqual([
      "ok",
      "NO_NODE",
      "INVALID_ARGUMENT",
      "TOO_LARGE",
      "NO_AUTH",
      "OWN",
      "ok",
      "ok",
    ]);
    expect(await failureOf(missing)).toMatchObject({ path: "/missing", index: 1 });
    expect((await queue.list()).map(({ value, holder }) => holder && value)).toEqual([0, 2, 3, 4, 5, 6]);
    expect((await client.children("/")).toSorted()).toEqual(["done", "jobs", "locked", "zookeeper"]);
  });

  test("an operator has deleted one claim", async () => {
    const { open } = await zookeeperForTest();
    const client = await open();
    const queue = new Queue<number>(client, path);
    await queue.putMany(numbers(3));
    const items = await takeMany(queue, 3);
    await client.delete(`${path}/claims/${items[1]?.id}`);
    expect(await outcomes(items.map((item) => item.ack()))).toEqual(["ok", "LEASE_LOST", "ok"]);
    expect(await queue.list()).toMatchObject([{ value: 1 }]);
  });
});

test("an ack does not fail because of the writes of another ack that is not applied", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path);
  await queue.putMany(numbers(2));
  const items = await takeMany(queue, 2);
  const acks = items.map((item) => item.ack({ with: (effects) => effects.create("/once") }));
  const seen = await acks[1]?.catch(() => client.exists("/once"));
  expect(seen).toBeDefined();
  expect(await outcomes(acks)).toEqual(["ok", "NODE_EXISTS"]);
});

test("an item without write permission fails only its own take()", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path);
  await queue.putMany(numbers(3));
  const [, second] = await queue.list();
  await client.setAcl(`${path}/items/${second?.id}`, readOnly);
  expect(await outcomes(numbers(3).map(() => queue.take()))).toEqual(["ok", "NO_AUTH", "ok"]);
  expect(await queue.stats()).toMatchObject({ claimed: 2 });
});

test.for([
  ["knows", { maxRequestBytes: 8_192 }],
  ["does not know", {}],
] as const)("claims are split into batches that fit when the client %s a small jute.maxbuffer", async ([, options]) => {
  const { open } = await zookeeperForTest({ maxRequestBytes: 8_192 });
  const client = await open(options);
  const queue = new Queue<string>(client, path);
  for (const value of numbers(10)) await queue.put(String(value).padEnd(1_500));
  const items = await takeMany(queue, 10);
  expect(items.map(({ attempts }) => attempts)).toEqual(Array(10).fill(1));
  await Promise.all(items.map((item) => item.ack()));
  await expectEmpty(client, path);
});

test.for(["before", "after"] as const)(
  "batched claims and acks apply exactly once when the connection drops %s they are applied",
  async (when) => {
    const { server, open } = await zookeeperForTest();
    const client = await open();
    const queue = new Queue<number>(client, path);
    await queue.putMany(numbers(10));
    await client.create(`${path}/claims`);
    await client.create("/done");
    const claims = server.failNext({ when, op: "multi" });
    const items = await takeMany(queue, 10);
    expect(items.map(({ value, attempts }) => [value, attempts])).toEqual(numbers(10).map((value) => [value, 1]));
    const acks = server.failNext({ when, op: "multi" });
    const mode = "persistent-sequential";
    await Promise.all(items.map((item) => item.ack({ with: (effects) => effects.create("/done/n-", "", { mode }) })));
    expect([claims.state, acks.state]).toEqual(["dropped", "dropped"]);
    expect(await client.children("/done")).toHaveLength(10);
    await expectEmpty(client, path);
  },
);

test("a batch of claims that is in flight when the client is closed counts no attempts", async () => {
  const { open } = await zookeeperForTest();
  const [client, observer] = [await open(), await open()];
  const queue = new Queue<number>(observer, path);
  await queue.putMany(numbers(5));
  await observer.create(`${path}/claims`);
  whileCommitting(client, () => void client.close());
  await failureOf(takeMany(new Queue(client, path), 5));
  await client.closed;
  await eventually(async () => (await queue.stats()).claimed === 0);
  for (const { id, attempts } of await queue.list()) {
    expect([attempts, (await observer.exists(`${path}/items/${id}`))?.version]).toEqual([0, 1]);
  }
});

test("take() uses a new marker after an operator has deleted the one that other claims still share", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path);
  await queue.putMany(numbers(4));
  const old = await takeMany(queue, 2);
  await client.delete(`${path}/${(await client.children(path)).find((name) => name.startsWith("take-"))}`);
  const fresh = await takeMany(queue, 2);
  expect(await outcomes([...old, ...fresh].map((item) => item.ack()))).toEqual([
    "LEASE_LOST",
    "LEASE_LOST",
    "ok",
    "ok",
  ]);
  expect(await queue.stats()).toMatchObject({ ready: 2, claimed: 0 });
});

test("concurrent loops drain a queue that exceeds a hard quota", async () => {
  const { open } = await zookeeperForTest({ enforceQuota: true });
  const client = await open();
  const queue = new Queue<number>(client, path);
  await queue.putMany(numbers(40));
  await setHardQuota(client, path, { count: 25 });
  expect((await consumeAll([queue], 10, 40)).toSorted((a, b) => a - b)).toEqual(numbers(40));
  await expectEmpty(client, path);
});
