import { type Client, NodeExistsError, NoNodeError, type Session } from "@quorate/core";
import {
  callOptionNames,
  catchNoAuth,
  checkClient,
  readOnOneConnection,
  validatePath,
  waitForDeletion,
  withCallerSignal,
} from "@quorate/core/internal";
import { type CallOptions, retryAcrossSessions, retryOnConnectionLoss, withDeadline } from "@quorate/core/recipe";
import { outlast } from "./outlast.ts";
import { SharedWait } from "./shared-wait.ts";

/**
 * Holds up all clients that wait for it, from `set()` to `remove()`. The layout is that of Curator's `DistributedBarrier` and kazoo's `Barrier`:
 * a persistent znode exists while the barrier is set. It stands until somebody removes it, even if the process that set it is gone.
 */
export class Barrier {
  readonly path: string;
  readonly #client: Client;
  readonly #removal = new SharedWait((callOptions) => this.#untilRemoved(callOptions));

  /** @throws InvalidArgumentError on a bad path */
  constructor(client: Client, path: string) {
    checkClient(client, { op: "new Barrier", path });
    validatePath(path, "barrier");
    this.#client = client;
    this.path = path;
  }

  /**
   * Makes others wait from now on. Idempotent; goes on over connection loss and lost sessions. Makes missing parents, as containers if the
   * servers support containers. If it rejects by its bounds, the barrier may still be set.
   *
   * @throws TimeoutError, AbortedError by the bounds; ServerError such as NoAuthError; ClosedError
   */
  async set(callOptions: CallOptions = {}): Promise<void> {
    await this.#write("set", callOptions, async (session, inner) => {
      try {
        await session.create(this.path, undefined, { ...inner, parents: "container" });
      } catch (error) {
        if (!(error instanceof NodeExistsError)) throw error;
      }
    });
  }

  /**
   * Lets all clients through. Idempotent; goes on over connection loss and lost sessions. It leaves parents to the servers, which remove empty
   * containers. A retry after a lost response does not remove a barrier that was set again in the meantime.
   *
   * @throws as `set()`
   */
  async remove(callOptions: CallOptions = {}): Promise<void> {
    let czxid: bigint | undefined;
    await this.#write("remove", callOptions, async (session, inner) => {
      const [, stat] = await readOnOneConnection(session, () =>
        Promise.all([
          session.sync(this.path, { ...inner, quorum: true }),
          catchNoAuth(session.exists(this.path, inner)),
        ]),
      );
      if (stat === undefined) return;
      if (stat !== "unreadable") {
        czxid ??= stat.czxid;
        if (stat.czxid !== czxid) return;
      }
      try {
        await session.delete(this.path, inner);
      } catch (error) {
        if (!(error instanceof NoNodeError)) throw error;
      }
    });
  }

  /** Whether the barrier is set, by the newest state that the servers know. */
  isSet(callOptions: CallOptions = {}): Promise<boolean> {
    return withDeadline(callOptions, { op: "isSet", path: this.path, options: callOptionNames }, async (inner) => {
      await this.#client.sync(this.path, { ...inner, quorum: true });
      return (await catchNoAuth(this.#client.exists(this.path, inner))) !== undefined;
    });
  }

  /**
   * Resolves when the barrier is seen not to be set: at once if it is not set now, by the newest state that the servers know. Goes on over
   * connection loss and lost sessions. Leaves no watch at the servers, however it ends. If the barrier is removed and set again while the client
   * has no session, this keeps waiting.
   *
   * @throws TimeoutError, AbortedError by the bounds; ServerError; ClosedError
   */
  async wait(callOptions: CallOptions = {}): Promise<void> {
    const context = { op: "wait", path: this.path, options: callOptionNames };
    await withCallerSignal(callOptions, context, ({ signal }) => this.#removal.join(signal));
  }

  #untilRemoved(inner: CallOptions): Promise<boolean> {
    return retryAcrossSessions(this.#client, inner.signal, async (session) => {
      // A lagging server must not release a waiter. Neither must a leader that has not yet applied a write that another server has acknowledged.
      await retryOnConnectionLoss(() => session.sync(this.path, { ...inner, quorum: true }));
      await waitForDeletion(session, this.path, inner.signal).done;
      return true;
    });
  }

  /** Retries the write only when the previous attempt can no longer be applied. */
  async #write(
    op: string,
    callOptions: CallOptions,
    write: (session: Session, inner: CallOptions) => Promise<void>,
  ): Promise<void> {
    await withDeadline(callOptions, { op, path: this.path, options: callOptionNames }, (inner) =>
      retryAcrossSessions(this.#client, inner.signal, async (session) => {
        try {
          await retryOnConnectionLoss(() => write(session, inner));
          return true;
        } catch (error) {
          await outlast(this.#client, session, inner.signal);
          throw error;
        }
      }),
    );
  }
}
