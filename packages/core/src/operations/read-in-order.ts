import { NoAuthError } from "../errors/server-errors.ts";
import type { ZnodeOperations } from "./znode-operations.ts";

/**
 * Pipelines reads or syncs, so that each result is at least as recent as the previous one. `Promise.all()` does not
 * ensure that: each request is retried by itself, and a server can throttle one request and process the next.
 *
 * Takes one round trip. If any read of `sender` was sent late meanwhile, all but the first are sent again, one at a
 * time. Pipelining them again might never succeed on an overloaded server.
 *
 * @param reads must send their requests through `sender`. A retry loop belongs around the whole call.
 */
export async function readInOrder<Results extends unknown[]>(
  sender: ZnodeOperations,
  reads: [...{ [Index in keyof Results]: () => Promise<Results[Index]> }],
): Promise<Results> {
  const before = sender["executor"].lateReads;
  const pending = reads.map((read) => read());
  let results: unknown[];
  try {
    results = await Promise.all(pending);
  } catch (error) {
    if (!(error instanceof NoAuthError)) throw error;
    // This error is a result too. If its read came too early, the ACL may have changed since.
    await Promise.allSettled(pending);
    if (sender["executor"].lateReads === before) throw error;
    results = [await pending[0]];
  }
  if (sender["executor"].lateReads !== before)
    for (const [index, read] of reads.entries()) if (index > 0) results[index] = await read();
  return results as Results;
}
