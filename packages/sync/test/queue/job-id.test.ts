import { describe, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue } from "../../src/index.ts";
import { exported, putLegacy } from "./support/stored-items.ts";
import { expectEmpty, taken } from "./support/taking.ts";

const path = "/jobs";

async function openQueue() {
  const { server, open } = await zookeeperForTest();
  const client = await open();
  return { server, client, queue: new Queue<string>(client, path, { codec: "text" }) };
}

describe.for(["plain", "keyed", "legacy"] as const)("jobId of a %s item", (kind) => {
  test("stays the same across releases, delays, dead letters and retries, while each move changes id", async () => {
    const { client, queue } = await openQueue();
    if (kind === "legacy") await putLegacy(client, `${path}/items`, "a");
    else await (kind === "keyed" ? queue.put("a", { key: "k" }) : queue.put("a"));
    const seen: { id: string; jobId: string }[] = await queue.list();
    const take = async () => {
      const item = await taken(queue);
      seen.push(item);
      return item;
    };
    await (await take()).release();
    await (await take()).release({ delayMs: 1 });
    await (await take()).deadLetter();
    seen.push(...(await queue.failed.list()));
    await queue.failed.retry(seen.at(-1)?.id ?? "");
    await (await take()).deadLetter({ reason: "broken" });
    const failed = await queue.failed.list();
    expect(failed).toMatchObject([{ reason: "broken" }]);
    await queue.failed.retryAll();
    const stop = new AbortController();
    await queue.run(
      (item) => {
        seen.push(...failed, item);
        expect(item.key).toBe(kind === "keyed" ? "k" : undefined);
        stop.abort();
      },
      { signal: stop.signal },
    );
    expect([...new Set(seen.map(({ jobId }) => jobId))]).toEqual([expect.stringMatching(/^[\da-z]{18}$/)]);
    expect(new Set(seen.map(({ id }) => id)).size).toBe(6);
    await expectEmpty(client, path);
  });

  test("is not reused after the servers have removed the queue's directories", async () => {
    const { server, client, queue } = await openQueue();
    const jobIds = new Set<string>();
    for (let round = 0; round < 3; round++) {
      if (kind === "legacy") await putLegacy(client, `${path}/items`, "a");
      else await (kind === "keyed" ? queue.put("a", { key: "k" }) : queue.put("a"));
      const item = await taken(queue);
      jobIds.add(item.jobId);
      await item.ack();
      server.reapContainers();
    }
    expect(jobIds.size).toBe(3);
  });
});

test("a keyed item keeps its jobId and a name that consumers can parse through 20 retries", async () => {
  const { client, queue } = await openQueue();
  await queue.put("a", { key: "k" });
  let item = await taken(queue);
  const { jobId } = item;
  for (let round = 0; round < 20; round++) {
    await item.deadLetter();
    await queue.failed.retryAll();
    item = await taken(queue);
    expect(item).toMatchObject({ jobId, key: "k" });
  }
  await item.ack();
  await expectEmpty(client, path);
});

test("a restored item keeps its jobId, and is dead-lettered although its earlier copy is a dead letter", async () => {
  const { client, queue } = await openQueue();
  await queue.put("a");
  const restore = await exported(client, path);
  const first = await taken(queue);
  await first.deadLetter({ reason: "first" });
  await restore(path);
  await (await taken(queue)).deadLetter({ reason: "second" });
  expect(await queue.failed.list()).toMatchObject([
    { jobId: first.jobId, reason: "first" },
    { jobId: first.jobId, reason: "second" },
  ]);
});

test("list() places a delayed item that is due where consumers receive it", async () => {
  const { queue } = await openQueue();
  await queue.put("due", { delayMs: 1 });
  await queue.put("ready");
  await queue.put("later", { delayMs: 600_000, priority: 9 });
  await queue.put("urgent", { delayMs: 2, priority: 5 });
  await eventually(async () =>
    expect((await queue.list()).map(({ value }) => value)).toEqual(["urgent", "due", "ready", "later"]),
  );
  expect(await queue.list({ limit: 1 })).toMatchObject([{ value: "urgent" }]);
});
