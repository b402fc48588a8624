import { type Client, connect, digestAcl } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import * as z from "zod";
import { testLogger } from "../../../../test/support/logger.ts";
import { sleep } from "../../../../test/support/sleep.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";

export interface Fixture {
  readonly world: World;
  readonly ensemble: ReturnType<World["ensemble"]>;
  readonly client: Client;
  /** The warnings and errors that configurations have logged. */
  readonly warnings: string[];
}

export const sessionTimeoutMs = 6_000;

/** Runs a test in virtual time, with `{ size: 1 }` at `/app`. */
export function withConfig(callback: (fixture: Fixture) => Promise<void>) {
  return simulate({ seed: 1 }, async (world) => {
    const warnings: string[] = [];
    const warn = (message: string): void => void (message.startsWith("config ") && warnings.push(message));
    const logger = testLogger({ warn, error: warn });
    const ensemble = world.ensemble({ members: 1 });
    await using client = await connect(ensemble.connectString, { logger, sessionTimeoutMs });
    await client.create("/app", '{"size":1}');
    await callback({ world, ensemble, client, warnings });
  });
}

export const readers: [string, (client: Client, options?: object) => Promise<ConfigWatcher | ConfigTree>][] = [
  ["ConfigWatcher", (client, options) => ConfigWatcher.open(client, "/app", options)],
  ["ConfigTree", (client, options) => ConfigTree.open(client, "/app", options)],
];

/** An ACL change triggers no watch, so a write precedes it. */
export async function revokeRead(client: Client, path = "/app"): Promise<void> {
  await Promise.all([client.set(path, '{"size":2}'), client.setAcl(path, [digestAcl("ann", "secret")])]);
}

/** A schema that takes `delayMs(size)` of virtual time to accept a value. */
export function slowSchema(delayMs: (size: number) => number) {
  const validate = async (input: unknown) => {
    const value = z.object({ size: z.number() }).parse(input);
    await sleep(delayMs(value.size));
    return { value };
  };
  return { "~standard": { version: 1, vendor: "test", validate } } as const;
}
