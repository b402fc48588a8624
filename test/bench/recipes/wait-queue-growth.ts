import { markdownTable } from "markdown-table";
import { median } from "../measure.ts";
import type { CompareOptions } from "./compare.ts";
import { nodeHost } from "./hosts.ts";

/** The client's CPU time until every waiter of one lock has acquired it. */
export interface WaitQueueCost {
  readonly waiters: number;
  readonly cpuMs: number;
}

const lengths = [500, 5_000];

/** Alternates between a short and a long wait queue on one client. The first round is a warm-up. */
export async function measureWaitQueueGrowth({ servers, base, rounds }: CompareOptions): Promise<WaitQueueCost[]> {
  await using host = nodeHost("quorate", "quorate-host.ts");
  const lines = lengths.map((waiters) => ({ waiters, samplesMs: [] as number[] }));
  for (let round = 0; round <= rounds; round++) {
    for (const { waiters, samplesMs } of lines) {
      const { cpuUsPerOp } = await host.measure("cycles", servers, base, [1, 1, waiters, waiters, 0]);
      if (round > 0) samplesMs.push((cpuUsPerOp * waiters) / 1000);
    }
  }
  return lines.map(({ waiters, samplesMs }) => ({ waiters, cpuMs: median(samplesMs) }));
}

export function lineGrowthTable(costs: readonly WaitQueueCost[]): string {
  const shortestMs = costs[0]?.cpuMs ?? Number.NaN;
  const rows = costs.map(({ waiters, cpuMs }) => [String(waiters), cpuMs.toFixed(0), (cpuMs / shortestMs).toFixed(1)]);
  return markdownTable([["waiters of one client", "CPU ms of all", "times the first"], ...rows], { align: "r" });
}
