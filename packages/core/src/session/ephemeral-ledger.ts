import { CreateMode, type MultiOperation, type Operation } from "@quorate/protocol";
import { EphemeralLimitError } from "../errors/client-errors.ts";
import { hasUnknownOutcome } from "../errors/outcome.ts";
import { NoNodeError } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";
import { nodeName, prefixesOf } from "../znode/path.ts";
import { type EphemeralsLink, listEphemerals } from "./list-ephemerals.ts";

/** The bytes that a path takes in the transaction that ends its session. A sequence number has up to 11 characters. */
export function ephemeralBytes(serverPath: string, isSequential = false): number {
  return 4 + Buffer.byteLength(serverPath) + (isSequential ? 11 : 0);
}

interface LedgerEntry {
  readonly bytes: number;
  onDeleted?: (() => void) | undefined;
}

const firstPollMs = 500;
const lastPollMs = 30_000;
const maxRecentlyDeleted = 1_000;

/**
 * Counts the bytes of one session's ephemeral paths. The transaction that closes a session lists them all. If it
 * exceeds `jute.maxbuffer` and its allowance, followers reject it and the leader cannot read its own log
 * (ZOOKEEPER-4306).
 *
 * The count is an upper bound: it includes creates that are in flight or have an unknown outcome, and znodes that other
 * clients have deleted unnoticed. The ledger therefore reconciles it with the server as it nears the limit. All paths
 * include the chroot.
 */
export class EphemeralLedger {
  readonly limitBytes: number;
  /** Called after the count has decreased. */
  onFreed: () => void = () => {};
  readonly #link: EphemeralsLink;
  readonly #owned = new Map<string, LedgerEntry>();
  /** Sequential creates with an unknown outcome, by their requested paths. */
  readonly #unknown = new Map<string, LedgerEntry>();
  readonly #recentlyDeleted = new Set<string>();
  #hasDeleted = false;
  #settledBytes = 0;
  #inFlightBytes = 0;
  #reconcileAtBytes: number;
  #isReconciling = false;
  #pollMs = firstPollMs;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isClosed = false;

  constructor(link: EphemeralsLink, maxRequestBytes: number) {
    this.#link = link;
    this.limitBytes = Math.floor((maxRequestBytes * 15) / 16);
    this.#reconcileAtBytes = this.#nextReconciliation();
  }

  /** The bytes of znodes that exist or may exist. */
  get settledBytes(): number {
    return this.#settledBytes;
  }

  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  /** Whether an ephemeral znode of this session has ever been deleted. */
  get hasDeleted(): boolean {
    return this.#hasDeleted;
  }

  /** The last 1,000 deleted paths. Recorded only if the servers cannot list a session's ephemeral znodes. */
  get recentlyDeleted(): ReadonlySet<string> {
    return this.#recentlyDeleted;
  }

  /** Whether the session has created this znode, or may have, and it is not known to be deleted. */
  mayOwn(path: string): boolean {
    return this.#owned.has(path) || prefixesOf(path).some((prefix) => this.#unknown.has(prefix));
  }

  /**
   * Sends a request and counts its effect. Rejects with EphemeralLimitError, without sending, if its ephemeral znodes
   * exceed the limit.
   */
  send<Reply>(operation: Operation, send: () => Promise<Reply>): Promise<Reply> {
    const writes = operation.op === "multi" ? operation.operations : [operation];
    let bytes = 0;
    for (const write of writes) {
      if (!isEphemeralCreate(write)) continue;
      bytes += bytesOf(write);
      // A protected create is sent again only after the client has proved that the first attempt left nothing.
      if (this.#unknown.size > 0 && isProtected(write.path)) this.#put(this.#unknown, write.path, undefined);
    }
    const usedBytes = this.#settledBytes + this.#inFlightBytes;
    if (bytes === 0 && (usedBytes === 0 || !writes.some(({ op }) => op === "delete"))) return send();
    if (bytes > 0 && usedBytes + bytes > this.limitBytes) {
      this.poll();
      return Promise.reject(this.limitError(usedBytes + bytes, operation.op, writes.find(isEphemeralCreate)?.path));
    }
    const reply = send();
    this.#inFlightBytes += bytes;
    reply.then(
      (result) => {
        this.#inFlightBytes -= bytes;
        if (operation.op !== "multi") return this.#applied(operation, result);
        const { results } = result as { results: readonly unknown[] };
        let index = 0;
        for (const write of writes) this.#applied(write, results[index++]);
      },
      (error: unknown) => {
        this.#inFlightBytes -= bytes;
        if (hasUnknownOutcome(error)) for (const write of writes) this.#mayBeApplied(write);
        else if (operation.op === "delete" && error instanceof NoNodeError) this.deleted(operation.path);
        if (bytes > 0) this.onFreed();
      },
    );
    return reply;
  }

  limitError(
    bytes: number,
    op: string,
    path: string | undefined,
    limitBytes: number = this.limitBytes,
  ): EphemeralLimitError {
    const excess = `the session's ephemeral paths must take at most ${limitBytes} bytes, got ${bytes}`;
    const message = `${op}: ${excess}; delete ephemeral znodes, shorten their paths or use more clients`;
    return new EphemeralLimitError(message, { op, path });
  }

  /** Calls `onDeleted` once, after a sequential znode of this session is known to be deleted. */
  track(path: string, onDeleted: () => void): void {
    const entry = this.#owned.get(path);
    if (entry !== undefined) {
      entry.onDeleted = onDeleted;
      return;
    }
    // A protected create has found this znode after a lost response.
    for (const prefix of prefixesOf(path)) this.#put(this.#unknown, prefix, undefined);
    this.#put(this.#owned, path, { bytes: ephemeralBytes(path), onDeleted });
  }

  /** Records that this session has no znode at `path`. */
  deleted(path: string): void {
    const entry = this.#owned.get(path);
    if (entry === undefined) return;
    this.#owned.delete(path);
    this.#hasDeleted = true;
    if (!this.#link.capabilities.has("ephemerals")) this.#rememberDeleted(path);
    this.#adjust(-entry.bytes);
    entry.onDeleted?.();
    this.onFreed();
  }

  /**
   * Reconciles soon, and then at growing intervals while the count is high. For callers that need capacity which other
   * clients may free.
   */
  poll(): void {
    if (this.#timer !== undefined && this.#pollMs === firstPollMs) return;
    this.#pollIn(firstPollMs);
  }

  close(): void {
    this.#isClosed = true;
    timers.clearTimeout(this.#timer);
    this.#owned.clear();
    this.#unknown.clear();
    this.#recentlyDeleted.clear();
  }

  #rememberDeleted(path: string): void {
    const paths = this.#recentlyDeleted;
    paths.delete(path);
    const [oldest] = paths.add(path);
    if (paths.size > maxRecentlyDeleted) paths.delete(oldest as string);
  }

  #applied(write: Operation | MultiOperation, result: unknown): void {
    if (write.op === "delete") this.deleted(write.path);
    else if (isEphemeralCreate(write))
      this.#add((result as { readonly path?: string } | undefined)?.path ?? write.path);
  }

  #mayBeApplied(write: Operation | MultiOperation): void {
    if (!isEphemeralCreate(write)) return;
    if (write.flags === CreateMode.ephemeral) return this.#add(write.path);
    const earlier = this.#unknown.get(write.path)?.bytes ?? 0;
    this.#put(this.#unknown, write.path, { bytes: earlier + bytesOf(write) });
  }

  #add(path: string): void {
    if (this.#isClosed) return;
    const known = this.#owned.get(path);
    const bytes = ephemeralBytes(path);
    this.#owned.set(path, { bytes, onDeleted: known?.onDeleted });
    this.#adjust(known === undefined ? bytes : 0);
  }

  #put(entries: Map<string, LedgerEntry>, path: string, entry: LedgerEntry | undefined): void {
    if (this.#isClosed) return;
    const previousBytes = entries.get(path)?.bytes ?? 0;
    if (entry === undefined) entries.delete(path);
    else entries.set(path, entry);
    this.#adjust((entry?.bytes ?? 0) - previousBytes);
  }

  #adjust(bytes: number): void {
    this.#settledBytes += bytes;
    if (this.#settledBytes >= this.#reconcileAtBytes) void this.#reconcile();
    else this.#reconcileAtBytes = Math.min(this.#reconcileAtBytes, this.#nextReconciliation());
  }

  /** Halfway to the limit, so that a session which grows reconciles only a few times. */
  #nextReconciliation(): number {
    return this.#settledBytes + Math.max((this.limitBytes - this.#settledBytes) / 2, this.limitBytes / 64);
  }

  #pollIn(delayMs: number): void {
    if (this.#isClosed) return;
    timers.clearTimeout(this.#timer);
    this.#pollMs = delayMs;
    this.#timer = timers.setTimeout(() => void this.#pollNow(), delayMs);
    this.#timer.unref();
  }

  async #pollNow(): Promise<void> {
    this.#timer = undefined;
    await this.#reconcile();
    const isHigh = this.#settledBytes + this.#inFlightBytes > this.limitBytes / 4;
    if (isHigh && this.#timer === undefined) this.#pollIn(Math.min(2 * this.#pollMs, lastPollMs));
  }

  async #reconcile(): Promise<void> {
    if (this.#isReconciling) return;
    this.#isReconciling = true;
    const [owned, unknown] = [new Map(this.#owned), new Map(this.#unknown)];
    try {
      const found = await listEphemerals(this.#link, [...owned.keys()], [...unknown.keys()]);
      // An entry that has changed meanwhile is newer than the list.
      for (const [path, entry] of owned) if (!found.has(path) && this.#owned.get(path) === entry) this.deleted(path);
      for (const path of unknown.size > 0 ? found : []) if (!owned.has(path) && !this.#owned.has(path)) this.#add(path);
      for (const [path, entry] of unknown)
        if (this.#unknown.get(path) === entry) this.#put(this.#unknown, path, undefined);
    } catch {
      // The count stays too high, which is safe, until the next attempt.
    }
    this.#isReconciling = false;
    this.#reconcileAtBytes = this.#nextReconciliation();
    this.onFreed();
  }
}

type Create = Operation<"create" | "create2">;

function isEphemeralCreate(operation: Operation | MultiOperation): operation is Create {
  if (operation.op !== "create2" && operation.op !== "create") return false;
  return operation.flags === CreateMode.ephemeral || operation.flags === CreateMode.ephemeralSequential;
}

function bytesOf({ path, flags }: Create): number {
  return ephemeralBytes(path, flags === CreateMode.ephemeralSequential);
}

function isProtected(path: string): boolean {
  return nodeName(path).startsWith("_c_");
}
