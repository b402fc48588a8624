import { setImmediate } from "node:timers/promises";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { parseItemName } from "../../src/queue/item-name.ts";
import { stopClock } from "./support/stop-clock.ts";

const path = "/jobs";
const items = `${path}/items`;

/** Puts enough items in a row for the producer to read ahead. */
async function busyQueue(client: Client, maxItems?: number): Promise<Queue<number>> {
  const queue = new Queue<number>(client, path, { maxItems });
  for (const value of [1, 2, 3]) await queue.put(value);
  return queue;
}

test.for([
  { callers: 1, maxItems: undefined },
  { callers: 20, maxItems: undefined },
  { callers: 20, maxItems: 1_000 },
])("put() takes one round trip a batch with $callers busy callers and maxItems $maxItems", async (options) => {
  await using server = await EmbeddedServer.start();
  const { hostname: host, port } = new URL(`tcp://${server.connectString}`);
  await using proxy = await FaultProxy.listen({ target: { host, port: Number(port) } });
  await using client = await connect(proxy.connectString);
  stopClock();
  const queue = await busyQueue(client, options.maxItems);
  const before = proxy.stats().roundTrips;
  const putTen = async (): Promise<void> => {
    for (let value = 0; value < 10; value++) await queue.put(value);
  };
  await Promise.all(Array.from({ length: options.callers }, putTen));
  expect(proxy.stats().roundTrips - before).toBeLessThanOrEqual(10);
  expect(await queue.size()).toBe(3 + 10 * options.callers);
});

test("put() reads the directory once for each item when the caller waits between puts", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path);
  const putAndWait = async (value: number): Promise<void> => {
    await queue.put(value);
    for (let turn = 0; turn < 2; turn++) await client.sync(path).then(() => setImmediate());
  };
  await putAndWait(0);
  const exists = vi.spyOn(client.session, "exists");
  for (let value = 1; value <= 5; value++) await putAndWait(value);
  expect(exists.mock.calls.filter(([read]) => read === items)).toHaveLength(5);
});

test("put() names its item after the new directory when the old one was replaced since the previous put", async () => {
  const { open } = await zookeeperForTest();
  const [client, operator] = [await open(), await open()];
  const advance = stopClock();
  const queue = await busyQueue(client);
  // The read ahead arrives in the first turn of the event loop at the latest, and expires in the second.
  for (let turn = 0; turn < 2; turn++) await setImmediate();
  await operator.delete(items, { recursive: true });
  advance(10);
  await operator.create(items);
  const { ctime } = (await operator.get(items)).stat;
  await queue.put(4);
  expect((await operator.children(items)).map((name) => parseItemName(name)?.generation)).toEqual([Number(ctime)]);
});

test("put() reads the directory again when the caller has blocked the event loop since the previous put", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const advance = stopClock();
  const queue = await busyQueue(client);
  const exists = vi.spyOn(client.session, "exists");
  const transaction = vi.spyOn(client.session, "transaction");
  advance(1_000);
  await queue.put(4);
  expect(exists).toHaveBeenCalledBefore(transaction);
});
