/** The scenarios for counters and queues. */
import type { Client } from "@quorate/core";
import { AtomicCounter, Queue } from "@quorate/sync";
import { clientsOf, inLanes, measured, pause } from "./quorate-clients.ts";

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

/**
 * Sends items through a queue in concurrent lanes, which use the producers' sessions round-robin. A lane puts its next
 * item after a consumer has claimed the previous one. Each consumer has its own session and finishes an item before it
 * takes the next. The latency is the time from the put until the claim.
 */
export async function queued(
  servers: string,
  base: string,
  producers: number,
  consumers: number,
  lanes: number,
  count: number,
): Promise<object> {
  const queues = (await clientsOf(servers, producers + consumers)).map(
    (client) => new Queue<number>(client, `${base}/queue`),
  );
  const latenciesUs = new Float64Array(count);
  const starts = new Float64Array(count);
  const arrivals: (() => void)[] = [];
  const stop = new AbortController();
  let acked = 0;
  const consume = async (queue: Queue<number>): Promise<void> => {
    for await (const item of queue.consume({ signal: stop.signal })) {
      latenciesUs[item.value] = (performance.now() - (starts[item.value] ?? 0)) * 1000;
      arrivals[item.value]?.();
      await item.ack();
      if (++acked === count) stop.abort();
    }
  };
  const consuming = Promise.all(queues.slice(producers).map(consume));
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
