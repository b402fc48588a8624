import { type Client, type Session } from "@quorate/core";
import { type OneShot, pause, provisionalSession, timers, untilAborted, watchOnce } from "@quorate/core/internal";
import { ignoreNoNode, retryAcrossSessions, retryInSession } from "@quorate/core/recipe";

export interface DirectoryListingOptions {
  /** Called with the directory's children, at the start and after each change. A missing directory has none. */
  listed(names: readonly string[]): void;
  /** The minimum time until the next listing, in milliseconds, after one with this many names. */
  intervalMs(count: number): number;
}

/**
 * Lists a directory again after each change, for servers whose watch events do not name the child. It needs no poll after
 * an ACL change: of those servers, a queue supports only ClickHouse Keeper, whose events need no read permission.
 */
export class DirectoryListing {
  readonly #client: Client;
  readonly #path: string;
  readonly #options: DirectoryListingOptions;
  /** The latest listing. It settles after `listed()` was called. */
  #latest: Promise<unknown> | undefined;

  constructor(client: Client, path: string, options: DirectoryListingOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
  }

  /** Resolves when the changes that the client knows of have been listed, except those that wait for the interval. */
  async catchUp(): Promise<void> {
    // The listing for an event is sent in a microtask.
    await new Promise<void>((resolve) => timers.nextTick(resolve));
    await this.#latest?.catch(() => {});
  }

  /**
   * Runs until the signal aborts, across sessions.
   *
   * @throws the signal's reason; a permanent server error; ClosedError
   */
  run(signal: AbortSignal): Promise<never> {
    return retryAcrossSessions<never>(this.#client, signal, async (session) => {
      while (!signal.aborted && !session.signal.aborted) {
        await retryInSession(session, () => this.#listAndWait(session, signal), signal);
      }
      return undefined;
    });
  }

  /** Lists the directory, and returns when the next listing is due, the signal aborts or the session ends. */
  async #listAndWait(session: Session, signal: AbortSignal): Promise<void> {
    // `watchOnce()` does not wait for a connection.
    if (!provisionalSession(session).connected) await session.whenConnected({ signal });
    const path = this.#path;
    const changed = new AbortController();
    const children = watchOnce(session, { kind: "children", path }, () => changed.abort());
    let creation: OneShot<"exists"> | undefined;
    try {
      const listing = this.#report(children);
      this.#latest = listing;
      const count = await listing;
      if (count === undefined) {
        creation = watchOnce(session, { kind: "exists", path }, () => changed.abort());
        if ((await creation.reply) !== undefined) return;
      }
      const intervalMs = this.#options.intervalMs(count ?? 0);
      if (intervalMs > 0) await pause(intervalMs, signal, session.signal);
      await untilAborted(changed.signal, signal, session.signal);
    } finally {
      children.cancel();
      creation?.cancel();
    }
  }

  /** @returns the number of children, or undefined if the directory is missing */
  async #report({ reply }: OneShot<"children">): Promise<number | undefined> {
    const names = (await ignoreNoNode(reply))?.children;
    this.#options.listed(names ?? []);
    return names?.length;
  }
}
