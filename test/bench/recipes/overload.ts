import { connect } from "@quorate/core";
import { FaultProxy } from "@quorate/testing";
import { markdownTable } from "markdown-table";
import { formatFigure, measure, median } from "../measure.ts";
import { type LibraryName, startHosts } from "./hosts.ts";
import { formatJitShare, type JitSample, jitShareOf, warmRounds, warmUpClient } from "./warm-up.ts";

/** A host's result for `closedLoop` and `openLoop`. */
export interface HoldRate extends JitSample {
  readonly holdsPerSecond: number;
}

export interface Overloaded {
  readonly lock: string;
  readonly library: LibraryName;
  /** The median time of a read through the proxy. */
  readonly roundTripMs: number;
  /** Holds per second if callers always wait, and have no timeout. */
  readonly capacity: number;
  /** Holds per second at each of `loads`. */
  readonly rates: readonly number[];
  /** Holds per second at the highest load with `maxPending`, which only Quorate has. */
  readonly boundedRate: number | undefined;
  /** The measurement of this row in which a JVM compiled the most. */
  readonly leastWarm: readonly JitSample[];
}

/** The calls per second, as multiples of the library's own capacity. */
const loads = [2, 10];
const addedRoundTripsMs = [2, 20];
const locks = [
  { lock: "mutex", limit: 0 },
  { lock: "semaphore", limit: 3 },
];
const clients = 4;
/** Enough callers that the wait queue is never empty. */
const lanes = 12;
const workMs = 50;
const timeoutMs = 1000;
const maxPending = 3;
/** Each rate is the median of this many rounds. */
const rounds = 3;
/** Holds count between these times. At twice the capacity, the first call times out after two timeouts. */
const closedWindowMs = [1000, 6000];
const openWindowMs = [3000, 10_000];

/** Offers a mutex and a semaphore more calls than they can serve, each with a timeout, and measures the holds. */
export async function measureOverload({
  servers,
  base,
  isCompared,
  warmUp,
}: {
  readonly warmUp: number;
  readonly servers: string;
  readonly base: string;
  readonly isCompared: (library: LibraryName) => boolean;
}): Promise<Overloaded[]> {
  const proxies = await Promise.all(
    servers.split(",").map((server) => {
      const { hostname: host, port } = new URL(`tcp://${server}`);
      return FaultProxy.listen({ target: { host, port: Number(port) } });
    }),
  );
  try {
    const delayed = proxies.map(({ connectString }) => connectString).join(",");
    await using hosts = await startHosts(isCompared("curator") ? ["quorate", "curator"] : ["quorate"]);
    for (const host of hosts.all) await warmUpClient(host, servers, base, warmUp);
    await using client = await connect(delayed);
    const results: Overloaded[] = [];
    for (const addedMs of addedRoundTripsMs) {
      for (const proxy of proxies) proxy.delayMs = addedMs / 2;
      const roundTripMs = (await measure(100, 1, () => client.exists("/"))).p50Us / 1000;
      for (const { lock, limit } of locks) {
        for (const host of hosts.all) {
          const path = `${base}/${host.name}-${lock}-${addedMs}`;
          const workload = [clients, limit, workMs];
          let leastWarm: JitSample[] = [];
          const rateOf = async (command: string, ...numbers: number[]): Promise<number> => {
            const run = (): Promise<HoldRate> => host.ask(command, delayed, path, ...numbers);
            const [samples = []] = await warmRounds([run], rounds, warmUp);
            if (leastWarm.length === 0 || jitShareOf(samples) > jitShareOf(leastWarm)) leastWarm = samples;
            return median(samples.map(({ holdsPerSecond }) => holdsPerSecond));
          };
          const capacity = await rateOf("closedLoop", lanes, ...workload, ...closedWindowMs);
          const rateAt = (load: number, ...bound: number[]): Promise<number> => {
            const intervalUs = Math.round(1e6 / (load * capacity));
            return rateOf("openLoop", intervalUs, timeoutMs, ...workload, ...openWindowMs, ...bound);
          };
          const rates: number[] = [];
          for (const load of loads) rates.push(await rateAt(load));
          const boundedRate = host.name === "quorate" ? await rateAt(Math.max(...loads), maxPending) : undefined;
          results.push({ lock, library: host.name, roundTripMs, capacity, rates, boundedRate, leastWarm });
        }
      }
    }
    await client.delete(base, { recursive: true });
    return results;
  } finally {
    await Promise.all(proxies.map((proxy) => proxy[Symbol.asyncDispose]()));
  }
}

export function overloadTable(results: readonly Overloaded[]): string {
  const rows = results.map(({ lock, library, roundTripMs, capacity, rates, boundedRate, leastWarm }) => [
    lock,
    library,
    roundTripMs.toFixed(1),
    formatFigure(capacity),
    ...[...rates, boundedRate].map((rate) => (rate === undefined ? "" : `${Math.round((100 * rate) / capacity)}%`)),
    formatJitShare(leastWarm),
  ]);
  const head = [
    "Overload",
    "Client",
    "Round trip, ms",
    "Capacity, holds/s",
    ...loads.map((load) => `At ${load} times`),
    `At ${Math.max(...loads)} times, maxPending: ${maxPending}`,
    "JIT busy",
  ];
  return markdownTable([head, ...rows], { align: head.map((_, index) => (index < 2 ? "l" : "r")) });
}
