import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ZooKeeperEnsemble } from "@quorate/testing";
import { markdownTable } from "markdown-table";
import type { Scenario } from "../../processes/exiting-holder.ts";
import { startHolder } from "../../support/process/exiting-holder.ts";
import { makeCertificates } from "../../support/security/certificates.ts";
import { median } from "../measure.ts";

export interface Failover {
  readonly name: string;
  readonly medianMs: number;
  readonly maxMs: number;
}

const sessionTimeoutMs = 10_000;

/**
 * Measures the time from an uncaught exception in a lock's holder until a waiter in another process has the lock.
 * Starts its own servers, because it needs a TLS port.
 */
export async function measureFailover(rounds: number): Promise<Failover[]> {
  const { ca, server } = await makeCertificates();
  await using ensemble = await ZooKeeperEnsemble.start({ nodes: 3, tickTimeMs: 2000, tls: { ...server, ca } });
  const servers = await ensemble.directConnectString();
  const path = "/failover";
  const state = "requests in flight";
  const cases: Readonly<Record<string, Partial<Scenario>>> = {
    "`closeOnExit`": { options: { sessionTimeoutMs } },
    "`closeOnExit`, 100 writes in flight": { options: { sessionTimeoutMs }, state },
    "`closeOnExit`, 100 writes in flight, TLS": {
      servers: ensemble.secureConnectString,
      options: { sessionTimeoutMs, tls: { ca } },
      state,
    },
    "default, session of 10 s": { options: { sessionTimeoutMs, closeOnExit: false } },
  };
  await using client = await connect(servers);
  const results: Failover[] = [];
  for (const [name, scenario] of Object.entries(cases)) {
    const timesMs: number[] = [];
    for (let round = 0; round < rounds; round++) {
      await using holder = await startHolder({ servers, ...scenario, path, ending: "throw", slowdown: 1 });
      const acquired = new Mutex(client, path).acquire();
      while ((await client.children(path)).length < 2) await pause(10);
      const start = performance.now();
      holder.type("\n");
      const lease = await acquired;
      timesMs.push(performance.now() - start);
      await lease.release();
    }
    results.push({ name, medianMs: median(timesMs), maxMs: Math.max(...timesMs) });
  }
  return results;
}

export function failoverTable(results: readonly Failover[]): string {
  const rows = results.map(({ name, medianMs, maxMs }) => [name, medianMs.toFixed(0), maxMs.toFixed(0)]);
  return markdownTable([["Failover after a crash", "p50, ms", "max, ms"], ...rows], { align: ["l", "r", "r"] });
}
