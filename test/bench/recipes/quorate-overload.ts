/** The scenarios of `overload.ts`. A `limit` of 0 selects a mutex, and any other a semaphore with that limit. */
import { TimeoutError } from "@quorate/core";
import { Mutex, PendingLimitError, Semaphore } from "@quorate/lock";
import type { HoldRate } from "./overload.ts";
import { clientsOf, inLanes, pause } from "./quorate-clients.ts";

/** Calls a lock from several clients round-robin, and counts the holds that start between `rampMs` and `endMs`. */
async function workload(servers: string, path: string, numbers: readonly number[]) {
  const [clientCount = 0, limit = 0, workMs = 0, rampMs = 0, endMs = 0, maxPending] = numbers;
  const locks = (await clientsOf(servers, clientCount)).map((client) =>
    limit === 0 ? new Mutex(client, path, { maxPending }) : new Semaphore(client, path, { limit, maxPending }),
  );
  const start = performance.now();
  const elapsedMs = (): number => performance.now() - start;
  let holds = 0;
  return {
    elapsedMs,
    isOver: (): boolean => elapsedMs() >= endMs,
    rate: (): HoldRate => ({ holdsPerSecond: (holds * 1000) / (endMs - rampMs) }),
    async call(index: number, timeoutMs?: number): Promise<void> {
      try {
        await using _lease = await locks[index % clientCount]?.acquire({ timeoutMs });
        if (elapsedMs() >= endMs) return;
        if (elapsedMs() >= rampMs) holds++;
        await pause(workMs);
      } catch (error) {
        if (!(error instanceof TimeoutError || error instanceof PendingLimitError)) throw error;
      }
    },
  };
}

/** Each of `lanes` callers calls again after its release, without a timeout. */
export async function closedLoop(servers: string, path: string, lanes: number, ...rest: number[]): Promise<HoldRate> {
  const load = await workload(servers, path, rest);
  await inLanes(lanes, lanes, async (lane) => {
    while (!load.isOver()) await load.call(lane);
  });
  return load.rate();
}

/** Starts a call every `intervalUs`, whether or not the earlier calls have ended. */
export async function openLoop(
  servers: string,
  path: string,
  intervalUs: number,
  timeoutMs: number,
  ...rest: number[]
): Promise<HoldRate> {
  const load = await workload(servers, path, rest);
  const calls: Promise<void>[] = [];
  while (!load.isOver()) {
    while (calls.length * intervalUs <= load.elapsedMs() * 1000) {
      const call = load.call(calls.length, timeoutMs);
      call.catch(() => {});
      calls.push(call);
    }
    await pause((calls.length * intervalUs) / 1000 - load.elapsedMs());
  }
  await Promise.all(calls);
  return load.rate();
}
