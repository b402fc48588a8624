import { readNewest } from "@quorate/core/recipe";
import type { SimulatedEnsemble } from "@quorate/testing/simulation";
import { connected } from "./connected.ts";

/** The JSON that the servers hold. A writer cannot tell: a request of its killed predecessor may arrive after its own last one. */
export async function storedValue(zookeeper: SimulatedEnsemble, path: string): Promise<unknown> {
  await using client = await connected(zookeeper);
  const node = await readNewest(client, path, {});
  return JSON.parse(Buffer.from(node?.data ?? []).toString());
}
