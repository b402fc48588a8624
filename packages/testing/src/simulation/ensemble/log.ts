import type { Entry } from "./proposal.ts";

/** The changes that a member has on its disk, in the order of the leader that proposed them. */
export class Log {
  readonly #entries: Entry[] = [];
  /** Number of changes that a majority has. They stay, whichever member leads. */
  committed = 0;
  /** Epoch of the last leader whose whole log this is. Of two logs, the one with the later epoch has every committed change. */
  epoch = 0;
  /** The member follows no leader of an earlier epoch than this any more. */
  promised = 0;

  get length(): number {
    return this.#entries.length;
  }

  get lastZxid(): bigint {
    return this.#entries.at(-1)?.zxid ?? 0n;
  }

  /** Whether this log may have committed changes that the other lacks. */
  isAheadOf(other: Log): boolean {
    return this.epoch === other.epoch ? this.lastZxid > other.lastZxid : this.epoch > other.epoch;
  }

  at(index: number): Entry {
    return this.#entries[index] as Entry;
  }

  append(entry: Entry): void {
    this.#entries.push(entry);
  }

  /** The entries that `other` lacks, from the first difference on. */
  difference(other: Log): { readonly from: number; readonly entries: readonly Entry[] } {
    let from = Math.min(this.length, other.length);
    while (from > 0 && this.at(from - 1).zxid !== other.at(from - 1).zxid) from--;
    return { from, entries: this.#entries.slice(from) };
  }

  /** Replaces the whole log by that of a backup. */
  restore(entries: readonly Entry[]): void {
    this.#entries.length = 0;
    for (const entry of entries) this.append(entry);
    this.committed = entries.length;
    this.epoch = Number(this.lastZxid >> 32n);
    this.promised = this.epoch;
  }

  /** Drops the entries that only this member had been told of, and takes the leader's instead. */
  replace(from: number, entries: readonly Entry[]): void {
    if (from < this.committed) throw new Error("a change that a majority had would be lost: the simulation is wrong");
    this.#entries.splice(from, this.#entries.length - from, ...entries);
  }
}
