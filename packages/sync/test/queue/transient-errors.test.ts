import { digestAcl } from "@quorate/core";
import { describe, expect, test, vi } from "vitest";
import { beforeNextCommit } from "../../../../test/support/client/before-next-commit.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue, type QueueItem } from "../../src/index.ts";
import { drained, expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";

/** A queue with one item, on a client that leaves all retries to the recipe. */
async function setUp() {
  const { server, open, warnings } = await zookeeperForTest();
  const client = await open({ retry: false });
  const queue = new Queue<number>(client, path);
  await queue.put(1);
  const backingOff = (): Promise<unknown> => eventually(() => warnings.some((line) => line.includes("transient")));
  return { server, open, client, queue, backingOff };
}

describe("while the server throttles requests", () => {
  test("an aborted put() is not applied, and the other puts of its batch are", async () => {
    const { server, client, queue, backingOff } = await setUp();
    beforeNextCommit(client.session, async () => server.throttle(1));
    const caller = new AbortController();
    const [aborted, kept] = [failureOf(queue.put(2, { signal: caller.signal })), queue.put(3)];
    await backingOff();
    caller.abort();
    expect(await aborted).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
    server.throttle(0);
    await kept;
    expect(await drained(queue, 2)).toEqual([1, 3]);
    await expectEmpty(client, path);
  });

  test("run() resolves after an abort, without using up an attempt", async () => {
    const { server, client, queue, backingOff } = await setUp();
    beforeNextCommit(client.session, async () => server.throttle(1));
    const stop = new AbortController();
    const running = queue.run(() => {}, { signal: stop.signal });
    await backingOff();
    stop.abort();
    await running;
    server.throttle(0);
    expect(await queue.list()).toMatchObject([{ attempts: 0, holder: undefined }]);
  });

  test("put() waits to determine the outcome of a lost response", async () => {
    const { server, queue, backingOff } = await setUp();
    const lost = server.failNext({ when: "after", op: "multi" });
    const putting = queue.put(2);
    await lost.settled;
    server.throttle(1);
    await backingOff();
    server.throttle(0);
    await putting;
    expect(await queue.size()).toBe(2);
  });

  test("failed.delete() reports an unknown outcome after a lost response", async () => {
    const { server, queue } = await setUp();
    await (await taken(queue)).deadLetter({ reason: "poison" });
    const [{ id } = { id: "" }] = await queue.failed.list();
    const lost = server.failNext({ when: "after", op: "multi" });
    const deleting = failureOf(queue.failed.delete(id));
    await lost.settled;
    server.throttle(1);
    expect(await deleting).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
  });
});

test("put() reports an unknown outcome if it cannot read its marker after a lost response", async () => {
  const { server, open, client, queue } = await setUp();
  const operator = await open();
  const sync = client.session.sync.bind(client.session);
  vi.spyOn(client.session, "sync").mockImplementationOnce(async (...call) => {
    const marker = (await operator.children(path)).find((name) => name.startsWith("put-"));
    await operator.setAcl(`${path}/${marker}`, [digestAcl("operator", "secret")]);
    await sync(...call);
  });
  server.failNext({ when: "after", op: "multi" });
  expect(await failureOf(queue.put(2))).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
  expect(await queue.size()).toBe(2);
});

test("consume() waits at the limit on ephemeral znodes, where take() rejects", async () => {
  const { open, warnings } = await zookeeperForTest();
  const long = `/${"q".repeat(200)}`;
  await new Queue(await open(), long).putMany(Array.from({ length: 40 }, (_, index) => index));
  const queue = new Queue(await open({ maxRequestBytes: 8_192 }), long);
  const held: QueueItem<unknown>[] = [];
  const takeAll = async (): Promise<never> => {
    for (;;) held.push(await taken(queue));
  };
  expect(await failureOf(takeAll())).toMatchObject({ code: "EPHEMERAL_LIMIT" });
  const items = queue.consume();
  const next = items.next();
  await eventually(() => warnings.some((line) => line.includes("failed to claim an item")));
  await held[0]?.ack();
  expect((await next).value?.value).toBe(held.length);
  await items.return?.();
});
