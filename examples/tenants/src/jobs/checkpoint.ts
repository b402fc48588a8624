import type { JobContext } from "./job.ts";

/** Returns the saved position, or 0 at the job's first start. Call it before `saveCheckpoint()`: it creates the znode. */
export async function loadCheckpoint({ client, path, signal }: JobContext): Promise<number> {
  const options = { signal, timeoutMs: 10_000 };
  if (!(await client.exists(path, options))) await client.create(path, "0", { ...options, parents: true });
  const { data } = await client.get(path, options);
  return Number(Buffer.from(data ?? []).toString());
}

/**
 * The transaction is fenced, so a former owner cannot overwrite its successor's position. It takes no signal, so that a
 * job can still save its progress while its shard moves.
 */
export async function saveCheckpoint({ lease, path }: JobContext, position: number): Promise<void> {
  await lease.transaction().set(path, String(position)).commit({ timeoutMs: 10_000 });
}
