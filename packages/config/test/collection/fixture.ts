import { type Client, connect, digestAcl } from "@quorate/core";
import { type EnsembleSettings, type SimulatedEnsemble, simulate, type World } from "@quorate/testing/simulation";
import * as z from "zod";
import { testLogger } from "../../../../test/support/logger.ts";
import { sleep } from "../../../../test/support/sleep.ts";
import type { ConfigCollection } from "../../src/index.ts";

export const schema = z.object({ rate: z.number() });
/** A validation takes `rate` seconds. */
export const slowSchema = schema.refine(({ rate }) => sleep(rate * 1_000).then(() => true));
export const adminOnly = [digestAcl("admin", "secret")];

interface Context {
  readonly client: Client;
  readonly admin: Client;
  readonly world: World;
  readonly ensemble: SimulatedEnsemble;
  /** The messages of the client's configurations, at the level `info` and above. */
  readonly logged: readonly string[];
}

/** Runs a test in virtual time, with the valid children `a` and `b` of `/t`. */
export function withChildren(run: (context: Context) => Promise<void>, settings?: EnsembleSettings): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const logged: string[] = [];
    const log = (message: string): void => {
      if (message.startsWith("config ")) logged.push(message);
    };
    const ensemble = world.ensemble({ members: 1, ...settings });
    const logger = testLogger({ info: log, warn: log, error: log });
    await using client = await connect(ensemble.connectString, { logger });
    await using admin = await connect(ensemble.connectString);
    await admin.addAuth({ scheme: "digest", username: "admin", password: "secret" });
    await admin.create("/t/a", '{"rate":1}', { parents: true });
    await admin.create("/t/b", '{"rate":2}');
    await run({ client, admin, world, ensemble, logged });
  });
}

/** Creates `/t/n0` and the following children in one transaction. */
export async function createMany(client: Client, count: number, data = '{"rate":0}'): Promise<void> {
  const transaction = client.transaction();
  for (let index = 0; index < count; index++) transaction.create(`/t/n${index}`, data);
  await transaction.commit();
}

export function changesOf<Value>(collection: ConfigCollection<Value>): unknown[] {
  const changes: unknown[] = [];
  collection.on("change", ({ type, key, value, previous }) => changes.push([type, key, value, previous]));
  return changes;
}
