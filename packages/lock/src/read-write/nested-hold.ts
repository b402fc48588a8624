import { type Created, NoNodeError } from "@quorate/core";
import { checkSequence, confirmSession, joinPath, sharePosition, znodeExists } from "@quorate/core/internal";
import { deleteOwnNode, NodeLease, type NodeLeaseOptions, retryInSession, type WaitQueue } from "@quorate/core/recipe";
import { formatSequence, sequenceOf } from "./layout.ts";
import type { SessionHold } from "./owned-holds.ts";

export interface NestedHoldOptions extends Pick<NodeLeaseOptions, "subject" | "resource" | "onSuspended" | "logger"> {
  /** The wait queue for the new hold's mode. */
  readonly queue: WaitQueue;
  readonly data: string;
}

/**
 * Creates a znode that sorts directly after another hold of the same owner and session, ahead of all waiters. No
 * contender is between the two, so the new hold is granted immediately. It shares the other hold's position and fencing
 * token, so later contenders still have higher tokens.
 *
 * @throws LeaseLostError if the other hold was lost before the new znode was created
 */
export async function createNestedHold(own: SessionHold, options: NestedHoldOptions): Promise<NodeLease> {
  const { queue, data, ...leaseOptions } = options;
  const { session, lease } = own;
  lease.assertHeld();
  const sequence = sequenceOf(lease.path);
  const prefix = queue.marker + formatSequence(sequence);
  const unshare = sharePosition(session, queue, sequence);
  let created: Created;
  // No closure here may refer to `lease`: each hold would retain the previous one for as long as the holds overlap.
  try {
    created = await retryInSession(session, () =>
      session.create(joinPath(queue.directory, prefix), data, { mode: "ephemeral-sequential", protected: true }),
    );
  } catch (error) {
    unshare();
    throw error instanceof NoNodeError ? lease.fence.gone(error) : error;
  }
  const { path, stat } = created;
  const remove = (): Promise<void> => deleteOwnNode(session, path).then(unshare);
  try {
    // If the other hold's znode was deleted before the create, a waiter may have the lock by now. This read follows the
    // create, so it detects that case.
    if (!(await znodeExists(session, lease.path))) throw lease.fence.gone();
    await checkSequence(session, { path, sequence: Number(path.slice(path.lastIndexOf(prefix) + prefix.length)) });
    await confirmSession(session);
  } catch (error) {
    await remove();
    throw error;
  }
  const { fencingToken } = lease;
  return new NodeLease({ session, path, czxid: stat.czxid, fencingToken, release: remove, ...leaseOptions });
}
