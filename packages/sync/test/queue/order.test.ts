import { setImmediate } from "node:timers/promises";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { QueueClock } from "../../src/queue/clock.ts";
import { drained } from "./support/taking.ts";

const path = "/jobs";

/** Takes as many turns of the event loop as the value says, rejects 13, and never finishes for 0. */
const schema: StandardSchemaV1<number> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: async (value) => {
      if (value === 0) await new Promise(() => {});
      for (let turn = 0; turn < Number(value); turn++) await setImmediate();
      return value === 13 ? { issues: [{ message: "is 13" }] } : { value: Number(value) };
    },
  },
};

const valuesOf = async (queue: Queue<number>): Promise<unknown[]> => (await queue.list()).map(({ value }) => value);

test.for([{}, { schema }, { schema, maxItems: 6 }])("puts enter in the order of their calls: %#", async (options) => {
  const queue = new Queue<number>(await (await zookeeperForTest()).open(), path, options);
  const [, first, , second] = await Promise.all([
    queue.putMany([9, 8, 7]),
    queue.put(6, { key: "key" }),
    queue.putMany([5, 4]),
    queue.put(1, { key: "key" }),
  ]);
  expect([first, second]).toEqual([{ added: true }, { added: false }]);
  expect(await valuesOf(queue)).toEqual([9, 8, 7, 6, 5, 4]);
});

test("a put() that is invalid, or aborted during its validation, does not block later puts", async () => {
  const queue = new Queue<number>(await (await zookeeperForTest()).open(), path, { schema });
  const stop = new AbortController();
  const first = queue.put(2, { key: "key" });
  const invalid = failureOf(queue.put(13, { key: "key" }));
  const hung = failureOf(queue.put(0, { signal: stop.signal }));
  const last = queue.put(1);
  await first;
  expect(await invalid).toMatchObject({ code: "ITEM_INVALID" });
  expect(await valuesOf(queue)).toEqual([2]);
  stop.abort();
  await last;
  expect(await hung).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
  expect(await valuesOf(queue)).toEqual([2, 1]);
});

test("puts reject when the client closes during a validation that never ends", async () => {
  const client = await (await zookeeperForTest()).open();
  const queue = new Queue<number>(client, path, { schema });
  const puts = Promise.all([0, 1].map((value) => failureOf(queue.put(value))));
  await queue.size();
  await client.close();
  expect(await puts).toMatchObject([{ code: "CLOSED" }, { code: "CLOSED" }]);
});

test("a put() keeps its position when an earlier put with its key is aborted while the clock is read", async () => {
  const client = await (await zookeeperForTest()).open();
  const queue = new Queue<number>(client, path);
  const stop = new AbortController();
  const read = vi.spyOn(QueueClock.prototype, "read").mockImplementationOnce(function (this: QueueClock, session) {
    stop.abort();
    read.mockRestore();
    return this.read(session);
  });
  await Promise.all([
    failureOf(queue.put(1, { key: "key", signal: stop.signal })),
    queue.put(2, { key: "key", delayMs: 60_000 }),
    queue.put(3, { delayMs: 60_000 }),
    queue.put(4, { delayMs: 60_000 }),
  ]);
  const names = (await client.children(`${path}/items`)).toSorted(
    (a, b) => Number(a.slice(-10)) - Number(b.slice(-10)),
  );
  const stored = await Promise.all(names.map((name) => client.get(`${path}/items/${name}`)));
  expect(stored.map(({ data }) => Buffer.from(data ?? []).toString())).toEqual(["2", "3", "4"]);
});

test("a blocked put() proceeds while another Queue's earlier putMany() does not fit", async () => {
  const client = await (await zookeeperForTest()).open();
  const newQueue = (): Queue<number> => new Queue<number>(client, path, { maxItems: 3 });
  const waiting = (count: number) =>
    eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === count);
  const queue = newQueue();
  await queue.putMany([1, 2, 3]);
  const large = newQueue().putMany([5, 6, 7]);
  await waiting(1);
  const small = newQueue().put(4);
  await waiting(2);
  expect(await drained(queue, 1)).toEqual([1]);
  await small;
  expect(await drained(queue, 6)).toEqual([2, 3, 4, 5, 6, 7]);
  await large;
  await waiting(0);
});
