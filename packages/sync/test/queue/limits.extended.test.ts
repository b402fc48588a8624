import { describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { ItemIndex } from "../../src/queue/item-index.ts";
import { putLegacy } from "./support/stored-items.ts";
import { drained, expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";
const maxRequestBytes = 8_192;

describe.for([
  ["knows", { maxRequestBytes }],
  ["does not know", {}],
] as const)("when the client %s a small jute.maxbuffer", ([, options]) => {
  test("the largest item that put() accepts can be claimed, delayed, dead-lettered and retried", async () => {
    const { open } = await zookeeperForTest({ maxRequestBytes });
    const queue = new Queue<Uint8Array>(await open(options), path, { codec: "bytes" });
    let size = maxRequestBytes - 800;
    expect(await failureOf(queue.put(new Uint8Array(size)))).toMatchObject({ code: "TOO_LARGE" });
    const isPut = (): Promise<boolean> =>
      queue.put(new Uint8Array(size)).then(
        () => true,
        () => false,
      );
    while (!(await isPut())) size -= 150;
    await (await taken(queue)).release({ delayMs: 1 });
    await (await taken(queue)).deadLetter();
    expect(await queue.failed.list()).toMatchObject([{ attempts: 2, value: { length: size } }]);
    expect(await queue.failed.retryAll()).toBe(1);
  });

  test("concurrent puts are split into batches that fit, in order", async () => {
    const { open } = await zookeeperForTest({ maxRequestBytes });
    const queue = new Queue<string>(await open(options), path);
    const values = Array.from({ length: 200 }, (_, index) => String(index).padEnd(300));
    await Promise.all(values.map((value) => queue.put(value)));
    expect((await queue.list({ limit: 999 })).map(({ value }) => value)).toEqual(values);
  });

  test("a stored item that is too large to write again is delivered, and does not block later items", async () => {
    const { open } = await zookeeperForTest({ maxRequestBytes });
    const client = await open(options);
    const queue = new Queue<string>(client, path, { codec: "text" });
    for (const data of ["a".repeat(maxRequestBytes - 80), "b".repeat(maxRequestBytes - 80), "small"]) {
      await putLegacy(client, `${path}/items`, data);
    }
    await (await taken(queue)).release();
    expect((await drained(queue, 2)).map((value) => value.slice(0, 5))).toEqual(["bbbbb", "small"]);
    expect((await drained(new Queue<string>(client, path, { codec: "text" }), 1))[0]?.[0]).toBe("a");
    await expectEmpty(client, path);
  });
});

test("an item beyond the nesting limit is rejected by put(), and dead-lettered by a consumer", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const deep = `${"[".repeat(5_000)}${"]".repeat(5_000)}`;
  const queue = new Queue(client, path);
  expect(await failureOf(queue.put(JSON.parse(deep)))).toMatchObject({ code: "ITEM_INVALID" });
  await new Queue(client, path, { codec: "text" }).put(deep);
  await queue.put(1);
  expect(await drained(queue, 1)).toEqual([1]);
  expect(await queue.failed.list()).toMatchObject([{ isValid: false }]);
});

test("list() rejects and suggests a lower limit when the decoded values are too large in total", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const wide = `[${"[],".repeat(300_000)}0]`;
  for (let item = 0; item < 4; item++) await new Queue(client, path, { codec: "text" }).put(wide);
  const queue = new Queue(client, path);
  expect(await failureOf(queue.list())).toMatchObject({
    code: "TOO_LARGE",
    message: expect.stringContaining("at most 3"),
  });
  expect(await queue.list({ limit: 3 })).toHaveLength(3);
});

test("list() without a limit rejects when the bytes of all batches are too large in total", async () => {
  const queue = new Queue<Uint8Array>(await (await zookeeperForTest()).open(), path, { codec: "bytes" });
  for (let item = 0; item < 130; item++) await queue.put(new Uint8Array(512 * 1024));
  await expect(queue.list().then(({ length }) => length)).rejects.toMatchObject({
    code: "TOO_LARGE",
    message: expect.stringContaining("at most 128"),
  });
  expect((await queue.list({ limit: 130 })).length).toBe(130);
});

test("a new item wakes only one of many waiting take() calls", async () => {
  const { server, open } = await zookeeperForTest();
  const queue = new Queue<number>(await open(), path);
  const takers = Array.from({ length: 200 }, () => queue.take());
  await eventually(() => server.leaks().watches.length === 2);
  const searches = vi.spyOn(ItemIndex.prototype, "first");
  for (const [value, taker] of takers.entries()) {
    await queue.put(value);
    await (await taker).ack();
  }
  const { length } = searches.mock.calls;
  searches.mockRestore();
  expect(length).toBeLessThan(10 * takers.length);
});

test("a small put() proceeds when a larger one ahead of it is aborted", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  const queue = new Queue<number>(client, path, { maxItems: 3 });
  await queue.putMany([1, 2]);
  const stop = new AbortController();
  const large = failureOf(queue.putMany([3, 4], { signal: stop.signal }));
  const small = queue.put(5);
  await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 1);
  stop.abort();
  await small;
  expect(await large).toMatchObject({ outcome: "not-applied" });
  expect(await drained(queue, 3)).toEqual([1, 2, 5]);
});

test("aborting many waiting puts rejects them all and leaves the queue usable", async () => {
  const { open } = await zookeeperForTest();
  const queue = new Queue<number>(await open(), path, { maxItems: 1 });
  await queue.put(0);
  const stop = new AbortController();
  const puts = Array.from({ length: 1_000 }, (_, value) => queue.put(value, { signal: stop.signal }));
  await queue.size();
  stop.abort();
  expect((await Promise.allSettled(puts)).every(({ status }) => status === "rejected")).toBe(true);
  const putting = queue.put(-1);
  expect(await drained(queue, 2)).toEqual([0, -1]);
  await putting;
});
