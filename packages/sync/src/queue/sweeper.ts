import type { Logger, Session } from "@quorate/core";
import { elapsedSince, inBackground, joinPath, logFailedCleanup, timers } from "@quorate/core/internal";
import { ignoreNoNode, isPermanentError, retryInSession } from "@quorate/core/recipe";
import { freeStaleKey, namesByToken, readKey } from "./keys.ts";
import type { Layout } from "./layout.ts";

/** A directory of records. */
type Records = "keys" | "details";

const itemDirectories = { keys: "items", details: "failed" } as const;
const sweepIntervalMs = 60_000;
const concurrentDeletions = 64;

/** Deletes the keys and reasons of items that an operator has deleted. */
export class Sweeper {
  readonly #layout: Layout;
  readonly #logger: Logger;
  readonly #checkedAt = new Map<Records, number>();

  constructor(layout: Layout, logger: Logger) {
    this.#layout = layout;
    this.#logger = logger;
  }

  /**
   * Called after a record was created. At most once a minute, it compares the number of records with the number of
   * items in the background, and sweeps if there are too many.
   */
  sweepIfDue(session: Session, records: Records): void {
    const checkedAt = this.#checkedAt.get(records);
    if (checkedAt !== undefined && elapsedSince(checkedAt) < sweepIntervalMs) return;
    this.#checkedAt.set(records, timers.performance.now());
    const hasOrphans = async (): Promise<boolean> => {
      const [znodes = 0, items = 0] = await Promise.all(
        [this.#layout[records], this.#layout[itemDirectories[records]]].map(
          async (path) => (await retryInSession(session, () => session.exists(path)))?.numChildren,
        ),
      );
      return znodes > items * (records === "keys" ? 2 : 1);
    };
    void inBackground(() => this.sweep(session, records, hasOrphans));
  }

  /** Never rejects. */
  async sweep(session: Session, records: Records, isNeeded?: () => Promise<boolean>): Promise<void> {
    try {
      if (isNeeded === undefined || (await isNeeded())) await this.#sweep(session, records);
    } catch (error) {
      if (!session.signal.aborted) this.#logger.debug(`could not sweep ${this.#layout[records]}`, { error });
    }
  }

  async #sweep(session: Session, records: Records): Promise<void> {
    const layout = this.#layout;
    // A record is created with its item. The item of a listed record is therefore in the later listing, or gone
    // forever.
    const names = (await ignoreNoNode(retryInSession(session, () => session.children(layout[records])))) ?? [];
    if (names.length === 0) return;
    const live = await retryInSession(session, () => namesByToken(session, layout[itemDirectories[records]]));
    const orphans = names.filter((name) => /^[\da-z]{19,20}$/.test(name) && !live.has(name));
    const deleteRecord = async (record: string): Promise<void> => {
      if (records === "keys") await freeStaleKey(session, layout, record, await readKey(session, record));
      else await ignoreNoNode(session.delete(record));
    };
    try {
      while (orphans.length > 0) {
        const paths = orphans.splice(-concurrentDeletions).map((token) => joinPath(layout[records], token));
        await Promise.all(paths.map((record) => retryInSession(session, () => deleteRecord(record))));
      }
    } catch (error) {
      if (!isPermanentError(error)) throw error;
      logFailedCleanup(this.#logger, `failed to delete the records of deleted items in ${layout[records]}`, error);
    }
  }
}
