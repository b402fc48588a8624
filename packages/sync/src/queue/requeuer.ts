import { NoNodeError, TooLargeError } from "@quorate/core";
import { joinPath } from "@quorate/core/internal";
import { retryOnConnectionLoss } from "@quorate/core/recipe";
import type { Claim, Completion, ReadItem } from "./claim.ts";
import type { QueueClock } from "./clock.ts";
import { isQuotaExceeded } from "./errors.ts";
import type { ItemNamer } from "./item-name.ts";
import type { Layout } from "./layout.ts";

export interface Destination {
  readonly directory: "items" | "failed";
  readonly attempts: number;
  readonly delayMs?: number | undefined;
}

/** How long a consumer skips an item that it could not move, milliseconds. */
export const unmovableMs = 30_000;

/** Whether a move failed because the servers have no space for the copy. */
export function isUnmovable(error: unknown): boolean {
  return isQuotaExceeded(error) || error instanceof TooLargeError;
}

/** Moves a claimed item to a new znode: at the end of the queue, or among the dead letters. */
export class Requeuer {
  readonly #layout: Layout;
  readonly #clock: QueueClock;
  readonly #namer: ItemNamer;

  constructor(layout: Layout, clock: QueueClock, namer: ItemNamer) {
    this.#layout = layout;
    this.#clock = clock;
    this.#namer = namer;
  }

  async move(
    { session, item, path: source, znode }: ReadItem,
    claim: Claim,
    destination: Destination,
  ): Promise<Completion> {
    const { attempts, delayMs } = destination;
    const directory = this.#layout[destination.directory];
    const options = { mode: "persistent-sequential", acl: this.#layout.acl } as const;
    for (;;) {
      // The next steps would recreate the directories of a deleted queue.
      if ((await retryOnConnectionLoss(() => session.exists(source))) === undefined)
        return { kind: "lost", cause: undefined };
      const stat = await this.#layout.statOf(session, directory);
      if (delayMs !== undefined) await this.#clock.read(session);
      const dueMs = delayMs === undefined ? undefined : this.#clock.latestMs + Math.ceil(delayMs);
      const path = joinPath(directory, this.#namer.prefix({ priority: item.priority, attempts, dueMs }, stat));
      try {
        return await claim.complete((transaction) => transaction.create(path, znode.data, options));
      } catch (error) {
        // The servers removed the empty directory.
        if (!(error instanceof NoNodeError)) throw error;
      }
    }
  }
}
