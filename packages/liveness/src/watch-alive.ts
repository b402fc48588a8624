import { type CacheChange, type CachedNode, type Client, InvalidArgumentError, type Stat } from "@quorate/core";
import {
  checkClient,
  checkOptions,
  clampDelay,
  defineCallOptions,
  Notifier,
  type OptionNames,
  parentPath,
  stoppable,
  timers,
  unknownStat,
  validatePath,
} from "@quorate/core/internal";

export interface WatchAliveOptions {
  /** Default `node`: the process whose node is at the path. `children`: every process that has a node in this directory. */
  readonly mode?: "node" | "children" | undefined;
  /** How long a process stays suspected after its node went, milliseconds: time to come back after a lost session. Default 0: dead at once. */
  readonly graceMs?: number | undefined;
  /** Finishes the iteration. */
  readonly signal?: AbortSignal | undefined;
}

const aliveOptions: OptionNames<WatchAliveOptions> = defineCallOptions({ mode: true, graceMs: true, signal: true });

/** The interval between looks at a view that is out of date, milliseconds. No event tells when the view is up to date again. */
const recheckMs = 50;

/**
 * Follows whether a process, or each one of a directory, is alive: gives the present status, then every newer one. A slow reader misses states
 * that newer ones have replaced. A path without a node is `dead` from the start. For a directory, the first statuses are those of the living,
 * and each death is reported once. Finishes when `signal` aborts or the client is closed. The nodes need not be readable: the list that holds
 * them shows which ones exist.
 *
 * @throws InvalidArgumentError; NoAuthError, from the iteration, if that list may not be read
 */
export function watchAlive(
  client: Client,
  path: string,
  options: WatchAliveOptions = {},
): AsyncIterableIterator<Liveness, void, undefined> {
  checkClient(client, { op: "watchAlive", path });
  validatePath(path, "watchAlive");
  checkOptions(options, aliveOptions, { op: "watchAlive", path });
  const { mode = "node", graceMs = 0, signal } = options;
  if (mode !== "node" && mode !== "children") throw refused(path, "mode", mode, `"node" or "children"`);
  if (!(typeof graceMs === "number" && graceMs >= 0)) {
    throw refused(path, "graceMs", graceMs, "a number of milliseconds from 0 up");
  }
  return stoppable(signal, (inner) => follow(client, path, { mode, graceMs, signal: inner }));
}

type Scope = Omit<WatchAliveOptions, "signal"> & { readonly signal: AbortSignal };

async function* follow(
  client: Client,
  path: string,
  { mode = "node", graceMs = 0, signal }: Scope,
): AsyncGenerator<Liveness, void, undefined> {
  await using cache = await client.cache(path, { mode, data: false, unreadable: true, signal });
  // Nothing else would report in time on a node that may not be read.
  if (mode === "node" && cache.unreadable.length > 0) await client.children(parentPath(path), { signal });
  const lives = new Lives(graceMs);
  for (const [seen, node] of cache.entries()) lives.seen(seen, statOf(node), timers.performance.now());
  if (mode === "node" && cache.size === 0) lives.gone(path, timers.performance.now());

  const bell = new Notifier();
  const changes = new BackgroundReader(cache.changes({ signal }), (change) => record(change, lives), bell);
  const states = new BackgroundReader(client.states({ signal }), () => {}, bell);
  while (!changes.isOver) {
    const now = timers.performance.now();
    const isCurrent = client.state === "connected" && !cache.stale;
    lives.setCertain(isCurrent, now);
    const liveness = lives.next(now);
    if (liveness === undefined) {
      const deathInMs = (lives.nextDeathAt ?? Number.POSITIVE_INFINITY) - now;
      const isCatchingUp = !isCurrent && client.state === "connected";
      await heardWithin(bell, isCatchingUp ? Math.min(deathInMs, recheckMs) : deathInMs);
    } else {
      if (mode === "children" && liveness.status === "dead") lives.forget(liveness.path);
      yield liveness;
    }
  }
  await Promise.all([changes.end, states.end]);
}

function record(change: CacheChange, lives: Lives): void {
  if (change.type === "removed") lives.gone(change.path, timers.performance.now());
  else lives.seen(change.path, statOf(change.node), timers.performance.now());
}

function statOf({ stat }: CachedNode): Stat | undefined {
  return stat.czxid === unknownStat.czxid ? undefined : stat;
}

/** Reads an iteration to its end. Rings for every item and at the end. */
class BackgroundReader<T> {
  isOver = false;
  readonly end: Promise<void>;

  constructor(items: AsyncIterable<T>, take: (item: T) => void, bell: Notifier) {
    const read = async (): Promise<void> => {
      for await (const item of items) {
        take(item);
        bell.notify();
      }
    };
    this.end = read().finally(() => {
      this.isOver = true;
      bell.notify();
    });
    this.end.catch(() => {});
  }
}

async function heardWithin(bell: Notifier, timeoutMs: number): Promise<void> {
  const timer = Number.isFinite(timeoutMs) ? timers.setTimeout(() => bell.notify(), clampDelay(timeoutMs)) : undefined;
  await bell.wait();
  timers.clearTimeout(timer);
}

function refused(path: string, option: string, value: unknown, wanted: string): InvalidArgumentError {
  return new InvalidArgumentError(`${option} ${String(value)} is not ${wanted}`, { op: "watchAlive", path });
}

/**
 * - `alive`: its node is there.
 * - `suspected`: it was alive when last seen, but its present state is unknown: this client has no connection, or its node went less than the
 *   grace time ago.
 * - `dead`: its node is gone.
 */
export type LifeStatus = "alive" | "suspected" | "dead";

export interface Liveness {
  readonly path: string;
  readonly status: LifeStatus;
  /**
   * The start of this status, by `performance.now()` of this process, milliseconds. For `alive`, the time when this node was first seen, even if
   * it was suspected in between; for `dead`, the time when it was seen gone.
   */
  readonly since: number;
  /** The stat of its node as last read; `ctime` there is the server's wall clock. Undefined if the node was never read, or may not be read. */
  readonly stat: Stat | undefined;
}

interface Life {
  stat: Stat | undefined;
  /** The time when this node was first seen, or seen gone. */
  since: number;
  /** The time from which on it counts as dead; undefined while its node is there. */
  deadAt: number | undefined;
  told: Liveness | undefined;
}

/** The known state of some processes, and the part of it that is news. Pure: callers pass the time. */
export class Lives {
  readonly #graceMs: number;
  readonly #lives = new Map<string, Life>();
  /** The processes that may have news, in the order in which it came. */
  readonly #dirty = new Set<string>();
  /** The processes that are gone but not reported dead yet, the earliest death first. */
  readonly #dying = new Set<string>();
  #suspectedSince: number | undefined;

  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** @param stat undefined where the node may not be read */
  seen(path: string, stat: Stat | undefined, now: number): void {
    const life = this.#lives.get(path);
    const isAnother = stat !== undefined && life?.stat !== undefined && stat.czxid !== life.stat.czxid;
    const same = isAnother || life?.deadAt !== undefined ? undefined : life;
    this.#lives.set(path, { stat: stat ?? same?.stat, since: same?.since ?? now, deadAt: undefined, told: life?.told });
    this.#dying.delete(path);
    this.#dirty.add(path);
  }

  gone(path: string, now: number): void {
    const life = this.#lives.get(path);
    const graceMs = life === undefined ? 0 : this.#graceMs;
    this.#lives.set(path, { stat: life?.stat, since: now, deadAt: now + graceMs, told: life?.told });
    this.#dying.delete(path);
    if (graceMs > 0) this.#dying.add(path);
    this.#dirty.add(path);
  }

  /** Sets whether the last seen state still holds, as far as this client can know. */
  setCertain(isCertain: boolean, now: number): void {
    if (isCertain === (this.#suspectedSince === undefined)) return;
    this.#suspectedSince = isCertain ? undefined : now;
    for (const path of this.#lives.keys()) this.#dirty.add(path);
  }

  /** The time when the next missing process counts as dead. */
  get nextDeathAt(): number | undefined {
    const [first] = this.#dying;
    return first === undefined ? undefined : this.#lives.get(first)?.deadAt;
  }

  /** The oldest news that was not reported yet. */
  next(now: number): Liveness | undefined {
    for (const path of this.#dying) {
      if ((this.#lives.get(path)?.deadAt ?? now) > now) break;
      this.#dying.delete(path);
      this.#dirty.add(path);
    }
    for (const path of this.#dirty) {
      this.#dirty.delete(path);
      const life = this.#lives.get(path);
      if (life === undefined) continue;
      const liveness = this.#livenessOf(path, life, now);
      if (liveness.status === life.told?.status && liveness.since === life.told.since) continue;
      life.told = liveness;
      return liveness;
    }
    return undefined;
  }

  /** Drops a path: nothing more is reported about it. */
  forget(path: string): void {
    this.#lives.delete(path);
    this.#dying.delete(path);
  }

  #livenessOf(path: string, { stat, since, deadAt }: Life, now: number): Liveness {
    if (deadAt !== undefined) return { path, status: deadAt <= now ? "dead" : "suspected", since, stat };
    if (this.#suspectedSince === undefined) return { path, status: "alive", since, stat };
    return { path, status: "suspected", since: this.#suspectedSince, stat };
  }
}
