import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";

/** After this many new keys, a predicted directory joins its contender's transaction. */
export const streakKeys = 260;

/** Locks enough new keys below `parent` that the client predicts the directory of the next one. */
export async function lockNewKeys(client: Client, parent: string, count = 4): Promise<void> {
  for (let key = 1; key <= count; key++) await new Mutex(client, `${parent}/earlier-${key}`).run(() => {});
}

/** Adds a semaphore's waiter that never takes its turn, so that later ones can only be admitted out of turn. */
export async function addStalledWaiter(client: Client, path: string, limit: number, permits = 1): Promise<string> {
  const name = `_c_stalled-of${limit}-${"f".repeat(16)}-${permits}-lock-`;
  const options = { mode: "ephemeral-sequential", parents: "container" } as const;
  return (await client.create(`${path}/locks/${name}`, "", options)).path;
}
