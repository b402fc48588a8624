import type { Client } from "@quorate/core";
import { type Shard, Shards } from "@quorate/shards";
import type { Backend } from "../backend.ts";
import { jobs } from "../jobs/index.ts";
import { jobPath, shardsPath } from "../paths.ts";
import type { Tenant } from "../tenant.ts";
import { openCatalog } from "./catalog.ts";
import { ownTenants, shardCount } from "./owner.ts";
import { runWithRestarts } from "./restart.ts";

/** Runs the jobs of this process's share of the tenants, until the client drains. */
export async function runWorker(client: Client, backend: Backend): Promise<void> {
  async function runJobs(lease: Shard, tenant: Tenant, stopping: AbortSignal): Promise<void> {
    const running = Object.entries(jobs).map(([name, job]) =>
      runWithRestarts(
        (signal) => job({ client, backend, tenant, path: jobPath(tenant, name), lease, signal }),
        stopping,
        (error, delayMs) =>
          client.logger.error(`job ${name} of tenant ${tenant.id} failed; restarting it in ${delayMs} ms`, { error }),
      ),
    );
    await Promise.all(running);
  }

  const catalog = await openCatalog(client);
  const stop = new AbortController();
  const owning = new Shards(client, shardsPath, { count: shardCount }).run(
    (shard) => ownTenants(shard, catalog, (tenant, signal) => runJobs(shard, tenant, signal)),
    { signal: stop.signal },
  );
  try {
    await Promise.race([owning, catalog.ended]);
  } finally {
    stop.abort(); // a worker whose catalog has ended would miss every change, so it hands its shards over
    await catalog.close();
    await owning;
  }
}
