import { holdGroupOf, maxEndedHolds } from "../hold-groups.ts";
import type { HoldRecord, Item, Participant } from "../view.ts";
import type { ItemChange } from "./items.ts";
import { identityOf } from "./layouts/participant.ts";
import type { Sessions } from "./sessions.ts";

/** A lock, leadership or shard that a participant holds. */
interface Holding extends Pick<HoldRecord, "kind" | "path" | "shard" | "party"> {}

/** Records which participant held each lock, leadership or shard, and for how long. */
export class HoldHistory {
  /** By holder identity. */
  readonly #active = new Map<string, HoldRecord>();
  /** By id, in the order in which they ended. */
  readonly #ended = new Map<number, HoldRecord>();
  /** By group: the ended holds, by id, oldest first. */
  readonly #groups = new Map<string, Map<number, HoldRecord>>();
  /**
   * By session: the ids of ended holds that their session is not known to have outlasted. The sessions of a busy lock
   * reappear too often for a full scan.
   */
  readonly #unconfirmed = new Map<string, Set<number>>();
  /** By path and shard: the retained hold that ended last. */
  readonly #lastEnded = new Map<string, HoldRecord>();
  #lastId = 0;

  /** All retained records. */
  *[Symbol.iterator](): IterableIterator<HoldRecord> {
    yield* this.#ended.values();
    yield* this.#active.values();
  }

  /** @returns the records that these changes added or updated */
  apply(changes: readonly ItemChange[], sessions: Sessions, nowMs: number): readonly HoldRecord[] {
    const corrected = this.#correct(sessions.appeared);
    return [...corrected, ...changes.flatMap((change) => this.#applyChange(change, sessions, nowMs))];
  }

  /** When a current holder acquired its hold, or undefined if it holds nothing. */
  heldSinceMs(holder: Participant): number | undefined {
    return this.#active.get(identityOf(holder))?.fromMs;
  }

  /** Records that this hold ended because its session did. */
  lost(id: number): readonly HoldRecord[] {
    const hold = this.#ended.get(id);
    return hold?.end === "unknown" ? [this.#keep({ ...hold, end: "lost" })] : [];
  }

  /** If a session reappears, it had not ended, so a client had deleted the znodes of its holds. */
  #correct(appeared: ReadonlySet<string>): readonly HoldRecord[] {
    return [...appeared]
      .flatMap((session) => [...(this.#unconfirmed.get(session) ?? [])])
      .flatMap((id) => this.#ended.get(id) ?? [])
      .map((hold) => this.#keep({ ...hold, end: "deleted" }));
  }

  #applyChange({ item, before }: ItemChange, sessions: Sessions, nowMs: number): readonly HoldRecord[] {
    const holdings = holdingsIn(item);
    const held = new Set(holdings.map(({ party }) => identityOf(party)));
    const ended = holdingsIn(before)
      .flatMap(({ party }) => (held.has(identityOf(party)) ? [] : (this.#active.get(identityOf(party)) ?? [])))
      .map((hold) => this.#end(hold, sessions, nowMs));
    // A contender of a semaphore may create its permit's znode first, and then wait until it is within the limit.
    const begun = holdings
      .slice(0, item?.kind === "lock" ? item.limit : undefined)
      .filter(({ party }) => !this.#active.has(identityOf(party)))
      .map((holding): HoldRecord => {
        // The new holder may have been waiting. Also, an end has the time at which it was noticed, which can be later
        // than the creation of the successor's znode.
        const fromMs = Math.max(holding.party.sinceMs, this.#lastEnded.get(resourceOf(holding))?.toMs ?? 0);
        const hold = { id: ++this.#lastId, ...holding, fromMs };
        this.#active.set(identityOf(holding.party), hold);
        return hold;
      });
    return [...ended, ...begun];
  }

  #end(hold: HoldRecord, sessions: Sessions, nowMs: number): HoldRecord {
    this.#active.delete(identityOf(hold.party));
    const end = sessions.endOf(hold.party.session);
    // The servers' clocks may differ from the local one.
    const toMs = Math.max(nowMs, hold.fromMs, this.#lastEnded.get(resourceOf(hold))?.toMs ?? 0);
    const ended = { ...hold, toMs, end };
    this.#lastEnded.set(resourceOf(hold), ended);
    return this.#keep(ended);
  }

  #keep(hold: HoldRecord): HoldRecord {
    const [before, key] = [this.#ended.get(hold.id), holdGroupOf(hold)];
    if (before !== undefined && holdGroupOf(before) !== key) this.#groups.get(holdGroupOf(before))?.delete(hold.id);
    const group = this.#groups.get(key) ?? new Map<number, HoldRecord>();
    this.#groups.set(key, group.set(hold.id, hold));
    this.#ended.set(hold.id, hold);
    if (hold.end === "deleted") this.#dropUnconfirmed(hold);
    else this.#addUnconfirmed(hold);
    const [oldest] = group.values();
    if (group.size > maxEndedHolds && oldest !== undefined) {
      group.delete(oldest.id);
      this.#ended.delete(oldest.id);
      this.#dropUnconfirmed(oldest);
      if (this.#lastEnded.get(resourceOf(oldest))?.id === oldest.id) this.#lastEnded.delete(resourceOf(oldest));
    }
    return hold;
  }

  #addUnconfirmed({ id, party: { session } }: HoldRecord): void {
    this.#unconfirmed.set(session, (this.#unconfirmed.get(session) ?? new Set<number>()).add(id));
  }

  #dropUnconfirmed({ id, party: { session } }: HoldRecord): void {
    const ids = this.#unconfirmed.get(session);
    ids?.delete(id);
    if (ids?.size === 0) this.#unconfirmed.delete(session);
  }
}

function resourceOf({ path, shard }: Holding): string {
  return `${shard} ${path}`;
}

function holdingsIn(item: Item | undefined): readonly Holding[] {
  const held = (holder: Participant): boolean => holder.unreadable !== true;
  switch (item?.kind) {
    case "lock":
      return item.holders.filter(held).map((holder) => ({ kind: "lock", path: item.path, party: holder }));
    case "leader":
      return item.leader === undefined ? [] : [{ kind: "leader", path: item.path, party: item.leader }];
    case "shards":
      return Object.entries(item.owners).map(([shard, holder]) => ({
        kind: "shards",
        path: item.path,
        shard,
        party: holder,
      }));
    default:
      return [];
  }
}
