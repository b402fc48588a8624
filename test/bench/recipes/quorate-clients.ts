import { type Client, connect } from "@quorate/core";
import { cpuMsSince } from "../measure.ts";
import type { Measured } from "./host.ts";

const clients = new Map<string, Promise<Client>>();

/** Returns the session with this index. Sessions are assigned to the servers round-robin. */
export function clientOf(servers: string, index: number): Promise<Client> {
  const key = `${servers} ${index}`;
  const all = servers.split(",");
  const known = clients.get(key) ?? connect(all[index % all.length] ?? servers, { sessionTimeoutMs: 30_000 });
  clients.set(key, known);
  return known;
}

/** Returns the first `count` sessions. */
export function clientsOf(servers: string, count: number): Promise<Client[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => clientOf(servers, index)));
}

export async function measured(latenciesUs: Float64Array, run: () => Promise<unknown>): Promise<Measured> {
  const cpu = process.cpuUsage();
  const start = performance.now();
  await run();
  return { elapsedMs: performance.now() - start, cpuMs: cpuMsSince(cpu), latenciesUs: [...latenciesUs] };
}

/** Runs `operation` `count` times, `lanes` at a time. */
export async function inLanes(
  lanes: number,
  count: number,
  operation: (index: number, lane: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const run = async (lane: number): Promise<void> => {
    for (let index = next++; index < count; index = next++) await operation(index, lane);
  };
  await Promise.all(Array.from({ length: lanes }, (_, lane) => run(lane)));
}

export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
