import type { Client } from "@quorate/core";
import { expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { taken } from "./support/taking.ts";

const path = "/jobs";

/** Calls `action` right after the client's next transaction is sent. */
function whileClaiming(client: Client, action: () => void): void {
  const begin = client.session.transaction.bind(client.session);
  vi.spyOn(client.session, "transaction").mockImplementationOnce(() => {
    const transaction = begin();
    const commit = transaction.commit.bind(transaction);
    transaction.commit = (...call) => {
      const committing = commit(...call);
      action();
      return committing;
    };
    return transaction;
  });
}

const stops: Record<string, (client: Client, queue: Queue) => Promise<unknown>> = {
  "take() is aborted": (client, queue) => {
    const stop = new AbortController();
    whileClaiming(client, () => stop.abort());
    return failureOf(queue.take({ signal: stop.signal }));
  },
  "consume() is aborted": async (client, queue) => {
    const stop = new AbortController();
    whileClaiming(client, () => stop.abort());
    expect(await queue.consume({ signal: stop.signal }).next()).toMatchObject({ done: true });
  },
  "the client is closed": async (client, queue) => {
    whileClaiming(client, () => void client.close());
    expect(await queue.consume().next()).toMatchObject({ done: true });
    await client.closed;
  },
};

test.for(Object.entries(stops))("a claim that is in flight when %s does not count as an attempt", async ([, stop]) => {
  const { open } = await zookeeperForTest();
  const observer = await open();
  const queue = new Queue(observer, path, { maxAttempts: 1 });
  await queue.put("job");
  await observer.create(`${path}/claims`);
  for (let round = 1; round <= 3; round++) {
    const client = await open();
    await stop(client, new Queue(client, path, { maxAttempts: 1 }));
    await eventually(async () => (await queue.stats()).claimed === 0);
    const [listed] = await queue.list();
    expect(listed).toMatchObject({ attempts: 0 });
    expect(await observer.exists(`${path}/items/${listed?.id}`)).toMatchObject({ version: round, numChildren: 0 });
  }
  expect(await taken(queue)).toMatchObject({ value: "job", attempts: 1 });
});

test("a delivered item counts as attempted when the client is closed", async () => {
  const { open } = await zookeeperForTest();
  const [client, queue] = [await open(), new Queue(await open(), path)];
  await queue.put("job");
  await taken(new Queue(client, path));
  await client.close();
  expect(await taken(queue)).toMatchObject({ attempts: 2 });
});
