import { type Client, ConnectionLossError, type Session } from "@quorate/core";
import { pause, timers, watchOnce } from "@quorate/core/internal";
import { ignoreNoNode, retryAcrossSessions } from "@quorate/core/recipe";

export interface DirectoryListingOptions {
  /** Called with the directory's children, at the start and after each change. A missing directory has none. */
  listed(names: readonly string[]): void;
  /** The minimum time until the next listing, in milliseconds, after one with this many names. */
  intervalMs(count: number): number;
}

/** Lists a directory again after each change, for servers whose watch events do not name the child. */
export class DirectoryListing {
  readonly #client: Client;
  readonly #path: string;
  readonly #options: DirectoryListingOptions;
  #pending: Promise<void> | undefined;

  constructor(client: Client, path: string, options: DirectoryListingOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
  }

  /** Settles when the listing in flight has been reported or has failed. Undefined if none is in flight. */
  get pending(): Promise<void> | undefined {
    return this.#pending;
  }

  /**
   * Runs until the signal aborts, across sessions.
   *
   * @throws the signal's reason; a permanent server error; ClosedError
   */
  run(signal: AbortSignal): Promise<never> {
    return retryAcrossSessions<never>(this.#client, signal, async (session) => {
      const ended = new AbortController();
      try {
        await Promise.race([this.#watch(session, ended.signal), pause(Infinity, signal, session.signal, ended.signal)]);
      } catch (error) {
        if (!(error instanceof ConnectionLossError)) throw error;
      } finally {
        ended.abort();
      }
      return undefined;
    });
  }

  /** Rejects with the first error, and otherwise never settles. */
  #watch(session: Session, ended: AbortSignal): Promise<never> {
    return new Promise((_, reject) => {
      let cancelWatch = (): void => {};
      let timer: ReturnType<typeof setTimeout> | undefined;
      let nextAt = 0;
      const list = (): void => {
        if (ended.aborted) return;
        const shot = watchOnce(session, { kind: "children", path: this.#path }, changed);
        cancelWatch = shot.cancel;
        const pending = ignoreNoNode(shot.reply)
          .then((reply) => {
            if (ended.aborted) return;
            const names = reply?.children ?? [];
            nextAt = timers.performance.now() + this.#options.intervalMs(names.length);
            this.#options.listed(names);
            if (reply === undefined) waitForCreation().catch(reject);
          })
          .catch(reject)
          .then(() => {
            if (this.#pending === pending) this.#pending = undefined;
          });
        this.#pending = pending;
      };
      // Synchronous, so that `pending` is set before a caller gets the response to the write that caused the event.
      const changed = (): void => {
        const delayMs = nextAt - timers.performance.now();
        if (delayMs <= 0) list();
        else timer = timers.setTimeout(list, delayMs);
      };
      const waitForCreation = async (): Promise<void> => {
        let hasFired = false;
        const shot = watchOnce(session, { kind: "exists", path: this.#path }, () => {
          hasFired = true;
          list();
        });
        cancelWatch = shot.cancel;
        if ((await shot.reply) === undefined || hasFired) return;
        shot.cancel();
        list();
      };
      ended.addEventListener("abort", () => {
        cancelWatch();
        timers.clearTimeout(timer);
      });
      list();
    });
  }
}
