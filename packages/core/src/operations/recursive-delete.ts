import { linkSignals } from "../async/abort.ts";
import { withOutcome } from "../errors/outcome.ts";
import { ignoreNoNode, NotEmptyError } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";
import { type RecipeKind, recognizeContender } from "../znode/contender-kinds.ts";
import { joinPath } from "../znode/path.ts";
import { type RequestExecutor, withWriteDeadline } from "./request-executor.ts";
import type { BasicOperations, VersionOptions } from "./znode-types.ts";

/** A recursive delete outlasts a burst of creates that is shorter than this. */
const maxRefillMs = 5_000;

/** The maximum number of deletes in flight for each parent. */
const maxConcurrentDeletes = 128;

/** Deletes a subtree, deepest first. Tolerates other clients creating and deleting descendants concurrently. */
export function deleteRecursively(
  operations: BasicOperations,
  path: string,
  options: VersionOptions,
  client: RequestExecutor["client"],
): Promise<void> {
  return withWriteDeadline(options, { op: "delete", path, client }, (limits) => {
    // After one branch has given up, the others must not go on deleting.
    const failed = new AbortController();
    linkSignals(failed, limits.signal);
    const callOptions = { ...limits, signal: failed.signal };
    let mayHaveDeleted = false;
    // Contenders also recreate a directory that was deleted, so this outlives one call of `remove()`.
    const emptied = new Set<string>();
    const refilled = ({ serverCode }: NotEmptyError, node: string, cause: string): NotEmptyError =>
      new NotEmptyError(serverCode, {
        op: "delete",
        path: node,
        reason: `${cause}; part of ${path} is already deleted`,
      });
    const empty = async (node: string, notEmpty: NotEmptyError): Promise<void> => {
      const children = await operations.children(node, callOptions);
      const contenders = children.flatMap((name) => {
        const contender = recognizeContender(joinPath(node, name));
        return contender?.prefix === "protected" ? [{ name, ...contender }] : [];
      });
      const [rejoined] = emptied.has(node) ? contenders : [];
      if (rejoined !== undefined) throw refilled(notEmpty, node, rejoinAdvice(rejoined.kind));
      emptied.add(node);
      // The holder is last, so that no waiter acquires the lock just before its own znode is deleted.
      const last = new Set(contenders.sort((a, b) => b.sequence - a.sequence).map(({ name }) => name));
      const names = [...children.filter((name) => !last.has(name)), ...last];
      mayHaveDeleted ||= names.length > 0;
      for (let start = 0; start < names.length; start += maxConcurrentDeletes) {
        await Promise.all(
          names.slice(start, start + maxConcurrentDeletes).map((name) => ignoreNoNode(remove(joinPath(node, name)))),
        );
      }
    };
    const remove = async (node: string, version?: number): Promise<void> => {
      let refilledAt = Number.POSITIVE_INFINITY;
      let listedAt = 0;
      for (let round = 0; ; round++) {
        try {
          return await operations.delete(node, version === undefined ? callOptions : { ...callOptions, version });
        } catch (error) {
          if (!(error instanceof NotEmptyError)) throw error;
          // The first round does not count, because a large tree takes long to empty.
          if (round === 1) refilledAt = timers.performance.now();
          // Children that the last listing missed were created after it.
          if (listedAt - refilledAt > maxRefillMs) {
            throw refilled(error, node, "other clients keep creating them, so stop those first");
          }
          listedAt = timers.performance.now();
          await ignoreNoNode(empty(node, error));
        }
      }
    };
    return remove(path, options.version).catch((error: unknown) => {
      failed.abort(error);
      throw mayHaveDeleted ? withOutcome(error, "unknown") : error;
    });
  });
}

function rejoinAdvice(kind: RecipeKind): string {
  switch (kind) {
    case "leader latch":
      return "candidates have rejoined this election, so stop them first";
    case "schedule":
    case "group of shards":
      return `processes have rejoined this ${kind}, so stop them first`;
    case "mutex":
    case "read-write lock":
    case "semaphore":
    case "kazoo lock":
      return "contenders have rejoined this lock, so stop them first, or release a stuck lock with 'quorate unlock --force'";
  }
}
