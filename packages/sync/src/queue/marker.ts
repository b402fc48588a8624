import {
  AbortedError,
  ConnectionLossError,
  NodeExistsError,
  NoNodeError,
  ServerError,
  type Session,
  systemRandom,
  TooLargeError,
  type Transaction,
  type TransactionResult,
} from "@quorate/core";
import {
  elapsedSince,
  inBackground,
  isStoredIn,
  isTransientError,
  joinPath,
  parentPath,
  quorumRead,
  statAt,
  timers,
  unlessAbandoned,
} from "@quorate/core/internal";
import { deleteOwnNode, isConflict } from "@quorate/core/recipe";
import { determineOutcome } from "./errors.ts";
import type { Layout } from "./layout.ts";

export interface Committed {
  readonly zxid: bigint;
  /** Undefined if the response was lost. */
  readonly results: readonly TransactionResult[] | undefined;
}

/**
 * A server closes the connection, without a response, on a request above its `jute.maxbuffer`. A transaction of more
 * than `smallRequestBytes` that is lost this many times in a row, while small requests succeed, counts as too large.
 */
const maxLosses = 3;
export const smallRequestBytes = 1_024;

/** By default, servers accept up to 1 MB in one request. */
const maxBatchBytes = 256 * 1024;
/** How long a reduced batch size is kept, in milliseconds: the lost connections may have had another cause. */
const batchLimitMs = 600_000;

/** The size limit of a batch, which outlives markers and sessions. */
export class BatchLimit {
  #lowered: { readonly bytes: number; readonly since: number } | undefined;

  get bytes(): number {
    const lowered = this.#lowered;
    return lowered !== undefined && elapsedSince(lowered.since) < batchLimitMs ? lowered.bytes : maxBatchBytes;
  }

  exceededBy(bytes: number): void {
    this.#lowered = { bytes: bytes / 4, since: timers.performance.now() };
  }
}

/**
 * An ephemeral znode with a unique name, which every transaction of one producer, or of the claims of one Queue,
 * writes. It serves two purposes:
 *
 * - After a lost response, its data shows whether the transaction was applied. Items cannot show that: other consumers
 *   may have acked them.
 * - Its ancestors cannot be deleted while it exists. A transaction that writes it therefore never applies to a
 *   recreated queue.
 */
export class Marker {
  readonly session: Session;
  readonly path: string;
  /** The number of claims and puts that have acquired it from its pool. */
  users = 0;
  readonly #layout: Layout;
  #state: "new" | "open" | "unusable" = "new";
  /** Whether the znode was created, or may have been. */
  #mayExist = false;
  #version = 0;
  #started = 0;

  constructor(session: Session, layout: Layout, prefix: string) {
    this.session = session;
    this.path = `${prefix}${systemRandom.uuid()}`;
    this.#layout = layout;
  }

  /** The znode's version, which each applied transaction increments. */
  get version(): number {
    return this.#version;
  }

  /** Whether `open()` has not succeeded yet. */
  get isNew(): boolean {
    return this.#state === "new";
  }

  /** Whether the znode was deleted, changed by another client or unreadable, so that its version is unknown. */
  get isUnusable(): boolean {
    return this.#state === "unusable";
  }

  /**
   * Creates the znode, once. This is a separate write: if a transaction created it, a missing znode would prove
   * nothing. The caller retries transient errors.
   *
   * @throws AbortedError if `isAbandoned` prevents a write
   */
  async open(isAbandoned: () => boolean): Promise<void> {
    while (this.#state === "new") {
      try {
        const options = { mode: "ephemeral", acl: this.#layout.acl, ...unlessAbandoned(isAbandoned) } as const;
        await this.session.create(this.path, tagOf(0), options);
      } catch (error) {
        if (error instanceof NoNodeError) {
          await this.#layout.ensure(this.session, parentPath(this.path), unlessAbandoned(isAbandoned));
          continue;
        }
        this.#mayExist ||= error instanceof ConnectionLossError && error.outcome === "unknown";
        if (!(error instanceof NodeExistsError)) throw error;
      }
      this.#mayExist = true;
      this.#state = "open";
    }
  }

  /**
   * Commits the operations that `add` adds exactly once, across connection loss. The marker's own operation comes last.
   *
   * @param bytes the approximate size of the request, if it may be too large for the servers
   * @param isAbandoned if it returns true, the transaction is not sent again
   * @throws a ServerError, also a transient one, TooLargeError or AbortedError if nothing was applied; with
   *   `outcome: "unknown"`, the session's end, or ConnectionLossError if the response was lost and the marker was
   *   deleted or is unreadable
   */
  async commit(add: (transaction: Transaction) => void, bytes: number, isAbandoned: () => boolean): Promise<Committed> {
    const tag = tagOf(++this.#started);
    const version = this.#version;
    let lost: ConnectionLossError | undefined;
    for (let losses = 0; ; ) {
      const transaction = this.session.transaction();
      add(transaction);
      let committed: Committed | undefined;
      try {
        const results = await transaction.set(this.path, tag, { version }).commit(unlessAbandoned(isAbandoned));
        committed = { zxid: statAt(results, -1).mzxid, results };
      } catch (error) {
        if (error instanceof ConnectionLossError) {
          if (error.outcome === "not-applied") continue;
          lost = error;
          const isLast = ++losses >= maxLosses && bytes > smallRequestBytes;
          committed = await (isLast ? this.#fence(lost, tag, false) : this.#recover(lost, tag));
          if (committed === undefined && isLast) throw this.#tooLarge(bytes, error);
        } else {
          committed = lost && (await this.#fence(lost, tag, error instanceof AbortedError && this.users === 1));
          if (committed === undefined) this.#fail(error);
        }
      }
      if (committed === undefined) continue;
      this.#version = (version + 1) | 0;
      return committed;
    }
  }

  /** Never rejects: `deleteOwnNode()` logs its error. */
  async remove(): Promise<void> {
    this.#state = "unusable";
    // The znode ends with its session, and a delete would only be recorded as a failed request.
    if (!this.#mayExist || this.session.signal.aborted) return;
    await inBackground(() => deleteOwnNode(this.session, this.path)).catch(() => {});
  }

  /**
   * Makes the outcome of a lost transaction final, before its caller gives up. A paused server may have applied it since
   * the last check, and could do so for as long as the marker keeps its version.
   *
   * @param mayDelete whether no caller needs the marker any more
   */
  async #fence(lost: ConnectionLossError, tag: Uint8Array, mayDelete: boolean): Promise<Committed | undefined> {
    const { session, path, version } = this;
    if (mayDelete) this.#state = "unusable";
    const write = (): Promise<unknown> => {
      const transaction = session.transaction();
      if (mayDelete) transaction.delete(path, { version });
      // This skips the next version, which a claim would take as proof that the lost transaction was applied.
      else transaction.set(path, tagOf(0), { version }).set(path, tagOf(0));
      return transaction.commit().catch((error) => (isConflict(error) ? "conflict" : Promise.reject(error)));
    };
    const result = await determineOutcome(session, lost, write);
    const committed = result === "conflict" ? await this.#recover(lost, tag) : undefined;
    if (committed === undefined) this.#version = (version + 2) | 0;
    return committed;
  }

  /** Determines the outcome of the transaction with this tag. Returns undefined if it was not applied. */
  async #recover(lost: ConnectionLossError, tag: Uint8Array): Promise<Committed | undefined> {
    const { session, path } = this;
    try {
      const znode = await determineOutcome(session, lost, () => quorumRead(session, path, {}, () => session.get(path)));
      return isStoredIn(znode, tag) ? { zxid: znode.stat.mzxid, results: undefined } : undefined;
    } catch (error) {
      this.#state = "unusable";
      throw error;
    }
  }

  #fail(error: unknown): never {
    if (error instanceof ServerError && error.path === this.path && !isTransientError(error)) this.#state = "unusable";
    throw error;
  }

  #tooLarge(bytes: number, cause: ConnectionLossError): TooLargeError {
    const { root } = this.#layout;
    const message = `queue ${root}: the server closed the connection ${maxLosses} times on a request of about ${bytes} bytes, which was not applied; if jute.maxbuffer is smaller, set maxRequestBytes to its value`;
    return new TooLargeError(message, { op: "transaction", path: root, cause });
  }
}

/** All tags have the same size, because a hard quota rejects a write that changes a znode's size. */
function tagOf(transaction: number): Uint8Array {
  const tag = Buffer.alloc(4);
  tag.writeUInt32BE(transaction % 2 ** 32);
  return tag;
}

/** How long an unused marker is kept for the next transaction, milliseconds. */
const lingerMs = 200;

/** Gives all users of a session the same marker until it breaks, and removes it after its last user's release. */
export class MarkerPool {
  readonly #layout: Layout;
  readonly #prefix: string;
  #current: Marker | undefined;
  /** Removes the current marker while it is unused. */
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(layout: Layout, directory: string, kind: "put" | "take") {
    this.#layout = layout;
    this.#prefix = joinPath(directory, `${kind}-`);
  }

  acquire(session: Session): Marker {
    if (this.#current?.session === session && !this.#current.isUnusable) timers.clearTimeout(this.#timer);
    else this.#current = new Marker(session, this.#layout, this.#prefix);
    this.#timer = undefined;
    this.#current.users++;
    return this.#current;
  }

  release(marker: Marker): void {
    if (--marker.users > 0) return;
    if (marker !== this.#current || marker.isNew || marker.isUnusable || marker.session.signal.aborted)
      return void marker.remove();
    this.#timer = timers.setTimeout(() => void marker.remove(), lingerMs);
    this.#timer.unref();
  }
}
