import { onAbort } from "../async/abort.ts";
import type { WatchEvent } from "../driver/driver.ts";
import { ConnectionLossError } from "../errors/client-errors.ts";
import { NoAuthError, NoNodeError, ServerError } from "../errors/server-errors.ts";
import { coreOf, type Session } from "../session/session.ts";
import { timers } from "../time/timers.ts";
import type { OneShot, OneShotKind } from "../watch/one-shots.ts";
import { nodeName, parentPath } from "../znode/path.ts";

/** One znode, as opposed to any later znode with the same path. */
export interface ZnodeIdentity {
  readonly path: string;
  /** Default: the czxid that the first read finds. */
  readonly czxid?: bigint | undefined;
}

/**
 * Reports when a znode is gone, even if it is gone already. The request that arms the watch leaves together with all other requests of this tick. The
 * watch is armed again after every other event, after connection loss and after a refusal. It reports nothing after the session ended: follow the
 * session's signal.
 *
 * A znode with the same path and another czxid counts as gone. Pass the czxid to also detect a replacement before the first read.
 *
 * A session gets no events of a znode that it may not read. The watch then follows the directory, which costs a listing for each change in it and
 * shows only names.
 */
export class DeletionWatch {
  /** Called once. */
  onDeleted: () => void;
  /** Called once, if the session may read neither the znode nor its directory. Default: the watch looks again from time to time. */
  readonly #onRefused: ((error: NoAuthError) => void) | undefined;
  readonly #session: Session;
  readonly #path: string;
  #czxid: bigint | undefined;
  #isGone = false;
  #stopped = false;
  #cancel: () => void = () => {};
  /** Set while the directory is followed instead of the znode. */
  #unfollow: (() => void) | undefined;
  readonly #stopLooking: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    session: Session,
    znode: string | ZnodeIdentity,
    onDeleted: () => void,
    onRefused?: (error: NoAuthError) => void,
  ) {
    this.#session = session;
    this.#path = typeof znode === "string" ? znode : znode.path;
    this.#czxid = typeof znode === "string" ? undefined : znode.czxid;
    this.onDeleted = onDeleted;
    this.#onRefused = onRefused;
    this.#stopLooking = pollWhileWaiting(session, () => {
      if (this.#unfollow === undefined) this.#arm();
    });
    this.#arm();
  }

  /** Whether the watch found the znode gone before it was stopped. True before `onDeleted` is called. */
  get isGone(): boolean {
    return this.#isGone;
  }

  /** Stops and removes the watch at the server. */
  stop(): void {
    if (this.#stopped) return;
    this.abandon();
    this.#cancel();
  }

  /** Stops without removing the watch at the server. Use it before deleting the znode, which uses up that watch too. */
  abandon(): void {
    this.#stopped = true;
    timers.clearTimeout(this.#timer);
    this.#stopLooking();
    this.#unfollow?.();
  }

  /** Arms the watch by reading the data. Servers answer `exists` even if they will send no event, and it leaves a watch even if there is no znode. */
  #arm(): void {
    if (this.#stopped) return;
    const cancelBefore = this.#cancel;
    const { reply, cancel } = watchOnce(this.#session, { kind: "data", path: this.#path }, ({ type }) =>
      type === "deleted" ? this.#gone() : this.#arm(),
    );
    this.#cancel = cancel;
    cancelBefore();
    reply.then(
      ({ stat }) => this.#found(stat.czxid),
      (error: unknown) => this.#failed(error),
    );
  }

  /** After a disconnect, a server reports a znode that was deleted and created again as changed, not as deleted. */
  #found(czxid: bigint): void {
    this.#czxid ??= czxid;
    if (czxid !== this.#czxid && !this.#session.signal.aborted) this.#gone();
  }

  #failed(error: unknown): void {
    if (this.#stopped || this.#session.signal.aborted) return;
    if (error instanceof ConnectionLossError) this.#armWhenConnected();
    else if (error instanceof NoNodeError) this.#gone();
    else if (error instanceof NoAuthError) this.#followDirectory();
    // A transient error, such as SESSION_MOVED or THROTTLED_OP.
    else if (error instanceof ServerError)
      this.#timer = timers.setTimeout(() => this.#armWhenConnected(), refusedPauseMs);
  }

  #followDirectory(): void {
    this.#unfollow ??= followDeparture(this.#session, this.#path, {
      onGone: () => this.#gone(),
      onRefused: (error) => {
        this.#unfollow = undefined;
        if (this.#onRefused === undefined) return;
        this.stop();
        this.#onRefused(error);
      },
    });
  }

  #armWhenConnected(): void {
    this.#session.whenConnected().then(
      () => this.#arm(),
      () => {},
    );
  }

  #gone(): void {
    if (this.#stopped) return;
    this.#isGone = true;
    this.stop();
    this.onDeleted();
  }
}

/** The pause after a temporary refusal. Milliseconds. */
const refusedPauseMs = 500;

/**
 * Waits until a znode is gone, even if it is gone already. The request that arms the watch leaves together with all other requests of this tick;
 * nothing is left at the server once `done` is settled.
 *
 * @returns `done`: resolves when the znode is gone or by `cancel()`; rejects with the session's end, the signal's reason, or NoAuthError if the
 *   session may read neither the znode nor its directory
 */
export function waitForDeletion(
  session: Session,
  znode: string | ZnodeIdentity,
  signal: AbortSignal | undefined,
): { readonly done: Promise<void>; readonly cancel: () => void } {
  let cancel = (): void => {};
  const done = new Promise<void>((resolve, reject) => {
    const settle = (finish: () => void): void => {
      offEnd();
      offAbort();
      watch.stop();
      finish();
    };
    const end = (): void => settle(() => reject(session.signal.reason));
    const abort = (): void => settle(() => reject(signal?.reason));
    cancel = () => settle(resolve);
    const offEnd = onAbort(session.signal, end);
    const offAbort = onAbort(signal, abort);
    const watch = new DeletionWatch(session, znode, cancel, (error) => settle(() => reject(error)));
    if (session.signal.aborted) end();
    else if (signal?.aborted) abort();
  });
  return { done, cancel };
}

/**
 * Reads with a one-shot watch, in this session only. The request is sent before this returns. `listener` is called once at most, at the znode's next
 * event; never after `cancel()`, which also removes the watch at the server, nor after the session ended.
 */
export function watchOnce<Kind extends OneShotKind>(
  session: Session,
  { kind, path }: { readonly kind: Kind; readonly path: string },
  listener: (event: WatchEvent) => void,
): OneShot<Kind> {
  const core = coreOf(session);
  return core.watches.once(core, { kind, path: session.chroot.toServer(path) }, listener);
}

export interface Follower {
  /** Called once, when the znode is gone. */
  readonly onGone: () => void;
  /** Called once, when the session may not list the directory either. */
  readonly onRefused: (error: NoAuthError) => void;
}

const directories = new WeakMap<Session, Map<string, Departures>>();

/**
 * Reports when a znode that this session may not read is gone: its directory shows that. All waits of one session for znodes of one directory share
 * one watch and one listing.
 *
 * @param path of a znode that existed a moment ago
 * @returns a function that stops following, and removes the watch at the server when nobody else needs it
 */
function followDeparture(session: Session, path: string, follower: Follower): () => void {
  const directory = parentPath(path);
  const open = directories.get(session) ?? new Map<string, Departures>();
  directories.set(session, open);
  const departures = open.get(directory) ?? new Departures(session, directory, () => open.delete(directory));
  open.set(directory, departures);
  return departures.add(nodeName(path), follower);
}

/**
 * The most names that a client lists in a millisecond. Every change wakes every client that follows a directory: the longer a line is, the less often
 * each of them lists it. After a listing of a hundred names the client rests for 5 ms.
 */
const namesPerMs = 20;

class Departures {
  readonly #session: Session;
  readonly #directory: string;
  readonly #onUnused: () => void;
  readonly #followers = new Map<Follower, string>();
  #shot: OneShot<"children"> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The moment, by `performance.now()`, from which the directory may be listed again. */
  #restedAt = 0;
  readonly #stopLooking: () => void;

  constructor(session: Session, directory: string, onUnused: () => void) {
    this.#session = session;
    this.#directory = directory;
    this.#onUnused = onUnused;
    this.#stopLooking = pollWhileWaiting(session, () => this.#list());
  }

  add(name: string, follower: Follower): () => void {
    this.#followers.set(follower, name);
    // The watch reports every change after the listing that armed it.
    if (this.#followers.size === 1) this.#list();
    return () => this.#drop(follower);
  }

  #drop(follower: Follower): void {
    if (!this.#followers.delete(follower) || this.#followers.size > 0) return;
    timers.clearTimeout(this.#timer);
    this.#stopLooking();
    this.#shot?.cancel();
    this.#onUnused();
  }

  #list(): void {
    if (this.#followers.size === 0) return;
    timers.clearTimeout(this.#timer);
    const before = this.#shot;
    const path = this.#directory;
    const shot = watchOnce(this.#session, { kind: "children", path }, () =>
      this.#listAfter(Math.max(0, this.#restedAt - timers.performance.now())),
    );
    this.#shot = shot;
    before?.cancel();
    shot.reply.then(
      ({ children }) => this.#listed(new Set(children)),
      (error: unknown) => this.#failed(error),
    );
  }

  #listAfter(delayMs: number): void {
    timers.clearTimeout(this.#timer);
    if (delayMs === 0) this.#list();
    else this.#timer = timers.setTimeout(() => this.#list(), delayMs);
  }

  #listed(names: ReadonlySet<string>): void {
    this.#restedAt = timers.performance.now() + Math.floor(names.size / namesPerMs);
    for (const [follower, name] of [...this.#followers]) {
      if (names.has(name)) continue;
      this.#drop(follower);
      follower.onGone();
    }
  }

  #failed(error: unknown): void {
    if (this.#session.signal.aborted || this.#followers.size === 0) return;
    if (error instanceof ConnectionLossError) {
      this.#session.whenConnected().then(
        () => this.#list(),
        () => {},
      );
    } else if (error instanceof NoNodeError) {
      this.#listed(new Set());
    } else if (error instanceof NoAuthError) {
      for (const follower of [...this.#followers.keys()]) {
        this.#drop(follower);
        follower.onRefused(error);
      }
    } else if (error instanceof ServerError) {
      this.#listAfter(refusedPauseMs);
    }
  }
}

/** How long to rely on a watch before looking again, milliseconds. */
const relianceMs = 30_000;

const rounds = new WeakMap<Session, Rounds>();

/**
 * Calls `look` about every half a minute, to back up a watch. If the znode's ACL changes so that the session may not read it any more, the watch's
 * event does not come, and nothing reports such a change. Ends with the session.
 *
 * @returns a function that ends the calls
 */
export function pollWhileWaiting(session: Session, look: () => void): () => void {
  if (session.signal.aborted) return () => {};
  const round = rounds.get(session) ?? new Rounds(session);
  rounds.set(session, round);
  return round.add(look);
}

/** One timer for a whole session: thousands may wait in it. */
class Rounds {
  /** When each function is due, the earliest first. */
  readonly #dueAt = new Map<() => void, number>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session) {
    onAbort(session.signal, () => {
      this.#dueAt.clear();
      timers.clearTimeout(this.#timer);
    });
  }

  add(look: () => void): () => void {
    this.#dueAt.set(look, timers.performance.now() + relianceMs);
    if (this.#dueAt.size === 1) this.#wait(relianceMs);
    return () => {
      if (this.#dueAt.delete(look) && this.#dueAt.size === 0) timers.clearTimeout(this.#timer);
    };
  }

  #wait(delayMs: number): void {
    timers.clearTimeout(this.#timer);
    this.#timer = timers.setTimeout(() => this.#go(), delayMs);
    this.#timer.unref();
  }

  /** Calls a part of the due functions at a time, so that those that began together do not go on looking together. */
  #go(): void {
    const now = timers.performance.now();
    let left = Math.ceil(this.#dueAt.size / 20);
    for (const [look, dueAt] of this.#dueAt) {
      if (dueAt > now || left-- === 0) break;
      this.#dueAt.delete(look);
      this.#dueAt.set(look, now + relianceMs);
      look();
    }
    const [next] = this.#dueAt.values();
    if (next !== undefined) this.#wait(Math.max(1_000, next - now));
  }
}
