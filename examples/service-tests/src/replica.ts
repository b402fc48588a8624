import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group, watchAlive } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import * as z from "zod";

/** One replica of a billing service, which uses the five main recipes. */
export interface Replica {
  /** What the replica has done and seen, oldest first. */
  readonly log: readonly string[];
  readonly limit: () => number;
  readonly peers: () => string[];
  /** Computes an invoice under the lock, and stores it. */
  readonly bill: (compute: () => Promise<string>) => Promise<void>;
  readonly stop: () => Promise<void>;
}

export async function startReplica(connectString: string, id: string, isHealthy: () => boolean): Promise<Replica> {
  const log: string[] = [];
  const client = await connect(connectString, { logger: false });

  const schema = z.object({ limit: z.number().positive() });
  const config = await ConfigWatcher.open(client, "/config", { schema, default: { limit: 10 } });
  config.on("invalid", () => log.push("invalid configuration"));

  const healthCheck = { check: isHealthy, intervalMs: 200 };
  const registry = new ServiceRegistry(client);
  await registry.register({ name: "billing", id, address: `${id}.internal`, port: 8080, healthCheck });
  const peers = await registry.discover("billing");
  await new Group(client, "/members").join(id, null, { healthCheck });

  const stopping = new AbortController();
  async function watchMembers(): Promise<void> {
    const changes = watchAlive(client, "/members", { mode: "children", graceMs: 500, signal: stopping.signal });
    for await (const { path, status } of changes) log.push(`${path} ${status}`);
  }
  const watching = watchMembers();

  const leading = new LeaderLatch(client, "/leader").run(async (term) => {
    log.push("leading");
    await term.ended;
    log.push("stopped leading");
  });

  const mutex = new Mutex(client, "/locks/invoices");
  return {
    log,
    limit: () => config.value.limit,
    peers: () => peers.instances.map((instance) => instance.id).sort(),
    bill: (compute) =>
      mutex.run(async (lease) => {
        const invoice = await compute();
        await lease.transaction().create(`/invoice-${invoice}`).commit();
      }),
    async stop() {
      stopping.abort();
      await Promise.all([watching, leading, client.shutdown({ minDurationMs: 0 })]);
    },
  };
}
