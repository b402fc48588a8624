import type { Client } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "./support/connected.ts";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const never = (): Promise<void> => new Promise(() => {});
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** Runs `main` in one simulated process. `open` connects a client. */
async function inVirtualTime(main: (open: () => Promise<Client>) => Promise<void>): Promise<void> {
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    let isDone = false;
    world.process("main", async () => {
      await main(() => connected(zookeeper, { sessionTimeoutMs: 5_000 }));
      isDone = true;
    });
    for (let second = 0; second < 600; second++) if (!isDone) await world.run("1s");
    expect(isDone).toBe(true);
  });
}

/** Puts items and claims them with a client that then closes, as a consumer that dies does. */
async function putSuspects(client: Client, values: readonly number[], priority = 0): Promise<void> {
  const queue = new Queue<number>(client, "/queue");
  await queue.putMany(values, { priority });
  await Promise.all(values.map(() => queue.take()));
  await client.close();
}

/** Runs the loop until the queue is empty. */
async function drain(queue: Queue<number>, ...[callback, options]: Parameters<Queue<number>["run"]>): Promise<void> {
  const stop = new AbortController();
  const running = queue.run(callback, { ...options, signal: stop.signal });
  while ((await queue.size()) > 0) await sleep(250);
  stop.abort();
  await running;
}

/** A callback that takes `ms`, and records for each item the most callbacks that ran together with it. */
function overlaps(ms: number) {
  const running = new Set<number>();
  const most = new Map<number, number>();
  const callback = async ({ value }: QueueItem<number>): Promise<void> => {
    running.add(value);
    for (const other of running) most.set(other, Math.max(most.get(other) ?? 0, running.size));
    await sleep(ms);
    running.delete(value);
  };
  return { callback, most };
}

test("run() doubles the delay after each failure up to maxMs, with jitter", () =>
  inVirtualTime(async (open) => {
    const queue = new Queue<number>(await open(), "/queue");
    await queue.putMany(range(8));
    const starts = range(8).map((): number[] => []);
    const fail = ({ value }: QueueItem<number>): never => {
      starts[value]?.push(performance.now());
      throw new Error("failed");
    };
    await drain(queue, fail, { concurrency: 8, backoff: { initialMs: 2_000, maxMs: 10_000 } });
    for (const [index, fullMs] of [2_000, 4_000, 8_000, 10_000].entries()) {
      const delays = starts.map((times) => (times[index + 1] ?? 0) - (times[index] ?? 0));
      expect(Math.min(...delays)).toBeGreaterThanOrEqual(fullMs / 2);
      expect(Math.max(...delays)).toBeLessThan(fullMs + 500);
      expect(Math.max(...delays) - Math.min(...delays)).toBeGreaterThan(fullMs / 10);
    }
  }));

test("run() abandons at most 16 callbacks that ignore their timeout, and still resolves on abort", () =>
  inVirtualTime(async (open) => {
    const queue = new Queue<number>(await open(), "/queue", { maxAttempts: 1 });
    await queue.putMany(range(30));
    const stop = new AbortController();
    const running = queue.run(never, { concurrency: 2, itemTimeoutMs: 100, signal: stop.signal });
    await sleep(30_000);
    expect(await queue.stats()).toMatchObject({ failed: 16 + 2, claimed: 0, ready: 12 });
    stop.abort();
    await running;
  }));

test("run() processes suspects alone, and takes turns between them and the other items", () =>
  inVirtualTime(async (open) => {
    await putSuspects(await open(), range(10));
    const queue = new Queue<number>(await open(), "/queue");
    await queue.putMany(range(200).map((index) => 100 + index));
    const { callback, most } = overlaps(1_000);
    await drain(queue, callback, { concurrency: 5 });
    expect(range(10).map((value) => most.get(value))).toEqual(range(10).map(() => 1));
    const order = [...most.keys()];
    expect(order.indexOf(100)).toBeLessThan(order.indexOf(3));
    expect(order.indexOf(9)).toBeLessThan(order.indexOf(250));
    expect(most.get(150)).toBe(5);
  }));

test("a hung callback postpones a suspect, but does not stop the other items of run()", () =>
  inVirtualTime(async (open) => {
    const queue = new Queue<number>(await open(), "/queue");
    const other = await open();
    await queue.put(1);
    await new Queue(other, "/queue").take();
    await queue.put(0);
    const seen: number[] = [];
    const callback = ({ value }: QueueItem<number>): unknown => seen.push(value) && value === 0 && sleep(50_000);
    const draining = drain(queue, callback, { concurrency: 3 });
    await sleep(1_000);
    await other.close();
    await sleep(1_000);
    await queue.put(2);
    await draining;
    expect(seen).toEqual([0, 2, 1]);
  }));

test("run() processes items concurrently that were released, or whose lease it lost itself", () =>
  inVirtualTime(async (open) => {
    const client = await open();
    const queue = new Queue<number>(client, "/queue");
    await queue.putMany(range(2));
    for (const item of [await queue.take(), await queue.take()]) await item.release();
    await queue.putMany([2, 3]);
    const { callback, most } = overlaps(1_000);
    await drain(
      queue,
      async (item) => {
        if (item.attempts > 1) return callback(item);
        await client.delete(`/queue/claims/${item.id}`);
        return sleep(200);
      },
      { concurrency: 4 },
    );
    expect([...most.values()]).toEqual([4, 4, 4, 4]);
  }));
