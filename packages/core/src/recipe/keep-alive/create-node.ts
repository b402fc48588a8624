import type { Stat } from "@quorate/protocol";
import type { Data } from "../../arguments/arguments.ts";
import { unknownStat } from "../../cache/cached-node.ts";
import { isPermanentError, isTransientError } from "../../errors/classify.ts";
import { ConnectionLossError, TooLargeError } from "../../errors/client-errors.ts";
import { hasUnknownOutcome } from "../../errors/outcome.ts";
import {
  BadVersionError,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
} from "../../errors/server-errors.ts";
import { coreOf, type Session } from "../../session/session.ts";
import { unlessAborted } from "../cleanup.ts";
import type { StoredForm } from "./data-adapter.ts";
import { type Creation, isSessionBound } from "./options.ts";
import { isOwnEphemeral, statOrNoAuth } from "./own-node.ts";
import { createProvisional, Ownership, takeOver } from "./ownership.ts";

export type CreateResult =
  | {
      readonly kind: "present";
      readonly path: string;
      readonly stat: Stat;
      /** Whether the node existed already, so that its data may differ from the given data. */
      readonly isAdopted: boolean;
      /** Whether the znode may be the work of another process or call. */
      readonly mayBeForeign: boolean;
      /** The server's error, if the node was taken over without the mark that its previous keeper looks for. */
      readonly unmarked?: Error;
    }
  | {
      readonly kind: "occupied";
      /** Undefined if the session has no read permission. */
      readonly stat: Stat | undefined;
      readonly error: NodeExistsError;
    };

/**
 * Creates the node in this session, and retries on connection loss. If a znode exists at the path, the result depends
 * on its owner:
 *
 * - The session's own znode, left by a lost response, is adopted.
 * - An older process's znode is replaced or taken over in one transaction.
 * - Another session's unreadable znode is never replaced.
 *
 * @param signal after it has aborted, no write is sent. The response to a write in flight is still awaited.
 * @throws the server's error; the error that ended the session; the signal's reason
 */
export async function createNode(
  session: Session,
  creation: Creation,
  stored: StoredForm,
  ownership: Ownership,
  signal: AbortSignal,
): Promise<CreateResult> {
  const { path, mode, options } = creation;
  const isProtected = mode === "ephemeral-sequential";
  let data = stored.next();
  const create = () =>
    session.create(path, data, { ...options, parents: "container", protected: isProtected, ...unlessAborted(signal) });
  /** The error of the attempt that went on to replace the znode, if that has succeeded. */
  let replacedAfter: NodeExistsError | undefined;
  for (let attempts = 0; ; attempts++) {
    try {
      const stat = ownership.hasYielded ? await createProvisional(session, creation, data, signal) : undefined;
      const created = stat === undefined ? await create() : { path, stat };
      ownership.claimed();
      // A protected create finds its znode after a lost response, possibly much later.
      if (isProtected) await ownership.readEdit(session, created.path, created.stat);
      return { kind: "present", ...created, isAdopted: false, mayBeForeign: false };
    } catch (caught) {
      // The servers check the parent's ACL first, so this error does not mean that the replacement is gone.
      const error = caught instanceof NoAuthError ? (replacedAfter ?? caught) : caught;
      // The next attempt finds out whether the create was applied.
      if (hasUnknownOutcome(error)) ownership.unconfirmed(data);
      signal.throwIfAborted();
      if (error instanceof ConnectionLossError) continue;
      // An earlier attempt may have created the znode, which a keeper that gave up now would leave behind.
      if (attempts > 0 && isTransientError(error)) {
        await coreOf(session).backOff(error, attempts - 1, signal);
        continue;
      }
      if (!(error instanceof NodeExistsError)) throw error;
      const stat = await statOrNoAuth(session, path);
      if (stat === undefined) {
        replacedAfter = undefined;
        continue;
      }
      const mayBeForeign = !ownership.isUnconfirmed;
      if (stat instanceof NoAuthError) {
        const isAdopted = isSessionBound(creation) && (await isOwnEphemeral(session, path));
        if (isAdopted) return { kind: "present", path, stat: unknownStat, isAdopted, mayBeForeign };
        const occupied = new NodeExistsError(error.serverCode, { op: "keep", path, cause: stat });
        return { kind: "occupied", stat: undefined, error: occupied };
      }
      const owner = await ownership.ownerOf(session, stat);
      if (owner === "self") {
        if (!mayBeForeign || ownership.isIntact(stat)) await ownership.readEdit(session, path, stat);
        return { kind: "present", path, stat, isAdopted: replacedAfter === undefined, mayBeForeign };
      }
      if (owner === "other") return { kind: "occupied", stat, error };
      if (ownership.isOfOwnSession(stat) && (await ownership.readEdit(session, path, stat))) {
        data = stored.next();
        continue;
      }
      if (isSessionBound(creation)) {
        replacedAfter = (await replace(session, creation, data, stat, ownership, signal)) ? error : undefined;
        ownership.replaced(stat);
        // The next attempt finds either our own znode or that of a faster client.
        continue;
      }
      try {
        const written = await takeOver(session, creation, data, stat, signal);
        ownership.claimed();
        return { kind: "present", path, stat: written, isAdopted: false, mayBeForeign: true };
      } catch (failure) {
        if (hasUnknownOutcome(failure)) ownership.unconfirmed(data);
        signal.throwIfAborted();
        if (needsRetry(failure)) continue;
        if (!isPermanentError(failure)) throw failure;
        return { kind: "present", path, stat, isAdopted: true, mayBeForeign: true, unmarked: failure as Error };
      }
    }
  }
}

/** Whether the next attempt has to read the path again. */
function needsRetry(error: unknown): boolean {
  return [NoNodeError, BadVersionError, NotEmptyError, ConnectionLossError].some((type) => error instanceof type);
}

/**
 * Deletes and creates in one transaction, so that no client sees the path empty. If the driver has no transactions,
 * this only deletes, and the next attempt creates.
 *
 * @returns whether the replacement is confirmed
 */
async function replace(
  session: Session,
  { path, options }: Creation,
  data: Data,
  stat: Stat,
  ownership: Ownership,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    if (!session.capabilities.has("transactions")) {
      await session.delete(path, { version: stat.version, ...unlessAborted(signal) });
      return false;
    }
    // The server checks versions but not czxids. A write or delete that the predecessor has in flight must not match
    // the new znode.
    const needsWrite = stat.version === 0 && !ownership.isOfOwnSession(stat);
    // Even after a response, only the next read identifies the new znode.
    ownership.unconfirmed(data);
    const swap = (initial: Data, withWrite: boolean): Promise<unknown> => {
      const steps = session.transaction().delete(path, { version: stat.version }).create(path, initial, options);
      return (withWrite ? steps.set(path, data) : steps).commit(unlessAborted(signal)).catch((error: unknown) => {
        // The data may not fit twice. A server runs no read during a transaction, so no client sees the empty znode.
        if (withWrite && initial !== null && error instanceof TooLargeError) return swap(null, true);
        // The new znode's ACL may forbid the write. If a late delete then removes the znode, the keeper recreates it.
        if (withWrite && error instanceof NoAuthError) return swap(data, false);
        throw error;
      });
    };
    await swap(data, needsWrite);
    return true;
  } catch (error) {
    if (!needsRetry(error)) throw error;
    return false;
  }
}
