import { setTimeout as sleep } from "node:timers/promises";
import { type CachedNode, type Client, NoNodeError, NotEmptyError, type Znode } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import { configPath, configsPath, dataPath, historyPath, parseDataName } from "../paths.ts";
import { decode, documentSchema } from "../tenant.ts";

const timeoutMs = 10_000;

function mentions(znode: Znode | CachedNode | undefined, generation: string): boolean {
  return Buffer.from(znode?.data ?? []).includes(generation);
}

/**
 * Whether neither the document nor a version in its history has the generation. A removal deletes both. After a mistake,
 * such as a document that was deleted or replaced by hand, the history remains, so a rollback finds the data intact.
 */
async function isRemoved(client: Client, id: string, generation: string): Promise<boolean> {
  // The cache may not have a new tenant yet, so only reads after a quorum sync decide.
  await client.sync(configsPath, { quorum: true, timeoutMs });
  const versions = (await ignoreNoNode(client.children(historyPath(id), { timeoutMs }))) ?? [];
  const paths = [configPath(id), ...versions.map((name) => `${historyPath(id)}/${name}`)];
  const znodes = await Promise.all(paths.map((path) => ignoreNoNode(client.get(path, { timeoutMs }))));
  const [config] = znodes;
  // Workers may still use the last valid value, which can be older than the history.
  if (config !== undefined && !documentSchema.safeParse(decode(config.data)).success) return false;
  return !znodes.some((znode) => mentions(znode, generation));
}

async function deleteIfRemoved(client: Client, name: string, id: string, generation: string): Promise<void> {
  if (!(await isRemoved(client, id, generation))) return;
  await client.delete(`${dataPath}/${name}`, { recursive: true, timeoutMs });
  client.logger.info(`deleted the data of the removed tenant ${name}`);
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
      if (signal.aborted || tenant === undefined || mentions(configs.get(tenant.id), tenant.generation)) continue;
      await deleteIfRemoved(client, name, tenant.id, tenant.generation).catch((error: unknown) => {
        // A job is still stopping, or another sweeper was faster. The next pass retries after any error.
        if (error instanceof NotEmptyError || error instanceof NoNodeError) return;
        client.logger.warn(`failed to delete the data of tenant ${tenant.id}`, { error });
      });
    }
    await sleep(intervalMs, undefined, { signal }).catch(() => {}); // rejects only for the abort, which ends the loop
  }
}
