/**
 * A restore from a backup revives the ephemeral znodes that a surviving session has deleted since the backup. They
 * would block their locks until the session ends. Servers do not announce a restore, so a session checks after each
 * reconnect.
 *
 * @module
 */

import type { Logger } from "../diagnostics/logger.ts";
import { isTransientAcrossSessions, isTransientError } from "../errors/classify.ts";
import { SessionExpiredError } from "../errors/client-errors.ts";
import { BadVersionError, catchNoAuth, ignoreNoNode, NoNodeError } from "../errors/server-errors.ts";
import type { Route } from "../operations/route.ts";
import { parentPath } from "../znode/path.ts";
import { type EphemeralLedger, hasUniqueName } from "./ephemeral-ledger.ts";
import { listSiblings } from "./list-ephemerals.ts";

/** The part of a session that the check needs. */
interface ResumedSession
  extends Required<Pick<Route, "request" | "capabilities" | "sessionId" | "connected" | "backOff">> {
  /** Changes with each connection. */
  readonly info: unknown;
  readonly logger: Logger;
  readonly ephemerals: EphemeralLedger;
}

/** Deletes the session's ephemeral znodes that are missing from its ledger. Never rejects. */
export async function deleteRevivedEphemerals(session: ResumedSession): Promise<void> {
  const { info: connection, ephemerals: ledger } = session;
  // After a disconnect, the check of the next connection takes over.
  const isCurrent = (): boolean => session.connected && session.info === connection;
  for (let failures = 0; isCurrent(); failures++) {
    try {
      const paths = (await findCandidates(session)).filter((path) => !ledger.mayOwn(path) || ledger.isDisputed(path));
      await Promise.all(paths.map((path) => deleteIfRevived(session, path)));
      return ledger.checked();
    } catch (error) {
      if (!isCurrent() || error instanceof SessionExpiredError) return;
      if (!isTransientError(error)) {
        return session.logger.warn("failed to check for ephemeral znodes that a restore has revived", { error });
      }
      await session.backOff(error, failures);
    }
  }
}

/** Without `getEphemerals`, only the paths that the ledger remembers as deleted can be found. */
async function findCandidates(session: ResumedSession): Promise<readonly string[]> {
  if (session.capabilities.has("ephemerals")) {
    return (await session.request({ op: "getEphemerals", prefixPath: "/" })).ephemerals;
  }
  const deleted = [...session.ephemerals.recentlyDeleted];
  const found = [...new Set(deleted.map(parentPath))].map(async (directory) => {
    const paths = deleted.filter((path) => parentPath(path) === directory);
    const listed = await catchNoAuth(listSiblings(session, paths));
    if (listed === "unreadable") return paths;
    const existing = new Set(listed);
    return paths.filter((path) => existing.has(path));
  });
  return (await Promise.all(found)).flat();
}

async function deleteIfRevived(session: ResumedSession, path: string): Promise<void> {
  const found = await catchNoAuth(ignoreNoNode(session.request({ op: "exists", path, watch: false })));
  if (found === "unreadable") {
    // Without read permission, only the server's list or a unique name proves that the znode belongs to this session.
    if (!session.capabilities.has("ephemerals") && !hasUniqueName(path)) {
      return session.logger.warn(`left ${path} in place: cannot determine its owner without read permission`);
    }
  } else if (found === undefined || found.stat.ephemeralOwner !== session.sessionId) return;
  // The delete is sent in this tick, so it precedes every create that the ledger does not know of.
  if (session.ephemerals.mayOwn(path)) {
    return session.logger.warn(`left ${path} in place: it may have been deleted earlier, but it may also be in use`);
  }
  try {
    await session.request({ op: "delete", path, version: found === "unreadable" ? -1 : found.stat.version });
    session.logger.warn(`deleted ${path}: it was released earlier, and a restore from a backup has revived it`);
  } catch (error) {
    if (error instanceof NoNodeError) return;
    if (error instanceof BadVersionError) return deleteIfRevived(session, path);
    if (isTransientAcrossSessions(error) || !session.connected) throw error;
    session.logger.error(`failed to delete ${path}, which a restore from a backup has revived`, { error });
  }
}
