/**
 * Asks the leader whether a directory has other children than those listed. The leader validates writes against its own
 * tree, and rejects the delete of a directory that is not empty. So a transaction deletes the listed znodes and then
 * their directory. Its last operation always fails, so it changes nothing and triggers no watch.
 *
 * @module
 */
import type { MultiOperation } from "@quorate/protocol";
import { isTransientError } from "../../../errors/classify.ts";
import { TooLargeError } from "../../../errors/client-errors.ts";
import { NoAuthError, NoNodeError, NotEmptyError, ServerError } from "../../../errors/server-errors.ts";
import { batched, coreOf, type Session } from "../../../session/session.ts";
import { sessionLocal } from "../../../session/session-local.ts";
import { parentPath } from "../../../znode/path.ts";

/**
 * - `same`: the leader has exactly these znodes.
 * - `more`: the directory has a further child, which may be newer than the listing.
 * - `changed`: the listing is out of date.
 * - `denied`: an ACL forbids a delete.
 * - `unavailable`: the transaction is not possible, usually because it is too large.
 */
export type LeaderResult = "same" | "more" | "changed" | "denied" | "unavailable";

interface Question {
  /** Each znode precedes its parent, and the directory is last. */
  readonly paths: readonly string[];
  readonly resolve: (result: LeaderResult) => void;
  readonly reject: (error: unknown) => void;
}

export const maxDeletes = 256;

/** The last operation checks this path below the directory that was just deleted, where no znode can exist. */
export const dryRunSuffix = "/_check_/x";

const pendingOf = sessionLocal((): Question[] => []);

/**
 * The questions of one tick share a transaction.
 *
 * @param descendants each before its parent
 * @throws a transient error; the error that ended the session
 */
export function askLeader(session: Session, directory: string, descendants: readonly string[]): Promise<LeaderResult> {
  if (descendants.length >= maxDeletes) return Promise.resolve("unavailable");
  const pending = pendingOf(session);
  return new Promise((resolve, reject) => {
    const count = pending.push({ paths: [...descendants, directory], resolve, reject });
    if (count === 1) batched(session).schedule(() => sendInGroups(session, pending.splice(0)));
  });
}

function sendInGroups(session: Session, questions: readonly Question[]): void {
  let group: Question[] = [];
  let deletes = 0;
  for (const question of questions) {
    if (deletes + question.paths.length > maxDeletes) {
      void send(session, group);
      [group, deletes] = [[], 0];
    }
    group.push(question);
    deletes += question.paths.length;
  }
  void send(session, group);
}

async function send(session: Session, questions: readonly Question[]): Promise<void> {
  const paths = questions.flatMap((question) => question.paths).map((path) => session.chroot.toServer(path));
  const operations = paths.map((path): MultiOperation => ({ op: "delete", path, version: -1 }));
  operations.push({ op: "check", path: `${paths.at(-1)}${dryRunSuffix}`, version: -1 });
  const error: unknown = await coreOf(session)
    .request({ op: "multi", operations })
    .catch((reason: unknown) => reason);

  if (isTransientError(error) || !(error instanceof ServerError || error instanceof TooLargeError)) {
    for (const { reject } of questions) reject(error);
    return;
  }
  const failedAt = error instanceof ServerError ? error.index : undefined;
  const deniedPath = error instanceof NoAuthError && failedAt !== undefined ? paths[failedAt] : undefined;
  let start = 0;
  for (const question of questions) {
    const end = start + question.paths.length;
    // The ACL that decides is the parent's, so the result holds for all siblings.
    if (deniedPath !== undefined && parentPath(deniedPath) === parentPath(paths[end - 1] as string))
      question.resolve("denied");
    else if (failedAt === undefined ? questions.length > 1 : failedAt < start) void send(session, [question]);
    else if (failedAt !== undefined && failedAt >= end) question.resolve("same");
    else if (error instanceof NotEmptyError && failedAt === end - 1) question.resolve("more");
    else if (error instanceof NotEmptyError || error instanceof NoNodeError) question.resolve("changed");
    else question.resolve(error instanceof NoAuthError ? "denied" : "unavailable");
    start = end;
  }
}
