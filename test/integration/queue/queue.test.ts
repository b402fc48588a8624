import { once } from "node:events";
import { type Client, connect } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { describe, expect, inject, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import { useLockFixture } from "../../support/recipes/lock-fixture.ts";

const { connectString } = inject("zookeeper");

let one: Client;
let two: Client;
let observer: Client;
let path: string;

useLockFixture((scene) => {
  ({ one, two, observer } = scene);
  path = `${scene.root}/q`;
  return expectNothingLeft;
});

/** Counts a directory's children on the servers. */
async function countIn(directory: string): Promise<number> {
  await observer.sync(path, { quorum: true });
  return (await observer.exists(`${path}/${directory}`))?.numChildren ?? 0;
}

/** Checks after each test that no claims, waiting producers or markers remain. */
async function expectNothingLeft(): Promise<void> {
  await eventually(async () => {
    expect([await countIn("claims"), await countIn("waiting")]).toEqual([0, 0]);
    const children = (await observer.exists(path)) === undefined ? [] : await observer.children(path);
    expect(children.filter((name) => /^(put|clock)-/.test(name))).toEqual([]);
    return true;
  });
}

describe("Queue", () => {
  test("run() acks the items whose callbacks return, and dead-letters those that throw or time out", async () => {
    const queue = new Queue<number>(one, path, { maxAttempts: 2 });
    const values = Array.from({ length: 60 }, (_, value) => value);
    await queue.putMany(values);
    const stop = new AbortController();
    const done: number[] = [];
    const callback = async ({ value, signal }: QueueItem<number>): Promise<void> => {
      if (value === 0) throw new Error("no such tenant");
      if (value === 1) await once(signal, "abort");
      else done.push(value);
    };
    const options = { concurrency: 10, itemTimeoutMs: 50, backoff: { initialMs: 10 }, signal: stop.signal };
    const workers = [queue, new Queue<number>(two, path, { maxAttempts: 2 })];
    const running = workers.map((worker) => worker.run(callback, options));
    await eventually(async () => (await countIn("items")) === 0);
    stop.abort();
    await Promise.all(running);
    expect(done.sort((a, b) => a - b)).toEqual(values.slice(2));
    expect((await new Queue<number>(observer, path).failed.list()).map(({ reason }) => reason)).toEqual(
      expect.arrayContaining(["no such tenant", expect.stringContaining("timed out")]),
    );
    expect(await countIn("failed")).toBe(2);
  });

  test("delivers each item to one consumer in priority order, and removes acked items", async () => {
    const queue = new Queue<number>(one, path);
    await queue.putMany([1, 2, 3]);
    await queue.put(0, { priority: 5 });
    // Each consumer chooses among the items that its server has seen.
    await two.sync(path, { quorum: true });
    const first = await new Queue<number>(two, path).take();
    await one.sync(path, { quorum: true });
    const second = await queue.take();
    expect([first.value, second.value]).toEqual([0, 1]);
    expect([await countIn("items"), await countIn("claims")]).toEqual([4, 2]);
    expect(second.fencingToken).toBeGreaterThan(first.fencingToken);
    await Promise.all([first.ack(), second.ack()]);
    expect(await countIn("items")).toBe(2);
    await one.sync(path, { quorum: true });
    expect(await queue.stats()).toEqual({ ready: 2, delayed: 0, claimed: 0, failed: 0 });
  });

  test("delivers every item once to several loops of several clients while producers put", async () => {
    const stop = new AbortController();
    const seen: number[] = [];
    const consume = async (queue: Queue<number>): Promise<void> => {
      for await (const item of queue.consume({ signal: stop.signal })) {
        await item.ack();
        seen.push(item.value);
      }
    };
    const [mine, theirs] = [new Queue<number>(one, path), new Queue<number>(two, path)];
    const loops = [mine, mine, theirs, theirs].map(consume);
    const values = Array.from({ length: 200 }, (_, value) => value);
    await Promise.all(values.map((value) => (value % 2 === 0 ? mine : theirs).put(value)));
    await eventually(() => seen.length >= values.length);
    stop.abort();
    await Promise.all(loops);
    expect(seen.sort((a, b) => a - b)).toEqual(values);
    expect(await countIn("items")).toBe(0);
  });

  test("redelivers an item with a higher attempt count when its consumer's client closes", async () => {
    await new Queue<string>(one, path).put("a");
    const client = await connect(connectString);
    const lost = await new Queue<string>(client, path).take();
    const waiting = new Queue<string>(two, path).take();
    await client.close();
    const item = await waiting;
    expect(item).toMatchObject({ id: lost.id, value: "a", attempts: 2 });
    expect(await failureOf(lost.ack())).toMatchObject({ code: "LEASE_LOST" });
    await item.ack();
    expect(await countIn("items")).toBe(0);
  });

  test("rejects the ack() and the fenced writes of a stale consumer", async () => {
    const queue = new Queue<string>(one, path);
    await queue.put("a");
    const stale = await queue.take();
    await observer.delete(`${path}/claims/${stale.id}`);
    const item = await new Queue<string>(two, path).take();
    expect(await failureOf(stale.transaction().create(`${path}/late`).commit())).toMatchObject({ code: "LEASE_LOST" });
    expect(await failureOf(stale.ack())).toMatchObject({ code: "LEASE_LOST" });
    expect(await countIn("claims")).toBe(1);
    await item.ack({ with: (effects) => effects.create(`${path}/done`, "once") });
    await observer.sync(path, { quorum: true });
    expect(await observer.exists(`${path}/late`)).toBeUndefined();
    expect(await observer.exists(`${path}/done`)).toBeDefined();
  });

  test("measures a delay on the server clock", async () => {
    const queue = new Queue<string>(one, path);
    const { stat: before } = await observer.create(`${path}-put`);
    await queue.put("later", { delayMs: 400 });
    const item = await new Queue<string>(two, path).take();
    await observer.sync(path, { quorum: true });
    const { stat } = await observer.get(`${path}/claims/${item.id}`);
    // Timestamps are truncated to milliseconds, so the difference may be one less.
    expect(Number(stat.ctime - before.ctime)).toBeGreaterThanOrEqual(399);
    await item.ack();
  });

  test("blocks producers while it is full, and admits them one at a time", async () => {
    const options = { maxItems: 2 };
    await new Queue<number>(one, path, options).putMany([1, 2]);
    const putting = [one, two].map((client, index) => new Queue<number>(client, path, options).put(3 + index));
    await eventually(async () => (await countIn("waiting")) === 2);
    const timedOut = failureOf(new Queue<number>(two, path, options).put(9, { timeoutMs: 100 }));
    expect(await timedOut).toMatchObject({ code: "TIMEOUT", outcome: "not-applied" });
    const queue = new Queue<number>(one, path);
    const seen: number[] = [];
    for await (const item of queue.consume()) {
      expect(await countIn("items")).toBeLessThanOrEqual(2);
      await item.ack();
      if (seen.push(item.value) === 4) break;
    }
    await Promise.all(putting);
    expect(seen.slice(0, 2)).toEqual([1, 2]);
    expect(seen.slice(2).sort((a, b) => a - b)).toEqual([3, 4]);
  });

  test("dead-letters a poison item, which can then be retried or deleted", async () => {
    const queue = new Queue<string>(one, path, { maxAttempts: 2 });
    await queue.put("poison");
    for (const attempts of [1, 2]) {
      const item = await queue.take();
      expect(item.attempts).toBe(attempts);
      await item.release();
    }
    expect([await countIn("items"), await countIn("failed")]).toEqual([0, 1]);
    await two.sync(path, { quorum: true });
    const [failed] = await new Queue<string>(two, path).failed.list();
    expect(failed).toMatchObject({ value: "poison", attempts: 2 });
    await queue.failed.retry(failed?.id ?? "");
    const again = await queue.take();
    expect(again.attempts).toBe(1);
    await again.deadLetter();
    for (const { id } of await queue.failed.list()) await queue.failed.delete(id);
    expect([await countIn("items"), await countIn("failed")]).toEqual([0, 0]);
  });

  test("adds each key once from concurrent producers, and frees it with the ack", async () => {
    const queue = new Queue<number>(one, path);
    const keys = Array.from({ length: 20 }, (_, index) => `tenant/${index}`);
    const puts = [queue, new Queue<number>(two, path)].flatMap((own) => keys.map((key) => own.put(1, { key })));
    expect((await Promise.all(puts)).filter(({ added }) => added)).toHaveLength(keys.length);
    expect(await countIn("items")).toBe(keys.length);
    const items = await Promise.all(keys.map(() => queue.take()));
    expect(new Set(items.map(({ key }) => key))).toEqual(new Set(keys));
    await Promise.all(items.map((item) => item.ack()));
    expect([await countIn("items"), await countIn("keys")]).toEqual([0, 0]);
  });

  test("adds an item whose key belonged to an item that an operator deleted", async () => {
    const queue = new Queue<number>(one, path);
    await queue.put(1, { key: "k" });
    await one.delete(`${path}/items/${(await queue.list())[0]?.id}`);
    expect(await new Queue<number>(two, path).put(2, { key: "k" })).toEqual({ added: true });
    expect([await countIn("items"), await countIn("keys")]).toEqual([1, 2]);
  });

  test("stores the reason of the last counted attempt, and retries or deletes all dead letters", async () => {
    const queue = new Queue<number>(one, path, { maxAttempts: 1 });
    const { failed } = new Queue<number>(two, path);
    await queue.put(1, { key: "k" });
    for (const delayMs of [0, 1]) await (await queue.take()).release({ countAttempt: false, delayMs });
    await (await queue.take()).release({ reason: "überlastet" });
    expect(await queue.failed.list()).toMatchObject([{ attempts: 1, key: "k", reason: "überlastet" }]);
    expect(await failed.retryAll()).toBe(1);
    await (await queue.take()).deadLetter({ reason: "again" });
    expect(await failed.deleteAll()).toBe(1);
    expect(await Promise.all(["items", "failed", "keys", "details"].map(countIn))).toEqual([0, 0, 0, 0]);
  });

  test("ends take() and consume() on a timeout or an abort", async () => {
    const queue = new Queue<string>(one, path);
    expect(await failureOf(queue.take({ timeoutMs: 50 }))).toMatchObject({ code: "TIMEOUT" });
    expect(await failureOf(queue.take({ signal: AbortSignal.timeout(50) }))).toMatchObject({ code: "ABORTED" });
    const items = queue.consume({ signal: AbortSignal.timeout(50) });
    expect(await items.next()).toEqual({ done: true, value: undefined });
  });
});
