import type { Client } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { connected, quick } from "../support/connected.ts";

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

test.for([1, 2, 3])(
  "run() retries one suspect at a time and fills its other slots, with maxAttempts %i",
  (maxAttempts) =>
    inVirtualTime(async (open) => {
      await putSuspects(await open(), range(5));
      const queue = new Queue<number>(await open(), "/queue", { maxAttempts });
      await queue.putMany(range(20).map((index) => 100 + index));
      const [all, suspects] = [overlaps(1_000), overlaps(1_000)];
      await drain(queue, (item) => Promise.all([all.callback(item), item.value < 100 && suspects.callback(item)]), {
        concurrency: 5,
      });
      expect([...suspects.most]).toEqual(range(5).map((value) => [value, 1]));
      expect(all.most.get(0)).toBe(5);
    }),
);

test.for([
  [5, 1_500],
  [2, 28_000],
])("run() with maxAttempts %i recovers 50 half-second suspects within %i ms", ([maxAttempts, limitMs = 0]) =>
  inVirtualTime(async (open) => {
    await putSuspects(await open(), range(50));
    const queue = new Queue<number>(await open(), "/queue", { maxAttempts });
    const startedAt = performance.now();
    await drain(queue, () => sleep(500), { concurrency: 50 });
    expect(performance.now() - startedAt).toBeLessThan(limitMs);
  }),
);

test.for([3, 5])(
  "run() completes a suspect that waits for a suspect and a new item, with maxAttempts %i",
  (maxAttempts) =>
    inVirtualTime(async (open) => {
      await putSuspects(await open(), [0, 1]);
      const queue = new Queue<number>(await open(), "/queue", { maxAttempts });
      const done: number[] = [];
      const callback = async ({ value }: QueueItem<number>): Promise<void> => {
        if (value === 0) for (await queue.put(2); done.length < 2; ) await sleep(1_000);
        done.push(value);
      };
      await drain(queue, callback, { concurrency: 2 });
      expect(done.toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
    }),
);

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

test("run() gives items that were only released their last attempts concurrently", () =>
  inVirtualTime(async (open) => {
    const queue = new Queue<number>(await open(), "/queue", { maxAttempts: 2 });
    await queue.putMany(range(4));
    for (const item of await Promise.all(range(4).map(() => queue.take()))) await item.release();
    const { callback, most } = overlaps(1_000);
    await drain(queue, callback, { concurrency: 4 });
    expect([...most.values()]).toEqual([4, 4, 4, 4]);
  }));
