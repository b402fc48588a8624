import { type Logger, NoAuthError, NodeExistsError, NoNodeError, TooLargeError } from "@quorate/core";
import { isPromise, joinPath } from "@quorate/core/internal";
import { retryInSession } from "@quorate/core/recipe";
import type { Claim, Completion, ReadItem } from "./claim.ts";
import type { QueueClock } from "./clock.ts";
import { type Details, encodeDetails } from "./details.ts";
import { isQuotaExceeded } from "./errors.ts";
import { type ItemNamer, jobIdOf, moveDigits, tokenGeneratorForMove } from "./item-name.ts";
import { freeingKey } from "./keys.ts";
import type { Layout } from "./layout.ts";
import type { Effects, RecordedWrites } from "./recorded-writes.ts";
import type { Sweeper } from "./sweeper.ts";

export interface Destination {
  readonly directory: "items" | "failed";
  readonly attempts: number;
  readonly delayMs?: number | undefined;
  /** Stored with a dead letter. */
  readonly reason?: string | undefined;
}

/** How long a consumer skips an item that it could not move, milliseconds. */
export const unmovableMs = 30_000;

/** Whether a move failed because the servers have no space for the copy. */
export function isUnmovable(error: unknown): boolean {
  return isQuotaExceeded(error) || error instanceof TooLargeError;
}

export interface RequeuerParts {
  readonly layout: Layout;
  readonly clock: QueueClock;
  readonly namer: ItemNamer;
  readonly sweeper: Sweeper;
  readonly logger: Logger;
}

/** Deletes a claimed item, or moves it to the end of the queue or to the dead letters. */
export class Requeuer {
  readonly #parts: RequeuerParts;

  constructor(parts: RequeuerParts) {
    this.#parts = parts;
  }

  /** Deletes the item and frees its key, in one transaction with the operations that `add` adds. */
  remove(read: ReadItem, claim: Claim, add: (writes: RecordedWrites) => unknown): Promise<Completion> {
    if (read.key === undefined) return claim.complete(add);
    return freeingKey(this.#parts.layout, read, (free) =>
      // The key comes last, so that the index in an error counts only the caller's operations.
      claim.complete((writes) => {
        const added = add(writes);
        return isPromise(added) ? added.then(() => free(writes)) : free(writes);
      }),
    );
  }

  /** If the servers have no space for a dead letter with its details, it loses its reason, and then its key. */
  async move(read: ReadItem, claim: Claim, destination: Destination): Promise<Completion> {
    const { layout, logger, sweeper } = this.#parts;
    const { reason } = destination;
    const { key } = read;
    if (destination.directory === "items" || (reason ?? key) === undefined)
      return await this.#move(read, claim, destination);
    try {
      const completion = await this.#move(read, claim, destination, { reason, key });
      sweeper.sweepIfDue(read.session, "details");
      return completion;
    } catch (error) {
      if (!isUnmovable(error) && !(error instanceof NoAuthError || error instanceof NodeExistsError)) throw error;
      const completion = await (reason === undefined
        ? this.#move(read, claim, destination)
        : this.move(read, claim, { ...destination, reason: undefined }));
      const message = `queue ${layout.root}: item ${read.item.name} is dead-lettered without its ${reason === undefined ? "key" : "reason"}`;
      if (completion.kind === "applied") logger.warn(message, { error });
      return completion;
    }
  }

  async #move(read: ReadItem, claim: Claim, destination: Destination, details?: Details): Promise<Completion> {
    const { layout, clock, namer } = this.#parts;
    const { session, item, path: source, znode } = read;
    const { attempts, delayMs } = destination;
    const { acl } = layout;
    const directory = layout[destination.directory];
    const keepsKey = destination.directory === "items";
    const nextToken = tokenGeneratorForMove(item, znode.stat, details !== undefined);
    let [lacksDetailsDirectory, countsRetry] = [false, keepsKey];
    for (let tries = 1; ; tries++) {
      const token = keepsKey ? (item.token ?? jobIdOf(item, znode.stat)) : nextToken();
      const record = details && { path: `${layout.details}/${token}`, data: encodeDetails(details) };
      // The next steps would recreate the directories of a deleted queue.
      if ((await retryInSession(session, () => session.exists(source))) === undefined)
        return { kind: "lost", cause: undefined };
      const stat = await retryInSession(session, async () => {
        const found = await layout.statOf(session, directory);
        if (lacksDetailsDirectory) await layout.ensure(session, layout.details);
        if (delayMs !== undefined) await clock.read(session);
        return found;
      });
      const dueMs = delayMs === undefined ? undefined : clock.latestMs + Math.ceil(delayMs);
      const path = joinPath(directory, namer.prefix({ priority: item.priority, attempts, dueMs, token }, stat));
      const commit = (freeKey?: (writes: Effects) => void): Promise<Completion> =>
        claim.complete((writes) => {
          writes.create(path, znode.data, { mode: "persistent-sequential", acl });
          if (record !== undefined) writes.create(record.path, record.data, { acl });
          if (countsRetry) writes.set(directory, null);
          freeKey?.(writes);
        });
      try {
        return await (keepsKey ? commit() : freeingKey(layout, read, commit));
      } catch (error) {
        // An import restored an item whose earlier copy is a dead letter.
        if (error instanceof NodeExistsError && tries < moveDigits) continue;
        if (error instanceof NoAuthError && countsRetry) countsRetry = false;
        // The servers removed an empty directory.
        else if (!(error instanceof NoNodeError)) throw error;
        lacksDetailsDirectory = record !== undefined && error.path === record.path;
      }
    }
  }
}
