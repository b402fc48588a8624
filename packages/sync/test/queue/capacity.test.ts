import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Queue } from "../../src/index.ts";
import { drained, taken } from "./support/taking.ts";

const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/capacity-${++tests}`;
});

describe("a queue with maxItems", () => {
  test("put() blocks while the queue is full", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path, { maxItems: 2 });
    await queue.putMany([1, 2]);
    let isPut = false;
    const waiting = queue.put(3).then(() => {
      isPut = true;
    });
    await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 1);
    const item = await taken(queue);
    expect(isPut).toBe(false);
    expect(await queue.size()).toBe(2);
    await item.ack();
    await waiting;
    expect(await drained(queue, 2)).toEqual([2, 3]);
  });

  test("a blocked put() that times out or is aborted adds no item and leaves the wait queue", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path, { maxItems: 1 });
    await queue.put(1);
    expect(await failureOf(queue.put(2, { timeoutMs: 20 }))).toMatchObject({ code: "TIMEOUT", outcome: "not-applied" });
    const controller = new AbortController();
    const waiting = failureOf(queue.put(3, { signal: controller.signal }));
    await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 1);
    controller.abort();
    expect(await waiting).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
    await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 0);
    expect(await queue.size()).toBe(1);
    expect(await failureOf(queue.putMany([1, 2]))).toMatchObject({ code: "INVALID_ARGUMENT" });
    expect(await drained(queue, 1)).toEqual([1]);
  });

  // The abort arrives in different phases: checking the capacity, joining the wait queue, and waiting.
  test.for([0, 1, 2, 3, 4, 8])(
    "a put() that is aborted after %i event loop iterations does not block other producers",
    async (ticks, { zookeeper }) => {
      await using client = await zookeeper.connect();
      await using other = await zookeeper.connect();
      const queue = new Queue<number>(client, path, { maxItems: 1 });
      await queue.put(1);
      const controller = new AbortController();
      const aborted = failureOf(queue.put(2, { signal: controller.signal }));
      for (let tick = 0; tick < ticks; tick++) await new Promise((resolve) => setImmediate(resolve));
      controller.abort();
      expect(await aborted).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
      const putting = new Queue<number>(other, path, { maxItems: 1 }).put(3);
      expect(await drained(queue, 2)).toEqual([1, 3]);
      await putting;
    },
  );

  test("concurrent producers never exceed maxItems", async ({ zookeeper }) => {
    const clients = await Promise.all([1, 2, 3].map(() => zookeeper.connect()));
    const [first] = clients;
    if (first === undefined) return;
    const queues = clients.map((client) => new Queue<number>(client, path, { maxItems: 3 }));
    const counts: number[] = [];
    const putting = queues.map(async (queue, producer) => {
      for (let value = 0; value < 20; value++) await queue.put(producer * 100 + value);
    });
    const seen: number[] = [];
    for await (const item of new Queue<number>(first, path).consume()) {
      counts.push((await first.exists(`${path}/items`))?.numChildren ?? 0);
      await item.ack();
      if (seen.push(item.value) === 60) break;
    }
    await Promise.all(putting);
    expect(Math.max(...counts)).toBeLessThanOrEqual(3);
    expect(new Set(seen).size).toBe(60);
    await Promise.all(clients.map((client) => client.close()));
  });

  test("the next blocked put() proceeds when the first producer's client closes", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using two = await zookeeper.connect();
    const mine = new Queue<number>(one, path, { maxItems: 1 });
    await mine.put(1);
    const lost = failureOf(mine.put(2, { timeoutMs: 60_000 }));
    await eventually(async () => (await one.exists(`${path}/waiting`))?.numChildren === 1);
    const waiting = new Queue<number>(two, path, { maxItems: 1 }).put(3);
    await eventually(async () => (await one.exists(`${path}/waiting`))?.numChildren === 2);
    await one.close();
    expect(await lost).toMatchObject({ code: "CLOSED", outcome: "not-applied" });
    const theirs = new Queue<number>(two, path);
    expect(await drained(theirs, 1)).toEqual([1]);
    await waiting;
    expect(await drained(theirs, 1)).toEqual([3]);
  });
});

test.for([0, 1])(
  "a first put() with delayMs %i adds no item if it is aborted while the queue is being created",
  async (delayMs, { zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    const controller = new AbortController();
    const create = client.session.create.bind(client.session);
    vi.spyOn(client.session, "create").mockImplementationOnce((...call) => {
      controller.abort();
      return create(...call);
    });
    const failure = await failureOf(queue.put(1, { delayMs, signal: controller.signal }));
    expect(failure).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
    await queue.put(2, { delayMs });
    expect(await queue.size()).toBe(1);
    expect(await drained(queue, 1)).toEqual([2]);
  },
);
