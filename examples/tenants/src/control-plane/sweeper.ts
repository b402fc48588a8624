import { setTimeout as sleep } from "node:timers/promises";
import { type CachedNode, type Client, NoNodeError, NotEmptyError, type Znode } from "@quorate/core";
import { configPath, configsPath, dataPath, parseDataName } from "../paths.ts";
import { decode, documentSchema } from "../tenant.ts";

const generationSchema = documentSchema.pick({ generation: true });
const timeoutMs = 10_000;

/** A document without a readable generation proves nothing, so its tenant keeps all data. */
function isRemoved(generation: string, config: Znode | CachedNode | undefined): boolean {
  if (config === undefined) return true;
  const current = generationSchema.safeParse(decode(config.data));
  return current.success && current.data.generation !== generation;
}

async function deleteIfRemoved(client: Client, name: string, id: string, generation: string): Promise<void> {
  // The cache may not have a new tenant yet, so only a read after a quorum sync decides.
  await client.sync(configsPath, { quorum: true, timeoutMs });
  const config = await client.get(configPath(id), { timeoutMs }).catch((error: unknown) => {
    if (error instanceof NoNodeError) return undefined;
    throw error;
  });
  if (isRemoved(generation, config)) await client.delete(`${dataPath}/${name}`, { recursive: true, timeoutMs });
}

/**
 * Deletes the data of removed tenants, until `signal` aborts. It keeps no list of removals, so it also finds the znodes
 * that a crashed sweeper has left, or that a paused worker has recreated. A generation never returns, so any number of
 * sweepers can run without a lock.
 */
export async function runSweeper(client: Client, signal: AbortSignal, intervalMs = 5_000): Promise<void> {
  await using configs = await client.cache(configsPath, { mode: "children" });
  await using directories = await client.cache(dataPath, { mode: "children" });
  while (!signal.aborted) {
    for (const name of directories.children(dataPath)) {
      const tenant = parseDataName(name);
      if (signal.aborted || tenant === undefined || !isRemoved(tenant.generation, configs.get(tenant.id))) continue;
      await deleteIfRemoved(client, name, tenant.id, tenant.generation).catch((error: unknown) => {
        // A job is still stopping, or another sweeper was faster. The next pass retries after any error.
        if (error instanceof NotEmptyError || error instanceof NoNodeError) return;
        client.logger.warn(`failed to delete the data of tenant ${tenant.id}`, { error });
      });
    }
    await sleep(intervalMs, undefined, { signal }).catch(() => {}); // rejects only for the abort, which ends the loop
  }
}
