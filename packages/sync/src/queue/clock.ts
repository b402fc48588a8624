import { NoNodeError, type Session, type Stat, systemRandom } from "@quorate/core";
import { joinPath, ServerClock, statAt, unlessAborted } from "@quorate/core/internal";
import { isQuotaExceeded } from "./errors.ts";
import type { Layout } from "./layout.ts";

/** The server clock, sampled by writes under the queue's path. */
export class QueueClock extends ServerClock {
  readonly #layout: Layout;

  constructor(layout: Layout) {
    super();
    this.#layout = layout;
  }

  /** Takes a sample unless the last one is fresh. The caller retries transient errors. */
  async read(session: Session, signal?: AbortSignal): Promise<void> {
    for (;;) {
      try {
        return await this.refresh(() => this.#stamp(session, signal));
      } catch (error) {
        // The queue is new, or it was deleted.
        if (!(error instanceof NoNodeError)) throw error;
        await this.#layout.ensure(session, this.#layout.items, unlessAborted(signal));
      }
    }
  }

  /** Creates, sets and deletes a znode in one transaction. At a hard quota only an existing znode can be set. */
  async #stamp(session: Session, signal: AbortSignal | undefined): Promise<Stat> {
    const path = joinPath(this.#layout.root, `clock-${systemRandom.uuid()}`);
    const { acl } = this.#layout;
    const transaction = session
      .transaction()
      .create(path, null, { mode: "ephemeral", acl })
      .set(path, null)
      .delete(path);
    try {
      return statAt(await transaction.commit(unlessAborted(signal)), 1);
    } catch (error) {
      if (!isQuotaExceeded(error)) throw error;
      return await session.set(this.#layout.items, null, unlessAborted(signal));
    }
  }
}
