import { znodePath } from "@quorate/core";
import type { JobContext } from "./job.ts";

/** A position means nothing in another source, so each source has its own znode. */
const checkpointPath = ({ path }: JobContext, source: string): string => path + znodePath`/${source}`;

/** Returns the saved position in `source`, or 0 for a new source. Call it before `saveCheckpoint()`: it creates the znode. */
export async function loadCheckpoint(job: JobContext, source: string): Promise<number> {
  const { client, signal } = job;
  const path = checkpointPath(job, source);
  const options = { signal, timeoutMs: 10_000 };
  if (!(await client.exists(path, options))) await client.create(path, "0", { ...options, parents: true });
  const { data } = await client.get(path, options);
  return Number(Buffer.from(data ?? []).toString());
}

/**
 * The transaction is fenced, so a former owner cannot overwrite its successor's position. It takes no signal, so that a
 * job can still save its progress while its shard moves.
 */
export async function saveCheckpoint(job: JobContext, source: string, position: number): Promise<void> {
  await job.lease.transaction().set(checkpointPath(job, source), String(position)).commit({ timeoutMs: 10_000 });
}
