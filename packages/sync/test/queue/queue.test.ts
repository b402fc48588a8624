import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, test as plainTest } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Queue } from "../../src/index.ts";
import { consumedUpTo, drained, expectEmpty, taken } from "./support/taking.ts";

/** A leaked watch fails the test. */
const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/jobs-${++tests}`;
});

describe("putting items", () => {
  test("consume() yields the values in put() order, and ack() removes them", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<{ job: number }>(client, path);
    for (const job of [1, 2, 3]) await queue.put({ job });
    expect(await queue.size()).toBe(3);
    const seen: number[] = [];
    for await (const item of queue.consume()) {
      expect(item).toMatchObject({ priority: 0, attempts: 1 });
      expect((await client.get(`${path}/items/${item.id}`)).stat.version).toBe(1);
      expect((await client.get(`${path}/claims/${item.id}`)).stat.ephemeralOwner).toBe(client.session.id);
      await item.ack();
      expect(seen.push(item.value.job)).toBeLessThan(4);
      if (item.value.job === 3) break;
    }
    expect(seen).toEqual([1, 2, 3]);
    await expectEmpty(client, path);
  });

  test("take() returns higher priorities first, and equal priorities in FIFO order", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path, { codec: "text" });
    await queue.put("last", { priority: -3 });
    await queue.put("a");
    await queue.put("first", { priority: 9_999 });
    await queue.put("b");
    expect(await drained(queue, 4)).toEqual(["first", "a", "b", "last"]);
  });

  test("putMany() adds its values consecutively in one transaction", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await Promise.all([queue.putMany([1, 2, 3]), queue.putMany([])]);
    const stats = await Promise.all(
      (await client.children(`${path}/items`)).map((name) => client.exists(`${path}/items/${name}`)),
    );
    expect(new Set(stats.map((stat) => stat?.czxid)).size).toBe(1);
    expect(await drained(queue, 3)).toEqual([1, 2, 3]);
  });

  test("putMany() adds nothing if one value is too large", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<Uint8Array>(client, path, { codec: "bytes" });
    const failure = await failureOf(queue.putMany([new Uint8Array(1), new Uint8Array(4_000_000)]));
    expect(failure.code).toBe("TOO_LARGE");
    expect(await queue.size()).toBe(0);
    await queue.put(new Uint8Array([7]));
    expect(await drained(queue, 1)).toEqual([new Uint8Array([7])]);
  });

  test("putMany() validates all values before it writes, and keeps an invalid value out of the error message", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue(client, path, { schema: z.object({ job: z.number() }) });
    const failure = await failureOf(queue.putMany([{ job: 1 }, { job: "secret" } as never]));
    expect(failure).toMatchObject({ code: "ITEM_INVALID", reason: "schema", issues: [{ path: ["job"] }] });
    expect(failure.message).not.toContain("secret");
    expect(await client.exists(path)).toBeUndefined();
    await queue.put({ job: 2 });
    expect(await drained(queue, 1)).toEqual([{ job: 2 }]);
  });

  test("a delayed item is not delivered before its delay has passed on the server clock", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path, { codec: "text" });
    const { stat } = await client.create("/now");
    await queue.put("later", { delayMs: 1_500, priority: 9 });
    await queue.put("now");
    expect(await drained(queue, 1)).toEqual(["now"]);
    const item = await taken(queue);
    const { stat: claimed } = await client.get(`${path}/claims/${item.id}`);
    expect(Number(claimed.ctime - stat.mtime)).toBeGreaterThanOrEqual(1_500);
    await item.ack();
    await client.delete("/now");
  });
});

describe("waiting for items", () => {
  test("waiting consumers receive each new item exactly once", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using two = await zookeeper.connect();
    const stop = new AbortController();
    const seen: number[] = [];
    const consume = async (queue: Queue<number>): Promise<void> => {
      for await (const item of queue.consume({ signal: stop.signal })) {
        seen.push(item.value);
        await item.ack();
      }
    };
    const queue = new Queue<number>(one, path);
    const loops = [queue, queue, new Queue<number>(two, path)].map(consume);
    const values = Array.from({ length: 60 }, (_, value) => value);
    for (const value of values) void queue.put(value);
    await eventually(() => seen.length >= values.length);
    stop.abort();
    await Promise.all(loops);
    expect(seen.sort((a, b) => a - b)).toEqual(values);
    await expectEmpty(one, path);
  });

  test("take() rejects on a timeout or an abort and removes its watches", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue(client, path);
    expect(await failureOf(queue.take({ timeoutMs: 10 }))).toMatchObject({ code: "TIMEOUT", op: "take", path });
    const controller = new AbortController();
    const waiting = failureOf(queue.take({ signal: controller.signal }));
    await eventually(() => zookeeper.server?.leaks().watches.length === 2);
    controller.abort();
    expect(await waiting).toMatchObject({ code: "ABORTED" });
    await eventually(() => zookeeper.server?.leaks().watches.length === 0);
    await queue.put(1);
    expect(await drained(queue, 1)).toEqual([1]);
  });

  test("consume() rejects if no item arrives within timeoutMs, and removes its watches", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue(client, path);
    expect(await failureOf(queue.consume({ timeoutMs: 10 }).next())).toMatchObject({
      code: "TIMEOUT",
      op: "consume",
      path,
    });
    await eventually(() => zookeeper.server?.leaks().watches.length === 0);
    await queue.put(1);
    for await (const item of queue.consume({ timeoutMs: 30_000 })) {
      expect(item.value).toBe(1);
      await item.ack();
      break;
    }
  });

  test("consume() ends on an abort, on return() and when the client closes", async ({ zookeeper }) => {
    const client = await zookeeper.connect();
    const queue = new Queue(client, path);
    const controller = new AbortController();
    const [aborted, returned, closed] = [queue.consume(controller), queue.consume(), queue.consume()] as const;
    const endings = [aborted, returned, closed].map((items) => items.next());
    await eventually(() => zookeeper.server?.leaks().watches.length === 2);
    controller.abort();
    expect(await endings[0]).toEqual({ done: true, value: undefined });
    await returned.return?.();
    expect(await endings[1]).toEqual({ done: true, value: undefined });
    await client.close();
    expect(await endings[2]).toEqual({ done: true, value: undefined });
  });

  test("consume() releases an unacked item when the loop continues or exits", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path, { codec: "text" });
    await queue.put("a");
    const attempts: number[] = [];
    for await (const item of queue.consume()) {
      attempts.push(item.attempts);
      if (item.attempts === 2) break;
    }
    expect(attempts).toEqual([1, 2]);
    await eventually(async () => (await queue.stats()).claimed === 0);
    expect(await consumedUpTo(queue, "a")).toEqual(["a"]);
  });

  test("consume() redelivers a released item before later items", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<string>(client, path);
    await queue.putMany(["a", "b"]);
    const seen: string[] = [];
    for await (const item of queue.consume()) {
      seen.push(item.value);
      if (item.attempts === 2) await item.ack();
      if (seen.length === 4) break;
    }
    expect(seen).toEqual(["a", "a", "b", "b"]);
  });

  test("take() rejects on a permanent error", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(path);
    await client.create(`${path}/items`, "", { acl: [{ perms: 4, id: { scheme: "world", id: "anyone" } }] });
    await client.create(`${path}/claims`);
    expect(await failureOf(new Queue(client, path).take())).toMatchObject({ code: "NO_AUTH" });
  });
});

describe("arguments", () => {
  const anyClient = { driverName: "any", capabilities: new Set(["transactions"]) } as never;

  plainTest.each([
    ["a relative path", "jobs", {}],
    ["a maxItems of 0", "/jobs", { maxItems: 0 }],
    ["a fractional maxItems", "/jobs", { maxItems: 1.5 }],
    ["a maxAttempts of 0", "/jobs", { maxAttempts: 0 }],
    ["an unknown onSuspended policy", "/jobs", { onSuspended: "wait" }],
    ["an invalid schema", "/jobs", { schema: {} }],
    ["an unknown codec", "/jobs", { codec: "xml" }],
  ])("new Queue() rejects %s", (_what, at, options) => {
    expect(() => new Queue(anyClient, at, options as never)).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT" }),
    );
  });

  test.for([
    [{ priority: 10_000 }],
    [{ priority: 0.5 }],
    [{ delayMs: -1 }],
    [{ delayMs: Number.POSITIVE_INFINITY }],
    [{ timeoutMs: -1 }],
  ])("put() rejects the options %o", async ([options], { zookeeper }) => {
    await using client = await zookeeper.connect();
    expect(await failureOf(new Queue(client, path).put(1, options))).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  plainTest("new Queue() rejects a driver without transactions", () => {
    const client = { driverName: "native", capabilities: new Set() } as never;
    expect(() => new Queue(client, "/jobs")).toThrow(expect.objectContaining({ code: "UNSUPPORTED" }));
  });
});
