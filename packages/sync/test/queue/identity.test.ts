import type { Client } from "@quorate/core";
import { describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { exported, putLegacy } from "./support/stored-items.ts";
import { drained, expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";

/** Generations have the resolution of the server's clock. */
async function nextMillisecond(client: Client): Promise<void> {
  const { ctime } = (await client.get(`${path}/items`)).stat;
  await eventually(() => Date.now() > Number(ctime));
}

describe("after the server has removed the empty directories", () => {
  test.for(["current", "legacy"] as const)(
    "consume() delivers the new item, not the %s item that it had read ahead",
    async (format) => {
      const { server, open } = await zookeeperForTest();
      const [one, two] = [await open(), await open()];
      const other = new Queue<string>(two, path, { codec: "text" });
      const put = (value: string) => (format === "current" ? other.put(value) : putLegacy(two, `${path}/items`, value));
      const ids = new Set<string | undefined>();
      for (const value of ["a", "b"]) await put(value);
      const items = new Queue<string>(one, path, { codec: "text" }).consume();
      const { value: a } = await items.next();
      const b = await taken(other);
      await Promise.all([a?.ack(), b.ack()]);
      server.reapContainers();
      for (const value of ["c", "d"]) await put(value);
      const c = await taken(other);
      const { value: d } = await items.next();
      expect([a, b, c, d].map((item) => item?.value)).toEqual(["a", "b", "c", "d"]);
      for (const item of [a, b, c, d]) ids.add(item?.id);
      expect(ids.size).toBe(4);
      await Promise.all([c.ack(), d?.ack()]);
      await items.return?.();
      await expectEmpty(two, path);
    },
  );

  test.for(["current", "legacy"] as const)(
    "the id of a deleted %s dead letter does not match a later dead letter",
    async (format) => {
      const { server, open } = await zookeeperForTest();
      const client = await open();
      const queue = new Queue<string>(client, path, { codec: "text" });
      const deadLetter = async (value: string): Promise<unknown> => {
        if (format === "legacy") return putLegacy(client, `${path}/failed`, value);
        await queue.put(value);
        return (await taken(queue)).deadLetter();
      };
      await deadLetter("old");
      const id = (await queue.failed.list())[0]?.id ?? "";
      await queue.failed.delete(id);
      server.reapContainers();
      await deadLetter("new");
      await queue.failed.delete(id);
      expect(await failureOf(queue.failed.retry(id))).toMatchObject({ code: "NO_NODE" });
      expect(await queue.failed.list()).toMatchObject([{ value: "new" }]);
    },
  );

  test("put() respects maxItems when the directory is refilled between its count and its transaction", async () => {
    const { server, open } = await zookeeperForTest();
    const [one, two] = [await open(), await open()];
    const [slow, fast] = [new Queue<number>(one, path, { maxItems: 3 }), new Queue<number>(two, path, { maxItems: 3 })];
    await slow.put(0);
    const exists = one.session.exists.bind(one.session);
    const spy = vi.spyOn(one.session, "exists").mockImplementation(async (...args) => {
      const stat = await exists(...args);
      if (args[0] !== `${path}/items`) return stat;
      spy.mockRestore();
      await drained(fast, 1);
      server.reapContainers();
      await fast.putMany([1, 2, 3]);
      return stat;
    });
    const putting = slow.putMany([4, 5]);
    await eventually(async () => (await two.exists(`${path}/waiting`))?.numChildren === 1 || (await fast.size()) > 3);
    expect(await fast.size()).toBe(3);
    expect(await drained(fast, 5)).toEqual([1, 2, 3, 4, 5]);
    await putting;
  });
});

describe("after an operator's change", () => {
  test.for(["current", "legacy"] as const)(
    "an old consumer cannot write, ack or release when its %s item is restored and claimed again",
    async (format) => {
      const { open } = await zookeeperForTest();
      const [one, two] = [await open(), await open()];
      await (format === "current" ? new Queue(two, path).put(1) : putLegacy(two, `${path}/items`, "1"));
      const restore = await exported(two, path);
      for (const call of ["transaction", "ack", "release"] as const) {
        const old = await taken(new Queue(one, path));
        await two.delete(path, { recursive: true });
        await restore(path);
        const fresh = await taken(new Queue(two, path));
        if (call === "release") await old.release();
        else {
          const write = call === "ack" ? old.ack() : old.transaction().create("/result").commit();
          expect(await failureOf(write)).toMatchObject({ code: "LEASE_LOST" });
        }
        await fresh.transaction().check("/").commit();
        await two.delete(path, { recursive: true });
        await restore(path);
      }
      expect(await two.exists("/result")).toBeUndefined();
    },
  );

  test("the item's signal aborts when its claim is deleted and another consumer claims it immediately", async () => {
    const { open } = await zookeeperForTest();
    const [one, two] = [await open(), await open()];
    await new Queue(one, path).put(1);
    const old = await taken(new Queue(one, path));
    await two.delete(`${path}/claims/${old.id}`);
    const fresh = await taken(new Queue(two, path));
    await eventually(() => old.signal.aborted);
    fresh.assertHeld();
  });

  test("ack() rejects when its request is lost and another consumer acks the item meanwhile", async () => {
    const { server, open } = await zookeeperForTest();
    const [one, two] = [await open(), await open()];
    await new Queue(one, path).put(1);
    const old = await taken(new Queue(one, path));
    const sync = one.session.sync.bind(one.session);
    vi.spyOn(one.session, "sync").mockImplementationOnce(async (...args) => {
      await two.delete(`${path}/claims/${old.id}`);
      await drained(new Queue(two, path), 1);
      return sync(...args);
    });
    server.failNext({ when: "before", op: "multi" });
    expect(await failureOf(old.ack({ with: (effects) => effects.create("/done") }))).toMatchObject({
      code: "LEASE_LOST",
    });
    expect(await two.exists("/done")).toBeUndefined();
  });

  test.for(["ack", "put"] as const)(
    "%s() has an unknown outcome when its response is lost and the queue is deleted",
    async (call) => {
      const { server, open } = await zookeeperForTest();
      const [one, two] = [await open(), await open()];
      await new Queue(two, path).put(1);
      const queue = new Queue(one, path);
      const item = await taken(queue);
      const sync = one.session.sync.bind(one.session);
      vi.spyOn(one.session, "sync").mockImplementationOnce(async (...args) => {
        await two.delete(path, { recursive: true });
        return sync(...args);
      });
      server.failNext({ when: "after", op: "multi" });
      expect(await failureOf(call === "ack" ? item.ack() : queue.put(2))).toMatchObject({ outcome: "unknown" });
      expect(await two.exists(path)).toBeUndefined();
    },
  );

  test.for(["ack", "release"] as const)("%s() removes the claim of an item that was deleted", async (call) => {
    const { open } = await zookeeperForTest();
    const client = await open();
    const queue = new Queue(client, path);
    await queue.put(1);
    const item = await taken(queue);
    await client.delete(`${path}/items/${item.id}`);
    if (call === "ack") expect(await failureOf(item.ack())).toMatchObject({ code: "LEASE_LOST" });
    else await item.release();
    await expectEmpty(client, path);
  });

  test("put() appends after imported items, although the sequence counter has restarted", async () => {
    const { open } = await zookeeperForTest();
    const client = await open();
    const queue = new Queue<number>(client, path);
    await queue.putMany([1, 2, 3, 4, 5, 6, 7, 8]);
    await drained(queue, 5);
    const restore = await exported(client, path);
    await nextMillisecond(client);
    await client.delete(path, { recursive: true });
    await restore(path);
    for (const value of [9, 10, 11, 12]) await queue.put(value);
    expect(await drained(queue, 7)).toEqual([6, 7, 8, 9, 10, 11, 12]);
  });
});

test("items keep their order when the sequence counter sticks at 2^31 - 1", async () => {
  const { server, open } = await zookeeperForTest();
  const queue = new Queue<number>(await open(), path);
  await queue.put(0);
  server.setSequenceCounter(`${path}/items`, 2 ** 31 - 3);
  await queue.putMany([1, 2, 3, 4, 5]);
  for (const value of [6, 7]) await queue.put(value);
  expect(await drained(queue, 8)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
});
