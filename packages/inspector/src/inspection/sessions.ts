import type { CacheChange, CachedNode } from "@quorate/core";
import { hex, nodeName, parentPath } from "@quorate/core/internal";
import type { HoldRecord, Participant } from "../view.ts";

/** Tracks the sessions that own znodes in the tree. The servers do not notify other clients when a session ends. */
export class Sessions {
  /** The number of znodes that each session owns. */
  readonly #owned = new Map<string, number>();
  /** By session: the path of a long-lived znode that was deleted since the last `settle()`. */
  #lastLongLived = new Map<string, string>();
  /** Sessions that have gone from owning no znode to owning one, or were confirmed, since the last `settle()`. */
  #appeared = new Set<string>();
  /** By parent path: the sessions whose znodes were deleted there since the last `settle()`. */
  #deletedIn = new Map<string, Set<string>>();
  #isStale = false;

  get count(): number {
    return this.#owned.size;
  }

  get appeared(): ReadonlySet<string> {
    return this.#appeared;
  }

  /** A stale cache may still have the znodes of an ended session. Once it is current, it confirms the sessions in it. */
  setStale(isStale: boolean): void {
    if (this.#isStale && !isStale) this.#appeared = new Set([...this.#appeared, ...this.#owned.keys()]);
    this.#isStale = isStale;
  }

  /** How the hold of a deleted znode ended, as far as the tree shows. */
  endOf(session: string): NonNullable<HoldRecord["end"]> {
    return this.#owned.has(session) && !this.#isStale ? "deleted" : "unknown";
  }

  /**
   * If the holder's session has no znodes left, the path of a znode in another directory that was deleted at the same
   * time. It can prove that the session has ended: see `TreeModel`. A contender cannot, because recipes delete the
   * contenders of several locks in one transaction.
   */
  witnessOf({ session, path }: Participant): string | undefined {
    const witness = this.#lastLongLived.get(session);
    if (witness === undefined || this.#owned.has(session) || parentPath(witness) === parentPath(path)) return undefined;
    // If other sessions have lost znodes in both directories, their last transaction may be the end of one of those.
    const isOnlySession = (znode: string): boolean => this.#deletedIn.get(parentPath(znode))?.size === 1;
    return isOnlySession(path) || isOnlySession(witness) ? witness : undefined;
  }

  found(znode: CachedNode): void {
    const session = ownerOf(znode);
    if (session === undefined) return;
    const count = this.#owned.get(session) ?? 0;
    if (count === 0) this.#appeared.add(session);
    this.#owned.set(session, count + 1);
  }

  onChange(change: CacheChange): void {
    if (change.type === "updated") {
      if (ownerOf(change.before) === ownerOf(change.node)) return;
      this.#gone(change.before);
    }
    if (change.type === "removed") this.#gone(change.node);
    else this.found(change.node);
  }

  /** Ends the current batch. All changes in a batch count as simultaneous. */
  settle(): void {
    this.#lastLongLived = new Map();
    this.#appeared = new Set();
    this.#deletedIn = new Map();
  }

  #gone(znode: CachedNode): void {
    const session = ownerOf(znode);
    if (session === undefined) return;
    const count = (this.#owned.get(session) ?? 0) - 1;
    if (count > 0) this.#owned.set(session, count);
    else this.#owned.delete(session);
    const parent = parentPath(znode.path);
    this.#deletedIn.set(parent, (this.#deletedIn.get(parent) ?? new Set<string>()).add(session));
    if (!shortLived.test(nodeName(znode.path))) this.#lastLongLived.set(session, znode.path);
  }
}

/**
 * Short-lived znodes: contenders, whose names end in a sequence number, and the markers of queue producers and
 * node-cron runs.
 */
const shortLived = /\d{10}$|^(?:put|run)-[\da-f-]{36}$/;

function ownerOf({ stat, unreadable }: CachedNode): string | undefined {
  return stat.ephemeralOwner === 0n || unreadable === true ? undefined : hex(stat.ephemeralOwner);
}
