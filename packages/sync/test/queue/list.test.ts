import { hostname } from "node:os";
import { zookeeperTest } from "@quorate/testing/vitest";
import { expect, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Queue } from "../../src/index.ts";
import { taken } from "./support/taking.ts";

/** A leaked watch fails the test. */
const test = zookeeperTest({ listen: false });

test("list() returns claimed items with their holders first, then the others in delivery order", async ({
  zookeeper,
}) => {
  await using client = await zookeeper.connect();
  await using worker = await zookeeper.connect();
  const queue = new Queue<string>(client, "/jobs");
  expect(await queue.list()).toEqual([]);
  await queue.put("taken");
  const item = await taken(new Queue<string>(worker, "/jobs", { id: "worker 1" }));
  await queue.put("later", { delayMs: 600_000, priority: 5 });
  await queue.put("next");
  await queue.put("urgent", { priority: 1 });

  const listed = await queue.list();
  expect(listed.map(({ value }) => value)).toEqual(["taken", "urgent", "next", "later"]);
  expect(listed[0]).toMatchObject({
    id: item.id,
    attempts: 1,
    holder: { id: "worker 1", sessionId: worker.session.id, since: expect.any(Number) },
  });
  expect(listed[1]).toMatchObject({ attempts: 0, priority: 1, isValid: true, holder: undefined, dueMs: undefined });
  expect(listed[3]?.dueMs).toBeGreaterThan(listed[0]?.holder?.since ?? 0);
  expect(await queue.list({ limit: 1 })).toHaveLength(1);
  expect(await queue.stats()).toMatchObject({ claimed: 1 });
  await item.release();
  expect((await queue.list())[0]).toMatchObject({ value: "urgent", holder: undefined });
});

test("a holder's id defaults to pid@hostname, and is undefined for a claim of an earlier release", async ({
  zookeeper,
}) => {
  await using client = await zookeeper.connect();
  const queue = new Queue<string>(client, "/names");
  await queue.put("a");
  await using item = await taken(queue);
  expect((await queue.list())[0]?.holder?.id).toBe(`${process.pid}@${hostname()}`);
  await client.set(`/names/claims/${item.id}`, "0d9b7c9e-0f2f-4a35-9d3f-0a4d4a3b8f11/1");
  expect((await queue.list())[0]?.holder).toMatchObject({ id: undefined, sessionId: client.session.id });
});

test("list() rejects a limit of 0, and the constructor rejects an empty id", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const invalid = { code: "INVALID_ARGUMENT" };
  expect(await failureOf(new Queue(client, "/q").list({ limit: 0 }))).toMatchObject(invalid);
  expect(() => new Queue(client, "/q", { id: "" })).toThrow('id must be a non-empty string, got ""');
});

test("list() and failed.list() return all items without a limit, and read 100 at a time", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const queue = new Queue<number>(client, "/many");
  const values = Array.from({ length: 250 }, (_, index) => index);
  await queue.putMany(values);
  const get = client.get.bind(client);
  let [inFlight, mostInFlight] = [0, 0];
  vi.spyOn(client, "get").mockImplementation((path, options) => {
    mostInFlight = Math.max(mostInFlight, ++inFlight);
    return get(path, options).finally(() => inFlight--);
  });
  expect((await queue.list()).map(({ value }) => value)).toEqual(values);
  expect(mostInFlight).toBe(100);
  expect(await queue.list({ limit: 120 })).toHaveLength(120);

  for await (const item of queue.consume()) {
    await item.deadLetter({ reason: `job ${item.value}` });
    if (item.value === values.at(-1)) break;
  }
  expect(await queue.failed.list()).toMatchObject(values.map((value) => ({ value, reason: `job ${value}` })));
  expect(await queue.failed.list({ limit: 120 })).toHaveLength(120);
});

test("stats() counts an item as ready when its delay has ended", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const queue = new Queue<string>(client, "/due");
  await queue.put("due", { delayMs: 1 });
  await queue.put("later", { delayMs: 600_000 });
  await eventually(async () => (await queue.progress()).waiting === 1);
  expect(await queue.stats()).toEqual({ ready: 1, delayed: 1, claimed: 0, failed: 0 });
});
