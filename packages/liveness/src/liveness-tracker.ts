import type { Stat } from "@quorate/core";

/**
 * - `alive`: the process's znode exists.
 * - `suspected`: the process's current state is unknown. Either this client is disconnected, is on a read-only server
 *   or is retrying a read, or the znode was deleted and no server has confirmed its absence after `graceMs` yet.
 * - `dead`: the znode does not exist.
 */
export type LifeStatus = "alive" | "suspected" | "dead";

export interface Liveness {
  readonly path: string;
  readonly status: LifeStatus;
  /**
   * When this status began, by this process's `performance.now()`. For `alive`, this is when the znode was first seen,
   * even if it was `suspected` in between. For `dead`, it is when the deletion was seen.
   */
  readonly since: number;
  /**
   * The last known stat of the znode. Its `ctime` is the server's wall-clock time. Undefined if the znode has never
   * been read successfully.
   */
  readonly stat: Stat | undefined;
}

interface TrackedNode {
  stat: Stat | undefined;
  /** When the znode was first seen, or when its deletion was seen. */
  since: number;
  /** When the grace period ends. Undefined while its znode exists. */
  deadAt: number | undefined;
  /** Set if only a read-only server has reported the znode as missing. That server may be out of date. */
  isUnproven?: boolean;
  reported: Liveness | undefined;
}

/**
 * Tracks the status of a set of processes, and the changes that are still to be reported. Pure: callers pass the time.
 */
export class LivenessTracker {
  readonly #graceMs: number;
  readonly #nodes = new Map<string, TrackedNode>();
  /** The processes that may have an unreported change, in order of arrival. */
  readonly #dirty = new Set<string>();
  /** The processes that are gone but not confirmed dead yet, the earliest death first. */
  readonly #dying = new Set<string>();
  #suspectedSince: number | undefined;

  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** @param stat undefined if the client has no read permission */
  seen(path: string, stat: Stat | undefined, now: number): void {
    const node = this.#nodes.get(path);
    const isRecreated = stat !== undefined && node?.stat !== undefined && stat.czxid !== node.stat.czxid;
    const sameZnode = isRecreated || node?.deadAt !== undefined ? undefined : node;
    this.#nodes.set(path, {
      stat: stat ?? sameZnode?.stat,
      since: sameZnode?.since ?? now,
      deadAt: undefined,
      reported: node?.reported,
    });
    this.#dying.delete(path);
    this.#dirty.add(path);
  }

  /** @param isProven with false, the process stays `suspected` until the view is current again */
  gone(path: string, now: number, isProven = true): void {
    const node = this.#nodes.get(path);
    const graceMs = node === undefined ? 0 : this.#graceMs;
    this.#nodes.set(path, {
      stat: node?.stat,
      since: now,
      deadAt: now + graceMs,
      isUnproven: !isProven,
      reported: node?.reported,
    });
    this.#dying.delete(path);
    if (graceMs > 0) this.#dying.add(path);
    this.#dirty.add(path);
  }

  get isCertain(): boolean {
    return this.#suspectedSince === undefined;
  }

  /** Sets whether the client's view is current. While it is not, live processes are `suspected`. */
  setCertain(isCertain: boolean, now: number): void {
    if (isCertain === this.isCertain) return;
    this.#suspectedSince = isCertain ? undefined : now;
    for (const [path, node] of this.#nodes) {
      if (isCertain) node.isUnproven = false;
      this.#dirty.add(path);
    }
  }

  /** The earliest end of a grace period among the unconfirmed deaths. */
  get nextDeathAt(): number | undefined {
    const [first] = this.#dying;
    return first === undefined ? undefined : this.#nodes.get(first)?.deadAt;
  }

  /** The missing processes whose grace period has ended. They are `suspected` until `confirmDeath()`. */
  *overdue(now: number): Generator<string, void, undefined> {
    for (const path of this.#dying) {
      if (!this.#isOverdue(path, now)) return;
      yield path;
    }
  }

  /** Records that the znode was missing in a read that began at `readAt`. Ignored if the process has returned since. */
  confirmDeath(path: string, readAt: number): void {
    if (this.#isOverdue(path, readAt) && this.#dying.delete(path)) this.#dirty.add(path);
  }

  /** The oldest unreported change. */
  next(): Liveness | undefined {
    for (const path of this.#dirty) {
      this.#dirty.delete(path);
      const node = this.#nodes.get(path);
      if (node === undefined) continue;
      const liveness = this.#livenessOf(path, node);
      if (liveness.status === node.reported?.status && liveness.since === node.reported.since) continue;
      node.reported = liveness;
      return liveness;
    }
    return undefined;
  }

  /** Drops a path: nothing more is reported about it. */
  forget(path: string): void {
    this.#nodes.delete(path);
    this.#dying.delete(path);
  }

  #isOverdue(path: string, now: number): boolean {
    return (this.#nodes.get(path)?.deadAt ?? Number.POSITIVE_INFINITY) <= now;
  }

  #livenessOf(path: string, { stat, since, deadAt, isUnproven }: TrackedNode): Liveness {
    if (isUnproven === true && !this.isCertain) return { path, status: "suspected", since, stat };
    if (deadAt !== undefined) return { path, status: this.#dying.has(path) ? "suspected" : "dead", since, stat };
    if (this.#suspectedSince === undefined) return { path, status: "alive", since, stat };
    return { path, status: "suspected", since: this.#suspectedSince, stat };
  }
}
