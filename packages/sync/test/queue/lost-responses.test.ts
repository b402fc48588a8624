import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Queue } from "../../src/index.ts";
import { drained, expectEmpty, taken } from "./support/taking.ts";

const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/lost-${++tests}`;
});

describe.each(["before", "after"] as const)("when the connection drops %s a transaction is applied", (when) => {
  test("put() adds the item exactly once", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(0);
    for (const value of [1, 2]) {
      const lost = zookeeper.server?.failNext({ when, op: "multi" });
      await queue.put(value);
      expect(lost?.state).toBe("dropped");
    }
    expect(await queue.size()).toBe(3);
    expect(await drained(queue, 3)).toEqual([0, 1, 2]);
  });

  test("put() does not add the item again if another consumer has already acked it", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(0);
    const theirs = new Queue<number>(other, path);
    expect(await drained(theirs, 1)).toEqual([0]);
    const taking = theirs.take();
    await eventually(() => zookeeper.server?.leaks().watches.length === 2);
    const lost = zookeeper.server?.failNext({ when, op: "multi" });
    const putting = queue.put(1);
    await (await taking).ack();
    await putting;
    expect(lost?.state).toBe("dropped");
    await expectEmpty(other, path);
  });

  test("take() claims the item exactly once", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.putMany([1, 2]);
    await (await taken(queue)).ack();
    const lost = zookeeper.server?.failNext({ when, op: "multi" });
    const item = await taken(queue);
    expect(lost?.state).toBe("dropped");
    const { stat } = await client.get(`${path}/claims/${item.id}`);
    expect([item.attempts, item.fencingToken]).toEqual([1, stat.czxid]);
    await item.ack();
    await expectEmpty(client, path);
  });

  test("release() returns the item exactly once, with and without a delay", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const queue = new Queue<number>(client, path);
    await queue.put(1);
    const item = await taken(queue);
    const lost = zookeeper.server?.failNext({ when, op: "multi" });
    await item.release();
    expect([lost?.state, await queue.stats()]).toMatchObject(["dropped", { ready: 1, claimed: 0 }]);
    const again = await taken(queue);
    // Skip the transaction that reads the clock.
    const moved = zookeeper.server?.failNext({ when, op: "multi", skip: 1 });
    await again.release({ delayMs: 1 });
    expect(moved?.state).toBe("dropped");
    expect(await queue.list()).toMatchObject([{ dueMs: expect.any(Number), holder: undefined }]);
    const third = await taken(queue);
    expect(third.attempts).toBe(3);
    await third.ack();
  });
});

test("put() reports an unknown outcome if its session expires before the response arrives", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const queue = new Queue<number>(client, path);
  await queue.put(0);
  const { id } = client.session;
  const lost = zookeeper.server?.failNext({ when: "after", op: "multi" });
  const putting = failureOf(queue.put(1));
  await lost?.settled;
  zookeeper.server?.expireSession(id);
  expect(await putting).toMatchObject({ code: "SESSION_EXPIRED", outcome: "unknown" });
  expect(await queue.size()).toBe(2);
});

test("a put() that was not sent yet is applied in the next session", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const queue = new Queue<number>(client, path, { maxItems: 1 });
  await queue.put(1);
  const putting = queue.put(2);
  await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 1);
  zookeeper.server?.expireSession(client.session.id);
  expect(await drained(queue, 1)).toEqual([1]);
  await putting;
  expect(await drained(queue, 1)).toEqual([2]);
  await eventually(async () => (await client.exists(`${path}/waiting`))?.numChildren === 0);
});

test("ack() reports an unknown outcome if its session expires before the response arrives", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const queue = new Queue<number>(client, path);
  await queue.put(1);
  const item = await taken(queue);
  const { id } = client.session;
  const lost = zookeeper.server?.failNext({ when: "after", op: "multi" });
  const acking = failureOf(item.ack());
  await lost?.settled;
  zookeeper.server?.expireSession(id);
  expect(await acking).toMatchObject({ outcome: "unknown" });
  expect(await queue.size()).toBe(0);
});

test("consume() continues in the next session", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await using other = await zookeeper.connect();
  const queue = new Queue<number>(client, path);
  const items = queue.consume();
  const next = items.next();
  await eventually(() => zookeeper.server?.leaks().watches.length === 2);
  zookeeper.server?.expireSession(client.session.id);
  await new Queue<number>(other, path).put(1);
  const { value: item } = await next;
  expect(item?.value).toBe(1);
  await item?.ack();
  await items.return?.();
});

test("a producer deletes its marker znode when it is idle", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  await new Queue<number>(client, path).put(1);
  const markers = async (): Promise<string[]> =>
    (await client.children(path)).filter((name) => name.startsWith("put-"));
  expect(await markers()).toHaveLength(1);
  await eventually(async () => (await markers()).length === 0);
});
