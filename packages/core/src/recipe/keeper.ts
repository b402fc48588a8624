import type { Stat } from "@quorate/protocol";
import type { Data } from "../arguments/arguments.ts";
import { onAbort, pause } from "../async/abort.ts";
import { LatestValue } from "../async/latest-value.ts";
import { Notifier } from "../async/notifier.ts";
import { unknownStat } from "../cache/cached-node.ts";
import type { Client } from "../client/client.ts";
import { ClosedError, ConnectionLossError, SessionExpiredError } from "../errors/client-errors.ts";
import {
  BadVersionError,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  ServerError,
} from "../errors/server-errors.ts";
import { coreOf, type Session } from "../session/session.ts";
import { clampDelay, timers } from "../time/timers.ts";
import { nodeName, parentPath } from "../znode/path.ts";
import { watchOnce } from "./deletion-watch.ts";
import { type HealthCheck, HealthGate } from "./health-check.ts";
import { isPermanentError, retryOnConnectionLoss } from "./in-session.ts";
import { type Creation, isSessionBound, type NodeState } from "./keep-options.ts";
import { createProvisional, Ownership, takeOver } from "./keep-ownership.ts";

/** The pause before a refused node is tried again, milliseconds. */
const retryDelayMs = 500;

/** The head start of a later process after its container is removed: a container cannot be marked as provisional. Milliseconds. */
const headStartMs = 100;

/** The result for the newest data that was written or refused. */
interface WriteOutcome {
  readonly revision: number;
  readonly error?: Error;
}

/**
 * Brings one node into the wanted state, session after session: present while it is healthy and not closed, with the newest data. One loop does all
 * the work: every event rings its bell, and the loop looks for things to do.
 */
export class Keeper {
  readonly state: LatestValue<NodeState> = new LatestValue<NodeState>({ kind: "absent", reason: "starting" });
  #written: WriteOutcome = { revision: 0 };
  /** The callers that wait for a write, and their revisions in ascending order. */
  readonly #writers = new Map<(outcome: WriteOutcome | undefined) => void, number>();
  readonly #client: Client;
  readonly #creation: Creation;
  readonly #gate: HealthGate | undefined;
  readonly #bell = new Notifier();
  readonly #stop = new AbortController();
  readonly #ended: Promise<void>;
  readonly #ownership: Ownership;
  #node: OwnNode | undefined;
  #wanted: { readonly data: Data; readonly revision: number };
  /** The data that the servers accepted last. */
  #accepted: Data;
  #wasThere = false;
  /** Whether a later process had the path at the last attempt to create the node. */
  #isSuperseded = false;
  /** The moment, by `performance.now()`, since which an unreadable znode has had the path. */
  #hiddenSince: number | undefined;
  #touchTimer: ReturnType<typeof setTimeout> | undefined;
  #isTouchDue = false;
  #isLeft = false;

  /** @throws InvalidArgumentError */
  constructor(client: Client, creation: Creation, data: Data, healthCheck: HealthCheck | undefined) {
    this.#client = client;
    this.#creation = creation;
    this.#ownership = new Ownership(creation);
    this.#wanted = { data, revision: 0 };
    this.#accepted = data;
    this.#gate = healthCheck && new HealthGate(healthCheck, () => this.#bell.notify(), client.logger);
    this.#ended = this.#run();
  }

  get data(): Data {
    return this.#wanted.data;
  }

  /** Whether the node exists for certain. Looks at the clock itself. */
  get isPresent(): boolean {
    if (this.state.value.kind !== "present") return false;
    return !isSessionBound(this.#creation) || timers.performance.now() < (this.#node?.session.validUntil ?? 0);
  }

  /** @returns the revision for `whenWritten()` */
  want(data: Data): number {
    const revision = this.#wanted.revision + 1;
    this.#wanted = { data, revision };
    this.#bell.notify();
    return revision;
  }

  /** Call it right after `want()`. Resolves when this revision or a later one is written; with undefined at the keeper's end or the signal's abort. */
  whenWritten(revision: number, signal: AbortSignal | undefined): Promise<WriteOutcome | undefined> {
    return new Promise((resolve) => {
      const settle = (outcome?: WriteOutcome): void => {
        this.#writers.delete(settle);
        unfollow();
        resolve(outcome);
      };
      const unfollow = onAbort(signal, settle);
      this.#writers.set(settle, revision);
    });
  }

  /** @param isLeft whether the node stays */
  close({ isLeft = false }: { readonly isLeft?: boolean } = {}): Promise<void> {
    this.#isLeft ||= isLeft;
    this.#stop.abort();
    this.#bell.notify();
    return this.#ended;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted && this.#client.state !== "closed") {
      try {
        const session = await this.#client.whenConnected({ signal });
        await this.#liveIn(session);
      } catch (error) {
        await this.#failed(error as Error);
      }
    }
    this.#gate?.stop();
    this.#enter({ kind: "closed" });
    this.state.end();
    for (const settle of this.#writers.keys()) settle(undefined);
  }

  /** Resolves when the keeper was closed. Throws the session's end, or the server's refusal. */
  async #liveIn(session: Session): Promise<void> {
    const ring = (): void => this.#bell.notify();
    const unfollow = onAbort(session.signal, ring);
    // A session can outlive a restore from a backup, and no watch reports data that went back.
    const stopChecking = coreOf(session).onSuspended(() => void session.whenConnected().then(ring, () => {}));
    this.#ownership.enter(session);
    if (this.#node !== undefined && this.#node.session !== session) {
      // Other kinds of znodes outlive the session, and may have to be withdrawn in this one.
      this.#node = isSessionBound(this.#creation) ? undefined : { ...this.#node, session };
      this.#isTouchDue = true;
    }
    try {
      if (this.#gate !== undefined && this.#ownership.isStarting) await this.#notePredecessor(session);
      for (;;) {
        session.signal.throwIfAborted();
        if (this.#stop.signal.aborted || this.#gate?.isHealthy === false) {
          const isLeft = this.#stop.signal.aborted && this.#isLeft;
          if (this.#node !== undefined && !isLeft) await this.#withdraw(this.#node);
          if (this.#stop.signal.aborted) return;
          this.#enter({ kind: "absent", reason: "unhealthy" });
          this.#skipWriteIfSuperseded();
          await this.#bell.wait();
        } else if (this.#node !== undefined) {
          await this.#stay(this.#node);
        } else if (this.#gate !== undefined && this.#gate.isHealthy === undefined) {
          await this.#bell.wait();
        } else {
          await this.#appear(session);
        }
      }
    } finally {
      unfollow();
      stopChecking();
      timers.clearTimeout(this.#touchTimer);
    }
  }

  /** The health check may delay the first appearance. A process that starts meanwhile is a later one, and must not be replaced. */
  async #notePredecessor(session: Session): Promise<void> {
    const stat = await statOrRefusal(session, this.#creation.path);
    this.#ownership.follow(stat instanceof NoAuthError ? undefined : stat);
  }

  /** Creates the node, or waits while another one has the path. */
  async #appear(session: Session): Promise<void> {
    const { data, revision } = this.#wanted;
    const appearance = await appear(session, this.#creation, data, this.#ownership);
    if (appearance.kind === "occupied") {
      const { stat, error } = appearance;
      const leavesInMs = stat === undefined ? this.#hiddenLeavesInMs(session) : undefined;
      // A node of another session ends with that session; other nodes stay until someone removes them.
      const isLasting = stat === undefined ? leavesInMs === 0 : stat.ephemeralOwner === 0n;
      const isLater = stat !== undefined && isSessionBound(this.#creation) === (stat.ephemeralOwner !== 0n);
      if (isLater) this.#yield();
      const isError = isLasting && !(isLater && this.#wasThere);
      this.#enter({ kind: "absent", reason: "occupied", error: isError ? error : undefined });
      this.#skipWriteIfSuperseded();
      const timer = leavesInMs ? timers.setTimeout(() => this.#bell.notify(), leavesInMs) : undefined;
      const occupant = { isSame: ({ czxid }: Stat) => czxid === stat?.czxid, isOwn: false };
      await this.#waitWhile(session, this.#creation.path, occupant).finally(() => timers.clearTimeout(timer));
      if (isLater && this.#creation.mode === "container") await pause(headStartMs, this.#stop.signal, session.signal);
      return;
    }
    this.#isSuperseded = false;
    this.#hiddenSince = undefined;
    const { path, stat } = appearance;
    this.#node = { session, path };
    this.#wasThere = true;
    this.#ownership.wrote(stat);
    if (appearance.unmarked !== undefined) {
      const message = `cannot mark the takeover of ${path}: an earlier process that still keeps it may overwrite it`;
      this.#client.logger.warn(message, { error: appearance.unmarked });
    }
    // An adopted node may hold older data.
    this.#isTouchDue = appearance.isAdopted;
    if (!appearance.isAdopted) {
      this.#accepted = data;
      this.#wrote({ revision });
    }
    this.#touchLater();
    this.#enter({ kind: "present", path, czxid: stat.czxid });
  }

  /** The successor's znode may never be deleted unless it is ephemeral, and a drain before shutdown must not wait forever. */
  #skipWriteIfSuperseded(): void {
    if (this.#isSuperseded && !isSessionBound(this.#creation)) this.#wrote({ revision: this.#wanted.revision });
  }

  #yield(): void {
    if (!this.#isSuperseded) {
      this.#client.logger.warn(`a later process has taken ${this.#creation.path}; waiting until its znode is deleted`);
    }
    this.#isSuperseded = true;
    this.#ownership.yield();
  }

  /**
   * How long an unreadable znode may still take to go. Its owner is unknown. If its session is over, it goes within that session's timeout; 0 when it
   * should have gone.
   */
  #hiddenLeavesInMs({ negotiatedTimeoutMs }: Session): number {
    if (this.#hiddenSince === undefined) {
      this.#hiddenSince = timers.performance.now();
      const { path } = this.#creation;
      this.#client.logger.warn(`cannot keep ${path} yet: a znode that may not be read is there; waiting until it goes`);
    }
    return Math.max(0, this.#hiddenSince + negotiatedTimeoutMs - timers.performance.now());
  }

  /** Does the work that is due for an existing node, or waits until there is some. */
  async #stay(node: OwnNode): Promise<void> {
    const isStale = this.#wanted.revision > this.#written.revision;
    const isThere =
      isStale || this.#isTouchDue
        ? await this.#write(node)
        : await this.#waitWhile(node.session, node.path, {
            isSame: (stat) => this.#inspect(stat),
            isOwn: true,
          });
    if (isThere) return;
    // The earlier process may have started a later keeper in its session: two processes must not take turns.
    this.#ownership.follow(undefined);
    this.#node = undefined;
    this.#enter({ kind: "absent", reason: "deleted" });
  }

  /** Whether this is still the keeper's znode. Schedules a write if its data went back. */
  #inspect(stat: Stat): boolean {
    if (this.#ownership.isRolledBack(stat)) {
      this.#isTouchDue = true;
      this.#bell.notify();
    }
    return this.#ownership.isIntact(stat);
  }

  /** Waits for the bell while the path holds this znode. @returns false if it does not */
  async #waitWhile(session: Session, path: string, which: Watched): Promise<boolean> {
    const { isThere, cancel } = watchStanding(session, path, which, () => this.#bell.notify());
    try {
      // A znode that was deleted and created again unseen is another one.
      if (!(await isThere)) return false;
      await this.#bell.wait();
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
      await session.whenConnected();
    } finally {
      cancel();
    }
    return true;
  }

  /** @returns false if the node is gone */
  async #write(node: OwnNode): Promise<boolean> {
    const { data, revision } = this.#wanted;
    try {
      if (!(await writeOwn(node, this.#ownership, data))) return false;
      this.#isTouchDue = false;
      this.#accepted = data;
      this.#wrote({ revision });
    } catch (error) {
      if (!isPermanentError(error)) throw error;
      this.#isTouchDue = false;
      // Otherwise the next session could not create the node at all.
      if (this.#wanted.revision === revision) this.#wanted = { data: this.#accepted, revision };
      this.#wrote({ revision, error: error as Error });
    }
    this.#touchLater();
    return true;
  }

  #wrote(written: WriteOutcome): void {
    if (written.revision <= this.#written.revision) return;
    this.#written = written;
    for (const [settle, revision] of this.#writers) {
      if (revision > written.revision) break;
      settle(written);
    }
  }

  #touchLater(): void {
    const { ttlMs } = this.#creation;
    if (ttlMs === undefined) return;
    timers.clearTimeout(this.#touchTimer);
    this.#touchTimer = timers.setTimeout(
      () => {
        this.#isTouchDue = true;
        this.#bell.notify();
      },
      clampDelay(ttlMs / 3),
    );
    this.#touchTimer.unref();
  }

  async #withdraw(node: OwnNode): Promise<void> {
    await removeOwn(node, this.#ownership).catch((error: unknown) => {
      // The children of a container or TTL node belong to others: the node stays with them.
      if (!(error instanceof NotEmptyError)) throw error;
    });
    this.#node = undefined;
  }

  async #failed(error: Error): Promise<void> {
    const { logger } = this.#client;
    const isSessionOver = error instanceof SessionExpiredError || error instanceof ClosedError;
    if (isSessionOver) {
      if (isSessionBound(this.#creation)) this.#node = undefined;
      const isGone = isSessionBound(this.#creation) && this.state.value.kind === "present";
      if (isGone) this.#enter({ kind: "absent", reason: "session-lost" });
      return;
    }
    logger.warn(`cannot keep ${this.#creation.path}; trying again`, { error });
    if (this.#node === undefined) this.#enter({ kind: "absent", reason: "refused", error });
    await pause(retryDelayMs, this.#stop.signal);
  }

  #enter(state: NodeState): void {
    if (!isSame(this.state.value, state)) this.state.set(state);
  }
}

function isSame(before: NodeState, after: NodeState): boolean {
  if (before.kind === "present") return after.kind === "present" && after.czxid === before.czxid;
  return (
    before.kind === "absent" &&
    after.kind === "absent" &&
    after.reason === before.reason &&
    after.error === before.error
  );
}

export type Appearance =
  | {
      readonly kind: "present";
      readonly path: string;
      readonly stat: Stat;
      /** Whether the node existed already, so that its data may differ from the given data. */
      readonly isAdopted: boolean;
      /** The server's error, if the node was taken over without a mark that its earlier keeper notices. */
      readonly unmarked?: Error;
    }
  | {
      readonly kind: "occupied";
      /** Undefined if the session may not read it. */
      readonly stat: Stat | undefined;
      readonly error: NodeExistsError;
    };

/**
 * Creates the node in this session. If the path is taken, the owner of that znode decides. The session adopts its own znode, left by a lost answer.
 * It replaces or takes over that of an earlier process, in one transaction. It never replaces one that it may not read. The call repeats
 * over connection loss.
 *
 * @throws the server's refusal, or the session's end
 */
async function appear(session: Session, creation: Creation, data: Data, ownership: Ownership): Promise<Appearance> {
  const { path, options } = creation;
  let isReplaced = false;
  for (;;) {
    try {
      const provisional = ownership.hasYielded ? await createProvisional(session, creation, data) : undefined;
      if (provisional !== undefined) return { kind: "present", path, stat: provisional, isAdopted: false };
      return { kind: "present", ...(await session.create(path, data, options)), isAdopted: false };
    } catch (error) {
      // Another try finds out whether the create was applied.
      if (!(error instanceof ServerError)) ownership.unconfirmed(data);
      if (error instanceof ConnectionLossError) continue;
      if (!(error instanceof NodeExistsError)) throw error;
      const stat = await statOrRefusal(session, path);
      if (stat === undefined) continue;
      if (stat instanceof NoAuthError) {
        const isAdopted = isSessionBound(creation) && (await isOwnEphemeral(session, path));
        if (isAdopted) return { kind: "present", path, stat: unknownStat, isAdopted };
        const occupied = new NodeExistsError(error.serverCode, { op: "keep", path, cause: stat });
        return { kind: "occupied", stat: undefined, error: occupied };
      }
      const owner = await ownership.ownerOf(session, stat);
      if (owner === "self") return { kind: "present", path, stat, isAdopted: !isReplaced };
      if (owner === "other") return { kind: "occupied", stat, error };
      if (isSessionBound(creation)) {
        isReplaced = await replace(session, creation, data, stat, ownership);
        ownership.replaced(stat);
        // Another try finds our own znode, or that of a faster client.
        continue;
      }
      try {
        return { kind: "present", path, stat: await takeOver(session, creation, data, stat), isAdopted: false };
      } catch (failure) {
        if (!(failure instanceof ServerError)) ownership.unconfirmed(data);
        if (isConflict(failure)) continue;
        if (!isPermanentError(failure)) throw failure;
        return { kind: "present", path, stat, isAdopted: true, unmarked: failure as Error };
      }
    }
  }
}

/** Whether another attempt has to look at the path again. */
function isConflict(error: unknown): boolean {
  return [NoNodeError, BadVersionError, NotEmptyError, ConnectionLossError].some((type) => error instanceof type);
}

/**
 * Deletes and creates in one transaction, so that nobody sees the path without a node. With a driver that has no transactions, it only deletes: the
 * next try creates.
 *
 * @returns whether the replacement is known to be done
 */
async function replace(
  session: Session,
  { path, options }: Creation,
  data: Data,
  stat: Stat,
  ownership: Ownership,
): Promise<boolean> {
  const { parents: _, ...nodeOptions } = options;
  try {
    if (!session.capabilities.has("transactions")) {
      await session.delete(path, { version: stat.version });
      return false;
    }
    const swap = session.transaction().delete(path, { version: stat.version }).create(path, data, nodeOptions);
    // Servers check a version but no czxid: a write or delete that the predecessor has in flight must not match the new znode.
    if (stat.version === 0 && !ownership.isOfOwnSession(stat)) swap.set(path, data);
    await swap.commit();
    return true;
  } catch (error) {
    if (!isConflict(error)) throw error;
    return false;
  }
}

/** A znode at a path that others may take: `Ownership` tells it from theirs. */
interface OwnNode {
  readonly session: Session;
  readonly path: string;
}

/** @returns false if the path is empty or belongs to another process by now: nothing was written then */
function writeOwn(node: OwnNode, ownership: Ownership, data: Data): Promise<boolean> {
  return changeOwn(node, ownership, async (version) => {
    try {
      ownership.wrote(await node.session.set(node.path, data, { version }));
    } catch (error) {
      if (!(error instanceof ServerError)) ownership.unconfirmed(data);
      throw error;
    }
  });
}

/** @returns false if the path is empty or belongs to another process by now */
function removeOwn(node: OwnNode, ownership: Ownership): Promise<boolean> {
  return changeOwn(node, ownership, (version) => node.session.delete(node.path, { version }));
}

/**
 * Looks at the znode first, as the servers can check a version but no czxid. If the session may not read it, the session's list of its own znodes
 * identifies it. Repeats over connection loss, and over changes by others.
 *
 * @throws the server's refusal, or the session's end
 */
async function changeOwn(
  { session, path }: OwnNode,
  ownership: Ownership,
  change: (version: number | undefined) => Promise<unknown>,
): Promise<boolean> {
  for (;;) {
    const stat = await statOrRefusal(session, path);
    if (stat === undefined) return false;
    const isHidden = stat instanceof NoAuthError;
    if (!(await (isHidden ? isOwnEphemeral(session, path) : ownership.isOwn(session, stat)))) return false;
    try {
      await change(isHidden ? undefined : stat.version);
      return true;
    } catch (error) {
      if (error instanceof NoNodeError) return false;
      if (!(error instanceof BadVersionError || error instanceof ConnectionLossError)) throw error;
    }
  }
}

/** Resolves with the refusal if the znode exists and may not be read. */
function statOrRefusal(session: Session, path: string): Promise<Stat | NoAuthError | undefined> {
  return retryOnConnectionLoss(() => session.exists(path)).catch((error: unknown) => {
    if (error instanceof NoAuthError) return error;
    throw error;
  });
}

/** Whether this session created the znode. This works even for a znode that it may not read. */
async function isOwnEphemeral(session: Session, path: string): Promise<boolean> {
  if (!session.capabilities.has("ephemerals")) return false;
  return (await retryOnConnectionLoss(() => session.ephemerals(path))).includes(path);
}

interface Watched {
  isSame(stat: Stat): boolean;
  /** Whether the session made the znode, and most likely may read it. */
  readonly isOwn: boolean;
}

export interface StandingWatch {
  /** Rejects if one of its reads does. */
  readonly isThere: Promise<boolean>;
  cancel(): void;
}

/**
 * Tells whether the path holds this znode, and calls `changed` once, or a few times, when that may be different. The servers report
 * nothing about a znode to a session that may not read it: the watch then follows the parent's list of children.
 */
function watchStanding(session: Session, path: string, watched: Watched, changed: () => void): StandingWatch {
  const node = watchOnce(session, { kind: "exists", path }, changed);
  const cancels = [node.cancel];
  const isListed = async (): Promise<boolean> => {
    const list = watchOnce(session, { kind: "children", path: parentPath(path) }, changed);
    cancels.push(list.cancel);
    return (await list.reply).children.includes(nodeName(path));
  };
  const isThere = async (): Promise<boolean> => {
    try {
      const found = await node.reply;
      if (found === undefined || !watched.isSame(found.stat)) return false;
    } catch (error) {
      if (error instanceof NoAuthError) return isListed();
      throw error;
    }
    // Some servers tell that a znode exists, but do not report its end.
    return (
      watched.isOwn ||
      isListed().catch((error: unknown) => {
        if (error instanceof NoAuthError) return true;
        throw error;
      })
    );
  };
  return {
    isThere: isThere(),
    cancel: () => {
      for (const cancel of cancels) cancel();
    },
  };
}
