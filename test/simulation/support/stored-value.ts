import { readNewest } from "@quorate/core/recipe";
import type { SimulatedEnsemble } from "@quorate/testing/simulation";
import { connected } from "./connected.ts";

/**
 * The JSON value on the servers. A writer cannot know it, because a request of its killed predecessor can arrive after
 * its own last one.
 */
export async function storedValue(zookeeper: SimulatedEnsemble, path: string): Promise<unknown> {
  await using client = await connected(zookeeper);
  const node = await readNewest(client, path, {});
  return JSON.parse(Buffer.from(node?.data ?? []).toString());
}
