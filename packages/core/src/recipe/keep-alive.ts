import { bytesOf, callOptionNames, type Data, signalOptionNames } from "../arguments/arguments.ts";
import { type CallOptions, checkCallOptions, withDeadline } from "../async/deadline.ts";
import type { Client } from "../client/client.ts";
import { ClosedError } from "../errors/client-errors.ts";
import { nodeName } from "../znode/path.ts";
import { checkClient } from "./check-client.ts";
import { cleanupTimeoutMs, isPermanentError } from "./in-session.ts";
import { creationOf, type KeepOptions, type NodeState } from "./keep-options.ts";
import { Keeper } from "./keeper.ts";

/** Keeps a znode present, session after session: see {@link EphemeralNode.keep}. */
export function keepAlive(client: Client, path: string, data?: Data, options?: KeepOptions): Promise<EphemeralNode> {
  return EphemeralNode.keep(client, path, data, options);
}

/**
 * A node that exists as long as this process wants. It is created again, with the newest data, after the session was lost and after someone deleted
 * it. If the same session comes back after a broken connection, nothing touches the node, so that watchers see no change. The layout is that of
 * Curator's `PersistentNode`: the path itself.
 */
export class EphemeralNode implements AsyncDisposable {
  /** The path that the application asked for: in sequential mode the path in `state` has the rest of the name. */
  readonly path: string;
  readonly #keeper: Keeper;

  private constructor(keeper: Keeper, path: string) {
    this.path = path;
    this.#keeper = keeper;
  }

  /**
   * Resolves when the node exists, or when the health check holds it back. Creates missing parents, as containers. Replaces the node of another
   * session, which a dead process left behind; does not replace a persistent one. If the call rejects for any reason, no node is left; while the
   * servers do not answer, it is removed in the background, at the latest by the end of the session.
   *
   * @throws InvalidArgumentError; NodeExistsError if a persistent node has the path; NoAuthError and other refusals that will not pass; TimeoutError,
   *   AbortedError by the bounds; ClosedError
   */
  static async keep(
    client: Client,
    path: string,
    data: Data = null,
    options: KeepOptions = {},
  ): Promise<EphemeralNode> {
    checkClient(client, { op: "keep", path });
    const creation = creationOf(path, data, options);
    const { signal, timeoutMs, healthCheck } = options;
    const appear = async (inner: CallOptions): Promise<EphemeralNode> => {
      const node = new EphemeralNode(new Keeper(client, creation, data, healthCheck), path);
      for await (const state of node.states({ signal: inner.signal })) {
        if (state.kind === "present" || (state.kind === "absent" && state.reason === "unhealthy")) return node;
        const refusal = refusalIn(state);
        if (refusal === undefined) continue;
        await node.close();
        throw refusal;
      }
      await node.close();
      throw inner.signal?.reason ?? new ClosedError(`keep ${path}: the client was closed`, { op: "keep", path });
    };
    return withDeadline(
      { signal, timeoutMs },
      { op: "keep", path },
      appear,
      (node) => node.close(),
      cleanupTimeoutMs(client),
    );
  }

  /** The last component of the path; in a group the member's id. */
  get name(): string {
    return nodeName(this.path);
  }

  /** The node's data, or the data that it will get as soon as possible. */
  get data(): Data {
    return this.#keeper.data;
  }

  get state(): NodeState {
    return this.#keeper.state.value;
  }

  /**
   * Whether the node exists for certain. Looks at the clock itself: false from the session's local deadline on, even if the event loop was blocked or
   * the process frozen, and no state has changed yet.
   */
  get isPresent(): boolean {
    return this.#keeper.isPresent;
  }

  /** Yields the current state and every newer one; a slow reader misses intermediate states. Finishes after `closed` or when `signal` aborts. */
  states(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<NodeState, void, undefined> {
    checkCallOptions(options, { op: "states", path: this.path, options: signalOptionNames });
    return this.#keeper.state.follow(options.signal);
  }

  /**
   * Changes the data, now and for every later creation of the node. Resolves when the servers have it. The data stays wanted when a bound is hit:
   * without a connection, or without a node, it is applied as soon as there is one. Unless the node is ephemeral, it resolves without a
   * write while a later process owns the path.
   *
   * @throws InvalidArgumentError; TooLargeError, NoAuthError: the data is given up; TimeoutError, AbortedError; ClosedError
   */
  async set(data: Data, callOptions: CallOptions = {}): Promise<void> {
    const context = { op: "set", path: this.path };
    checkCallOptions(callOptions, { ...context, options: callOptionNames });
    bytesOf(data, context);
    const closed = (): Error => new ClosedError(`set ${this.path}: the node is not kept any more`, context);
    if (this.state.kind === "closed") throw closed();
    const wanted = this.#keeper.want(data);
    const written = await withDeadline(callOptions, context, ({ signal }) => this.#keeper.whenWritten(wanted, signal));
    if (written === undefined) throw closed();
    if (written.revision === wanted && written.error !== undefined) throw written.error;
  }

  /**
   * Removes the node and stops keeping it. Idempotent; never rejects. Waits for a connection if there is none, at most until the session has ended,
   * which removes the node too. A container or TTL node is then left to the servers, and so is one that has children.
   */
  close(): Promise<void> {
    return this.#keeper.close();
  }

  /** Stops keeping the node and leaves it as it is: an ephemeral node ends with its session. Idempotent; never rejects. */
  leave(): Promise<void> {
    return this.#keeper.close({ isLeft: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** The refusal in this state, if it will not pass by itself. */
function refusalIn(state: NodeState): Error | undefined {
  if (state.kind !== "absent" || state.error === undefined) return undefined;
  return state.reason === "occupied" || isPermanentError(state.error) ? state.error : undefined;
}
