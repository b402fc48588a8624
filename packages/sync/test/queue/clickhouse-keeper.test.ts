import type { EmbeddedServer, KeeperFeatureFlag } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { ownServer } from "../../../../test/support/own-server.ts";
import { Queue } from "../../src/index.ts";
import { consumedUpTo, expectEmpty } from "./support/taking.ts";

const path = "/jobs";
const numbers = (length: number): number[] => Array.from({ length }, (_, value) => value);
const requestsOf = (server: EmbeddedServer): number =>
  Number(/zk_packets_received\s+(\d+)/.exec(server.fourLetterWord("mntr"))?.[1]);

const flags: readonly KeeperFeatureFlag[] = ["multi_read", "persistent_watches", "create_with_stats"];
const combinations = numbers(2 ** flags.length).map((bits) => [flags.filter((_, bit) => (bits >> bit) & 1)]);

test.each(combinations)("run() on two clients delivers each item once with the flags %j", async (featureFlags) => {
  const { server, open } = await ownServer({ keeper: { featureFlags } });
  const producer = await open();
  const queue = new Queue<number>(producer, path);
  const stop = new AbortController();
  const done: number[] = [];
  const running = [await open(), await open()].map((client) =>
    new Queue<number>(client, path).run(({ value }) => void done.push(value), { concurrency: 3, signal: stop.signal }),
  );
  for (const value of numbers(20)) await queue.put(value);
  await eventually(async () => (await queue.size()) === 0);
  stop.abort();
  await Promise.all(running);
  expect(done.toSorted((a, b) => a - b)).toEqual(numbers(20));
  await expectEmpty(producer, path);
  expect(server.stats.dropped["malformed-request"] ?? 0).toBe(0);
});

test("consume() yields the loop's own put and released item before later items", async () => {
  const { open } = await ownServer({ keeper: true });
  const queue = new Queue<string>(await open(), path);
  await queue.putMany(["a", "b", "c"]);
  const seen: string[] = [];
  for await (const item of queue.consume()) {
    seen.push(item.value);
    await (seen.length === 1 ? item.release() : item.ack());
    if (seen.length === 2) await queue.put("urgent", { priority: 1 });
    if (seen.length === 5) break;
  }
  expect(seen).toEqual(["a", "a", "urgent", "b", "c"]);
});

test("consume() drains a long queue in order, with a few requests for each item", async () => {
  const { server, open } = await ownServer({ keeper: true });
  const queue = new Queue<number>(await open(), path);
  await queue.putMany(numbers(1_000));
  const before = requestsOf(server);
  expect(await consumedUpTo(queue, 39)).toEqual(numbers(40));
  expect(requestsOf(server) - before).toBeLessThan(40 * 7);
  expect(server.leaks().watches.length).toBeLessThan(10);
});

test("consume() continues after the queue was deleted, and after a broken connection", async () => {
  const { server, open } = await ownServer({ keeper: true });
  const [client, operator] = [await open(), await open()];
  const queue = new Queue<number>(operator, path);
  const consuming = consumedUpTo(new Queue<number>(client, path), 3);
  const putAndWait = async (value: number): Promise<void> => {
    await queue.put(value);
    await eventually(async () => (await queue.size()) === 0);
  };
  await putAndWait(1);
  await operator.delete(`${path}/items`);
  await putAndWait(2);
  await client.sync(path);
  const sessions = [client.session, operator.session];
  server.dropConnections();
  await eventually(() => sessions.every(({ signal }) => signal.aborted));
  await queue.put(3);
  expect(await consuming).toEqual([1, 2, 3]);
});

test("take() rejects on a timeout, without read permission, and when the client closes", async () => {
  const { open } = await ownServer({ keeper: true });
  const client = await open();
  expect(await failureOf(new Queue(client, path).take({ timeoutMs: 1 }))).toMatchObject({ code: "TIMEOUT" });
  await client.create("/locked/items", null, { parents: true });
  await client.setAcl("/locked/items", [{ perms: 2, id: { scheme: "world", id: "anyone" } }]);
  expect(await failureOf(new Queue(client, "/locked").take())).toMatchObject({ code: "NO_AUTH" });
  const waiting = failureOf(new Queue(client, path).take());
  await client.sync("/");
  await client.close();
  expect(await waiting).toMatchObject({ code: "CLOSED" });
});
