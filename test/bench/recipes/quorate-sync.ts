/** The scenarios for counters and queues. */
import type { Client } from "@quorate/core";
import { AtomicCounter, Queue } from "@quorate/sync";
import { clientOf, clientsOf, inLanes, measured, pause } from "./quorate-clients.ts";

const counters = new Map<string, AtomicCounter>();

function counterOf(client: Client, path: string): AtomicCounter {
  const key = `${client.session.id} ${path}`;
  const counter = counters.get(key) ?? new AtomicCounter(client, path);
  counters.set(key, counter);
  return counter;
}

/**
 * Increments one counter from concurrent callers, which use the sessions round-robin. Each session has one counter
 * object.
 */
export async function increments(
  servers: string,
  base: string,
  sessions: number,
  callers: number,
  count: number,
): Promise<object> {
  const own = (await clientsOf(servers, sessions)).map((client) => counterOf(client, `${base}/count`));
  const [first] = own as [AtomicCounter];
  const before = await first.get();
  const latenciesUs = new Float64Array(count);
  const result = await measured(latenciesUs, () =>
    inLanes(callers, count, async (index, lane) => {
      const start = performance.now();
      await own[lane % sessions]?.increment();
      latenciesUs[index] = (performance.now() - start) * 1000;
    }),
  );
  const added = (await first.get()) - before;
  if (added !== BigInt(count)) throw new Error(`${added} added in ${count} increments`);
  return result;
}

interface Consuming {
  readonly concurrency: number;
  /** 1 for `run()`, 0 for `consume()` loops. */
  readonly usesRun: number;
  readonly signal: AbortSignal;
}

/** Passes each item to `receive` and acks it. After an abort, it still acks the items that it has received. */
async function consume(
  queue: Queue<number>,
  receive: (value: number) => void,
  { concurrency, usesRun, signal }: Consuming,
): Promise<void> {
  if (usesRun === 1) return queue.run(({ value }) => receive(value), { concurrency, signal });
  const loop = async (): Promise<void> => {
    for await (const item of queue.consume({ signal })) {
      receive(item.value);
      await item.ack();
    }
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
}

let backlogs = 0;

/** A new queue with the numbers below `count`. */
export async function filledQueue(client: Client, base: string, count: number): Promise<Queue<number>> {
  const queue = new Queue<number>(client, `${base}/backlog-${backlogs++}`);
  await client.create(`${queue.path}/claims`, null, { parents: true });
  for (let first = 0; first < count; first += 200) {
    await queue.putMany(Array.from({ length: Math.min(200, count - first) }, (_, index) => first + index));
  }
  return queue;
}

/** Drains a backlog with one client. The latency is the time between an item and the one `concurrency` before it. */
export async function drained(
  servers: string,
  base: string,
  concurrency: number,
  count: number,
  usesRun: number,
): Promise<object> {
  const queue = await filledQueue(await clientOf(servers, 0), base, count);
  const latenciesUs = new Float64Array(count);
  const previous = new Float64Array(concurrency).fill(performance.now());
  const stop = new AbortController();
  let received = 0;
  const receive = (): void => {
    const now = performance.now();
    latenciesUs[received] = (now - (previous[received % concurrency] ?? now)) * 1000;
    previous[received % concurrency] = now;
    if (++received === count) stop.abort();
  };
  return measured(latenciesUs, () => consume(queue, receive, { concurrency, usesRun, signal: stop.signal }));
}

/**
 * Sends items through a queue in concurrent lanes, which use the producers' sessions round-robin. A lane puts its next
 * item after a consumer has claimed the previous one. Each consumer has its own session and holds up to `concurrency`
 * items. The latency is the time from the put until the claim.
 */
export async function queued(
  servers: string,
  base: string,
  producers: number,
  consumers: number,
  lanes: number,
  count: number,
  _isLeased: number,
  concurrency = 1,
  usesRun = 0,
): Promise<object> {
  const queues = (await clientsOf(servers, producers + consumers)).map(
    (client) => new Queue<number>(client, `${base}/queue`),
  );
  const latenciesUs = new Float64Array(count);
  const starts = new Float64Array(count);
  const arrivals: (() => void)[] = [];
  const stop = new AbortController();
  let received = 0;
  const receive = (index: number): void => {
    latenciesUs[index] = (performance.now() - (starts[index] ?? 0)) * 1000;
    arrivals[index]?.();
    if (++received === count) stop.abort();
  };
  const consuming = Promise.all(
    queues.slice(producers).map((queue) => consume(queue, receive, { concurrency, usesRun, signal: stop.signal })),
  );
  await pause(100);
  return measured(latenciesUs, async () => {
    await inLanes(lanes, count, async (index, lane) => {
      const arrival = new Promise<void>((resolve) => {
        arrivals[index] = resolve;
      });
      starts[index] = performance.now();
      await queues[lane % producers]?.put(index);
      await arrival;
    });
    await consuming;
  });
}
