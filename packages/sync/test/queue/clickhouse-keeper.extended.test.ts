import type { Client, Outcome } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import type { EmbeddedServer, KeeperFeatureFlag } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { SeededRandom } from "../../../testing/src/simulation/random.ts";
import { Queue, type QueueItem } from "../../src/index.ts";
import { DirectoryListing } from "../../src/queue/directory-listing.ts";
import { consumedUpTo, expectEmpty } from "./support/taking.ts";

const path = "/jobs";
const numbers = (length: number): number[] => Array.from({ length }, (_, value) => value);
const requestsOf = (server: EmbeddedServer): number =>
  Number(/zk_packets_received\s+(\d+)/.exec(server.fourLetterWord("mntr"))?.[1]);

const flags: readonly KeeperFeatureFlag[] = ["multi_read", "persistent_watches", "create_with_stats"];
const combinations = numbers(2 ** flags.length).map((bits) => [flags.filter((_, bit) => (bits >> bit) & 1)]);

test.each(combinations)("run() on two clients delivers each item once with the flags %j", async (featureFlags) => {
  const { server, open } = await zookeeperForTest({ keeper: { featureFlags } });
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
  const { open } = await zookeeperForTest({ keeper: true });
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
  const { server, open } = await zookeeperForTest({ keeper: true });
  const queue = new Queue<number>(await open(), path);
  await queue.putMany(numbers(1_000));
  const before = requestsOf(server);
  expect(await consumedUpTo(queue, 39)).toEqual(numbers(40));
  expect(requestsOf(server) - before).toBeLessThan(40 * 7);
  expect(server.leaks().watches.length).toBeLessThan(10);
});

test("consume() continues after the queue was deleted, and after a broken connection", async () => {
  const { server, open } = await zookeeperForTest({ keeper: true, checkLeaks: false });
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
  const { open } = await zookeeperForTest({ keeper: true });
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

test("DirectoryListing waits for the interval when an event arrives together with the listing", async () => {
  const { open } = await zookeeperForTest({ keeper: true });
  const client = await open();
  await client.create("/directory");
  const stop = new AbortController();
  let listings = 0;
  const listing = new DirectoryListing(client, "/directory", { listed: () => listings++, intervalMs: () => 600_000 });
  const running = failureOf(listing.run(stop.signal));
  await Promise.all(numbers(5).map((name) => client.create(`/directory/${name}`)));
  await client.sync("/");
  stop.abort();
  await running;
  expect(listings).toBe(1);
});

test.each([1, 2, 3])("run() acks every confirmed put once while connections drop, with seed %i", async (seed) => {
  const random = new SeededRandom(seed);
  const { server, open } = await zookeeperForTest({ keeper: true, checkLeaks: false });
  const clients = [await open(), await open(), await open(), await open()];
  const observer = await open();
  await observer.create("/acked");
  const options = { maxItems: 8, maxAttempts: 100 };
  const stop = new AbortController();
  const confirmed: number[] = [];
  const rejected: number[] = [];
  const handled = new Set<number>();
  const failedOnce = new Set<number>();
  const abandoned = new Set<bigint>();
  const failWriteTo = (pattern: RegExp) => () =>
    void server.failNext({ op: "multi", path: pattern, when: random.pick(["before", "after"] as const) });
  // No consumer loses five sessions, after which run() may reject.
  const faults = [
    ...clients.map((client) => () => server.dropConnections({ sessionId: client.session.id })),
    ...numbers(4).map(() => failWriteTo(/\/capacity$/)),
    ...numbers(3).map(() => failWriteTo(/\/claims\//)),
  ];
  const dropSometimes = (): void => {
    if (random.float() < 0.2) faults.splice(Math.floor(random.between(0, faults.length)), 1)[0]?.();
  };
  // The claims of a lost session stay until it times out.
  const expireLostSessions = (): void => {
    for (const id of abandoned) server.expireSession(id);
    abandoned.clear();
  };
  const track = async (client: Client): Promise<void> => {
    for (;;) {
      const session = await client.whenConnected({ signal: stop.signal });
      await pause(Infinity, session.signal, stop.signal);
      if (session.signal.aborted) abandoned.add(session.id);
    }
  };
  const handle = async (item: QueueItem<number>): Promise<void> => {
    const { value } = item;
    dropSometimes();
    if (value % 7 === 0 && !failedOnce.has(value)) {
      failedOnce.add(value);
      throw new Error("the first attempt fails");
    }
    handled.add(value);
    await item.ack({ with: (writes) => writes.create(`/acked/${value}-`, "", { mode: "persistent-sequential" }) });
  };
  const produce = async (client: Client, index: number): Promise<void> => {
    const queue = new Queue<number>(client, path, options);
    for (const value of numbers(30).map((each) => 2 * each + index)) {
      dropSometimes();
      try {
        await queue.put(value, random.pick([{}, { key: `${value}` }, { delayMs: 5 }, { priority: 1 }]));
        confirmed.push(value);
      } catch (error) {
        if ((error as { readonly outcome?: Outcome }).outcome !== "unknown") rejected.push(value);
      }
    }
  };
  const tracking = Promise.allSettled(clients.map(track));
  const expiring = setInterval(expireLostSessions, 20);
  onTestFinished(() => clearInterval(expiring));
  const runOptions = { concurrency: 3, backoff: { initialMs: 1, maxMs: 1 }, signal: stop.signal };
  const running = Promise.all(
    clients.slice(2).map((client) => new Queue<number>(client, path, options).run(handle, runOptions)),
  );
  await Promise.race([running, Promise.all(clients.slice(0, 2).map(produce))]);
  await Promise.race([running, eventually(async () => (await new Queue(observer, path).size()) === 0)]);
  expect(faults).toEqual([]);
  expect(confirmed.filter((value) => !handled.has(value))).toEqual([]);
  const acked = (await observer.children("/acked")).map((name) => Number.parseInt(name, 10));
  expect(acked.toSorted((a, b) => a - b)).toEqual([...handled].toSorted((a, b) => a - b));
  expect(rejected).toEqual([]);
  await expectEmpty(observer, path);
  await eventually(() => expect(server.leaks().ephemerals).toEqual([]));
  stop.abort();
  await Promise.all([running, tracking]);
});
