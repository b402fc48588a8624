import type { Stat } from "@quorate/protocol";
import { AbortedError, ClosedError } from "../errors/client-errors.ts";
import { NoAuthError, NoNodeError } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";
import type { Subscription } from "../watch/subscription.ts";
import type { Watch, ZnodeEvent } from "../watch/watch.ts";
import { joinPath, parentPath } from "../znode/path.ts";
import { type CacheReader, type Patrolled, Turns } from "./cache-reader.ts";
import { type CachedNode, type CacheScope, depthOf, isSameState, isStored, NodeStore } from "./cached-node.ts";
import { WorkQueue } from "./work-queue.ts";

/** Requests in flight at once. */
const width = 512;
const retryDelayMs = 500;

/**
 * - `walk`: look at the whole scope again
 * - `visit`: compare a znode, its list of children and everything below with the store
 * - `enter`: store a znode that is not in the store, and everything below it. Most znodes have no children, so their lists need no request
 * - `look`: compare a znode and its list of children with the store
 * - `read`: store the current state of a znode, or its absence
 */
type Task = "walk" | "visit" | "enter" | "look" | "read";

/** Why a read gives no znode. */
type Absence = "missing" | "unreadable";

/**
 * Keeps a store equal to the server. Events only say where to look: the store takes nothing but answers to reads sent after the event, and the reads
 * of one znode follow one another, so that nothing overwrites a newer state. After a gap the feed compares everything again.
 *
 * The servers report no changes of a znode that the client may not read, and no change of an ACL. So the feed looks again at stored and at unreadable
 * znodes from time to time (`Patrol`).
 */
export class CacheFeed implements Patrolled {
  readonly #reader: CacheReader;
  readonly #scope: CacheScope;
  readonly #store: NodeStore;
  /** Existing znodes that never could be read and are not part of the view. */
  readonly #leftOut = new NodeStore(() => {});
  readonly #watch: Subscription;
  readonly #work: WorkQueue<Task>;
  readonly #awaitingIdle: (() => void)[] = [];
  #isComplete = false;
  /**
   * Whether the server in use has synchronised since the last gap. Its answers are the truth then, even if they are older than the store: the
   * ensemble was set up anew meanwhile, or from a backup, and counts its zxids from there.
   */
  #isSynced = false;
  /** Whether the store has ignored a response as too old. Only a sync can tell a lagging server from a restored one. */
  #isAhead = false;
  #isClosed = false;
  /** False until the first look, which finds all earlier changes. */
  #isFollowing = false;
  /** Whether the ACL forbids listing the root. */
  #isBlind = false;
  #isToldUnreadable = false;
  readonly #closedTurns = new Turns(() => this.unreadable);
  readonly #heldTurns = new Turns(() => this.#store.paths());
  /** Follows the list of children that contains unreadable znodes, if the cache stores such: the servers do report changes of that list. */
  readonly #list: ListWatch;
  #settleLoaded: { resolve(): void; reject(error: Error): void } | undefined;
  #failure: Error | undefined;

  /** Resolves when everything has been read for the first time; rejects with the error that made it impossible. */
  readonly loaded: Promise<void>;
  /** Resolves when the feed has ended: with the error, or with undefined if it was closed. Never rejects. */
  readonly ended: Promise<Error | undefined>;

  constructor(reader: CacheReader, scope: CacheScope, store: NodeStore, signal: AbortSignal | undefined) {
    this.#reader = reader;
    this.#scope = scope;
    this.#store = store;
    this.#work = new WorkQueue<Task>({
      width,
      retryDelayMs,
      work: (task, path, isRound) => this.#do(task, path, isRound),
      roundDone: () => this.#complete(),
      idle: () => this.#tellIdle(),
    });
    const { root, watchAt = root } = scope;
    const mode = scope.maxDepth === 0 && watchAt === root ? "node" : "recursive";
    this.#watch = reader.watch(root, { mode, watchAt, signal, listener: (event) => this.#happened(event) });
    this.#list = new ListWatch(
      (path) => reader.watch(path, { mode: "children" }),
      () => this.#work.add("look", root, false),
    );
    this.loaded = new Promise((resolve, reject) => {
      this.#settleLoaded = { resolve, reject };
    });
    this.loaded.catch(() => {});
    this.ended = this.#follow(signal);
    reader.patrol.join(this);
  }

  /** Whether the store may differ from the server by more than the changes that are on their way. */
  get isStale(): boolean {
    const isOutdated = this.#isBlind || (!this.#scope.unreadable && this.#store.unreadable.size > 0);
    return this.#isClosed || !this.#isComplete || !this.#watch.current || isOutdated;
  }

  get unreadable(): readonly string[] {
    const isRootApart = this.#isBlind && !this.#store.has(this.#scope.root);
    return [...(isRootApart ? [this.#scope.root] : []), ...this.#store.unreadable, ...this.#leftOut.unreadable];
  }

  /** Whether the feed still has to read a reported change or a missing part. */
  get isPending(): boolean {
    return !this.#isClosed && (!this.#isComplete || !this.#work.isIdle);
  }

  /** Resolves when nothing is pending, or when the feed has ended. */
  async settled(): Promise<void> {
    do {
      if (this.isPending) await new Promise<void>((resolve) => this.#awaitingIdle.push(resolve));
      // Events that arrived together with the last answer are noted before the next turn.
      await new Promise<void>((resolve) => timers.setImmediate(resolve));
    } while (this.isPending);
  }

  async close(): Promise<void> {
    this.#end();
    await this.#watch.close();
  }

  lookAgain(count: number): void {
    if (!this.#watch.current || this.isPending) return;
    const { root } = this.#scope;
    if (this.#isAhead) return this.#resync();
    if (!this.#store.has(root)) this.#work.add("look", root, false);
    for (const path of this.#closedTurns.next(count)) this.#work.add(path === root ? "look" : "read", path, false);
    for (const path of this.#heldTurns.next(count)) this.#work.add("look", path, false);
  }

  #end(): void {
    this.#isClosed = true;
    this.#reader.patrol.leave(this);
    this.#followList();
    this.#work.close();
    this.#tellIdle();
  }

  #tellIdle(): void {
    for (const resolve of this.#awaitingIdle.splice(0)) resolve();
  }

  async #follow(signal: AbortSignal | undefined): Promise<Error | undefined> {
    // A read before the watch is armed could miss a change.
    void this.#watch.ready.then(
      () => this.#begin(),
      () => {},
    );
    const refusal = await this.#watch.ended;
    this.#failure ??= refusal;
    this.#end();
    this.#settleLoaded?.reject(this.#failure ?? this.#ending(signal));
    return this.#failure;
  }

  #begin(): void {
    if (this.#isClosed) return;
    this.#isFollowing = true;
    this.#followList();
    this.#work.add("visit", this.#scope.root, true);
  }

  #happened({ type, path }: ZnodeEvent): void {
    if (!this.#isFollowing) return;
    if (type === "resync") this.#resync();
    else if (isStored(this.#scope, path)) this.#work.add("read", path, false);
  }

  #ending(signal: AbortSignal | undefined): Error {
    const details = { op: "cache", path: this.#scope.root, cause: signal?.reason as unknown };
    return signal?.aborted === true
      ? new AbortedError(`cache ${details.path}: aborted by the caller's signal`, details)
      : new ClosedError(`cache ${details.path}: closed before it was complete`, details);
  }

  /** Final. */
  #fail(error: Error): void {
    this.#failure ??= error;
    void this.close();
  }

  #resync(): void {
    this.#isComplete = false;
    this.#isSynced = false;
    this.#isAhead = false;
    this.#work.retryNow();
    this.#work.add("walk", this.#scope.root, true);
  }

  #complete(): void {
    this.#isComplete = true;
    this.#settleLoaded?.resolve();
    this.#settleLoaded = undefined;
  }

  async #do(task: Task, path: string, isRound: boolean): Promise<void> {
    try {
      if (task === "walk") await this.#walk(path);
      else if (task === "read") await this.#read(path, isRound);
      else if (task === "enter") await this.#enter(path, isRound);
      else await this.#compare(path, task === "visit");
    } catch (error) {
      const isOpening = this.#settleLoaded !== undefined;
      if (isOpening && !isTransient(error) && !isOrdinaryEnd(error)) this.#fail(error as Error);
      throw error;
    }
  }

  /** The server of a new session may lag behind the state that the last session saw. */
  async #walk(path: string): Promise<void> {
    try {
      await this.#reader.sync(path);
      this.#isSynced = true;
    } catch {
      // The server may be cut off from the quorum and serve reads only: its data is all there is.
    }
    this.#work.add("visit", path, true);
  }

  /** A read of its own decides each difference. */
  async #compare(path: string, isDeep: boolean): Promise<void> {
    const { root, maxDepth } = this.#scope;
    const depth = depthOf(this.#scope, path);
    const { stat, children } = await this.#look(path, depth);
    if (this.#isClosed) return;
    if (isStored(this.#scope, path) && !this.#isStoredAs(path, stat)) this.#work.add("read", path, isDeep);
    if (depth >= maxDepth) return;
    if (path === root) this.#setBlind(children === undefined);
    const known = new Set([...this.#store.names(path), ...this.#leftOut.names(path)]);
    // If the ACL forbids the list, the feed asks for the known children.
    const present = new Set(children ?? known);
    for (const name of known) {
      if (!present.has(name)) this.#work.add("read", joinPath(path, name), isDeep);
    }
    for (const name of present) {
      if (!isDeep && known.has(name)) continue;
      const child = joinPath(path, name);
      this.#work.add(this.#store.has(child) ? "visit" : "enter", child, isDeep);
    }
  }

  /** A child that is created after this read has an event of its own. */
  async #enter(path: string, isRound: boolean): Promise<void> {
    await this.#read(path, isRound, "enter");
    const children = this.#store.get(path)?.stat.numChildren ?? 0;
    if (children > 0 && depthOf(this.#scope, path) < this.#scope.maxDepth) this.#work.add("visit", path, isRound);
  }

  /** Gives an empty list if the znode does not exist, and undefined if its children may not be listed. */
  async #look(path: string, depth: number): Promise<{ stat?: Stat; children: readonly string[] | undefined }> {
    try {
      if (depth < this.#scope.maxDepth) return await this.#reader.list(path);
      // The store has nothing to compare with, so the znode needs a read anyway.
      if (!this.#store.has(path)) return { children: [] };
      return { stat: await this.#reader.stat(path), children: [] };
    } catch (error) {
      return { children: this.#absenceIn(error, path) === "missing" ? [] : undefined };
    }
  }

  async #read(path: string, isRound: boolean, task: "read" | "enter" = "read"): Promise<void> {
    const found = await this.#fetch(path);
    if (this.#isClosed) return;
    if (found === "missing") {
      this.#store.remove(path);
      this.#leftOut.remove(path);
    } else {
      const parent = parentPath(path);
      const isAwaited = this.#work.has("read", parent) || this.#work.has("enter", parent);
      // No child appears before its parent.
      if (path !== this.#scope.root && !this.#store.has(parent) && isAwaited)
        return this.#work.add(task, path, isRound);
      if (found === "unreadable") this.#conceal(path);
      else this.#put(found, isRound);
    }
    if (path === this.#scope.root) this.#followList();
    const isAllReadable = !this.#isBlind && this.#store.unreadable.size === 0 && this.#leftOut.size === 0;
    if (isAllReadable) this.#isToldUnreadable = false;
  }

  #put(node: CachedNode, isRound: boolean): void {
    const { path } = node;
    const before = this.#store.get(path);
    const wasClosed = before?.unreadable === true || this.#leftOut.has(path);
    this.#leftOut.remove(path);
    // While the watch is away, the answer may come from the next session's server, which lags behind.
    this.#store.put(node, this.#isSynced && this.#watch.current);
    const isStoredNow = this.#store.get(path) === node;
    this.#isAhead ||= !isStoredNow;
    const isAnother = isStoredNow && before !== undefined && before.stat.czxid !== node.stat.czxid;
    // The old znode's children have gone with it, or could not be listed.
    if ((isAnother || wasClosed) && depthOf(this.#scope, path) < this.#scope.maxDepth) {
      this.#work.add("visit", path, isRound);
    }
  }

  /** The last state stays: there is nothing newer to read, and the znode still exists. */
  #conceal(path: string): void {
    const isHeld = this.#store.has(path);
    if (isHeld || this.#scope.unreadable) this.#store.conceal(path);
    else this.#leftOut.conceal(path);
    if (!this.#scope.unreadable) this.#tellUnreadable(path, isHeld ? "what was read last stays" : "it is left out");
  }

  #setBlind(isBlind: boolean): void {
    this.#isBlind = isBlind;
    if (isBlind) this.#tellUnreadable(this.#scope.root, "what is known of its children stays");
  }

  /** Warns once, until everything may be read again. */
  #tellUnreadable(path: string, consequence: string): void {
    if (this.#isToldUnreadable) return;
    this.#isToldUnreadable = true;
    this.#reader.logger.warn(`cache ${this.#scope.root}: ${path} may not be read by its ACL: ${consequence}`);
  }

  /** Follows the root's list for a cache of children. For a cache that holds the root, follows the parent's list while the root cannot be read. */
  #followList(): void {
    const { root, minDepth, data, unreadable } = this.#scope;
    // With data, an unreadable root that appears is not worth a watch: the patrol finds it.
    if (!unreadable || (minDepth === 0 && (data !== false || root === "/"))) return;
    const isRootRead = minDepth === 0 && this.#store.has(root) && !this.#store.unreadable.has(root);
    const list = minDepth === 0 ? parentPath(root) : root;
    this.#list.follow(this.#isClosed || isRootRead ? undefined : list);
  }

  async #fetch(path: string): Promise<CachedNode | Absence> {
    try {
      const kept = this.#scope.data;
      if (kept === false) return await statAlone(this.#reader, path, this.#scope.unreadable);
      const { data, stat } = await this.#reader.get(path);
      const node = { path, data, stat };
      return kept === true ? node : { path, data: kept(node), stat };
    } catch (error) {
      return this.#absenceIn(error, path);
    }
  }

  /** @throws any other error; also NoAuthError of the root while a cache opens that could then hold nothing */
  #absenceIn(error: unknown, path: string): Absence {
    if (error instanceof NoNodeError) return "missing";
    const { root, minDepth, unreadable } = this.#scope;
    const isRootRefused = path === root && this.#settleLoaded !== undefined && !(unreadable && minDepth === 0);
    if (error instanceof NoAuthError && !isRootRefused) return "unreadable";
    throw error;
  }

  #isStoredAs(path: string, stat: Stat | undefined): boolean {
    const known = this.#store.get(path)?.stat;
    return known !== undefined && stat !== undefined && isSameState(known, stat);
  }
}

function isTransient(error: unknown): boolean {
  const { code, retryable } = error as { readonly code?: unknown; readonly retryable?: unknown };
  return retryable === true || code === "SESSION_EXPIRED";
}

/** Whether the application asked for this end. */
function isOrdinaryEnd(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown };
  return code === "ABORTED" || code === "CLOSED";
}

/** Follows one list of children at a time, or none. */
export class ListWatch {
  readonly #watch: (path: string) => Watch;
  readonly #changed: () => void;
  #list: Watch | undefined;

  constructor(watch: (path: string) => Watch, changed: () => void) {
    this.#watch = watch;
    this.#changed = changed;
  }

  /** @param path undefined for none */
  follow(path: string | undefined): void {
    if (this.#list?.path === path) return;
    void this.#list?.close();
    this.#list = path === undefined ? undefined : this.#watch(path);
    if (this.#list !== undefined) void this.#read(this.#list);
  }

  async #read(list: Watch): Promise<void> {
    try {
      await list.ready;
      // Finds changes from before the watch.
      this.#changed();
      for await (const _ of list) this.#changed();
    } catch {
      // The watch was closed, or the ACL forbids listing.
    }
  }
}

/**
 * Reads a znode without its data.
 *
 * @param isMarked whether to find out that the znode may not be read: some servers tell its stat all the same, and then do not report its end
 */
async function statAlone(
  reader: Pick<CacheReader, "get" | "stat">,
  path: string,
  isMarked: boolean,
): Promise<CachedNode> {
  const isClosed = isMarked && (await isRefused(reader.get(path)));
  const stat = await reader.stat(path);
  return { path, data: null, stat, ...(isClosed && { unreadable: true }) };
}

async function isRefused(reading: Promise<unknown>): Promise<boolean> {
  try {
    await reading;
    return false;
  } catch (error) {
    if (error instanceof NoAuthError) return true;
    throw error;
  }
}
