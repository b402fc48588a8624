import type { CacheChange, CachedNode } from "@quorate/core";
import { hex, nodeName } from "@quorate/core/internal";
import type { Tenure } from "../view.ts";

/** The sessions that own znodes, as far as the tree shows them. The servers tell nobody when a session ends. */
export class Sessions {
  /** The number of znodes that each session owns. */
  readonly #owned = new Map<string, number>();
  /** By session: the path of a znode that went since the last `settle()`, and that processes keep until their end. */
  #lastKept = new Map<string, string>();
  /** Sessions that own a znode now and owned none before, since the last `settle()`. */
  #appeared = new Set<string>();

  get count(): number {
    return this.#owned.size;
  }

  get appeared(): ReadonlySet<string> {
    return this.#appeared;
  }

  /** How the hold of a znode ended that is gone now, as far as the tree shows it. */
  endOf(session: string): NonNullable<Tenure["end"]> {
    return this.#owned.has(session) ? "released" : "unknown";
  }

  /**
   * The path of another znode that went at the same time, if the session has none left. It can prove that the session has ended: see `Picture`. No
   * contender can, as recipes delete those of several locks in one go.
   */
  witnessOf(session: string): string | undefined {
    return this.#owned.has(session) ? undefined : this.#lastKept.get(session);
  }

  found(znode: CachedNode): void {
    const session = ownerOf(znode);
    if (session === undefined) return;
    const count = this.#owned.get(session) ?? 0;
    if (count === 0) this.#appeared.add(session);
    this.#owned.set(session, count + 1);
  }

  changed(change: CacheChange): void {
    if (change.type === "updated") {
      if (ownerOf(change.before) === ownerOf(change.node)) return;
      this.#gone(change.before);
    }
    if (change.type === "removed") this.#gone(change.node);
    else this.found(change.node);
  }

  /** Ends the moment to which all changes since the last call belong. */
  settle(): void {
    this.#lastKept = new Map();
    this.#appeared = new Set();
  }

  #gone(znode: CachedNode): void {
    const session = ownerOf(znode);
    if (session === undefined) return;
    const count = (this.#owned.get(session) ?? 0) - 1;
    if (count > 0) this.#owned.set(session, count);
    else this.#owned.delete(session);
    if (!passing.test(nodeName(znode.path))) this.#lastKept.set(session, znode.path);
  }
}

/** Contenders, whose names end with a sequence number, and the marks of a queue's producers and of node-cron's runs. */
const passing = /\d{10}$|^(?:put|run)-[\da-f-]{36}$/;

function ownerOf({ stat, unreadable }: CachedNode): string | undefined {
  return stat.ephemeralOwner === 0n || unreadable === true ? undefined : hex(stat.ephemeralOwner);
}
