import type { Item, Party, Tenure } from "../view.ts";
import type { ItemChange } from "./items.ts";
import { identityOf } from "./layouts/party.ts";
import type { Sessions } from "./sessions.ts";

/** The most tenures that are kept after their end. */
const maxEnded = 5_000;

/** One thing that a party holds. */
interface Holding extends Pick<Tenure, "kind" | "path" | "shard" | "party"> {}

/** Remembers who held which lock, leadership or shard, and for how long. */
export class Tenures {
  /** By the identities of the holders. */
  readonly #lasting = new Map<string, Tenure>();
  /** By id, the oldest end first. */
  readonly #ended = new Map<number, Tenure>();
  /** By session, the ids of the ended tenures that do not count as released. A busy lock's sessions appear too often to search all each time. */
  readonly #doubtful = new Map<string, Set<number>>();
  #lastId = 0;

  /** All that are kept. */
  *[Symbol.iterator](): IterableIterator<Tenure> {
    yield* this.#ended.values();
    yield* this.#lasting.values();
  }

  /** @returns the tenures that have changed by these changes */
  follow(changes: readonly ItemChange[], sessions: Sessions, nowMs: number): readonly Tenure[] {
    const corrected = this.#correct(sessions.appeared);
    return [...corrected, ...changes.flatMap((change) => this.#follow(change, sessions, nowMs))];
  }

  /** Notes that a session had ended together with this tenure. */
  lost(id: number): readonly Tenure[] {
    const tenure = this.#ended.get(id);
    return tenure?.end === "unknown" ? [this.#keep({ ...tenure, end: "lost" })] : [];
  }

  /** A session that shows itself again had not ended. */
  #correct(appeared: ReadonlySet<string>): readonly Tenure[] {
    return [...appeared]
      .flatMap((session) => [...(this.#doubtful.get(session) ?? [])])
      .flatMap((id) => this.#ended.get(id) ?? [])
      .map((tenure) => this.#keep({ ...tenure, end: "released" }));
  }

  #follow({ item, before }: ItemChange, sessions: Sessions, nowMs: number): readonly Tenure[] {
    const holdings = holdingsIn(item);
    const held = new Set(holdings.map(({ party }) => identityOf(party)));
    const ended = holdingsIn(before)
      .flatMap(({ party }) => (held.has(identityOf(party)) ? [] : (this.#lasting.get(identityOf(party)) ?? [])))
      .map((tenure) => this.#end(tenure, sessions, nowMs));
    const begun = holdings
      .filter(({ party }) => !this.#lasting.has(identityOf(party)))
      .map((holding): Tenure => {
        // If somebody has just gone, the new holder may have waited for that.
        const gone = ended.filter(({ shard }) => shard === holding.shard);
        const fromMs = Math.max(holding.party.sinceMs, ...gone.map(({ toMs = 0 }) => toMs));
        const tenure = { id: ++this.#lastId, ...holding, fromMs };
        this.#lasting.set(identityOf(holding.party), tenure);
        return tenure;
      });
    return [...ended, ...begun];
  }

  #end(tenure: Tenure, sessions: Sessions, nowMs: number): Tenure {
    this.#lasting.delete(identityOf(tenure.party));
    const end = sessions.endOf(tenure.party.session);
    // The clocks of the servers and of this machine differ.
    return this.#keep({ ...tenure, toMs: Math.max(nowMs, tenure.fromMs), end });
  }

  #keep(tenure: Tenure): Tenure {
    this.#ended.set(tenure.id, tenure);
    if (tenure.end === "released") this.#dropDoubt(tenure);
    else this.#doubt(tenure);
    const [oldest] = this.#ended.values();
    if (this.#ended.size > maxEnded && oldest !== undefined) {
      this.#ended.delete(oldest.id);
      this.#dropDoubt(oldest);
    }
    return tenure;
  }

  #doubt({ id, party: { session } }: Tenure): void {
    this.#doubtful.set(session, (this.#doubtful.get(session) ?? new Set<number>()).add(id));
  }

  #dropDoubt({ id, party: { session } }: Tenure): void {
    const ids = this.#doubtful.get(session);
    ids?.delete(id);
    if (ids?.size === 0) this.#doubtful.delete(session);
  }
}

function holdingsIn(item: Item | undefined): readonly Holding[] {
  const held = (party: Party): boolean => party.unreadable !== true;
  switch (item?.kind) {
    case "lock":
      return item.holders.filter(held).map((party) => ({ kind: "lock", path: item.path, party }));
    case "leader":
      return item.leader === undefined ? [] : [{ kind: "leader", path: item.path, party: item.leader }];
    case "shards":
      return Object.entries(item.owners).map(([shard, party]) => ({ kind: "shards", path: item.path, shard, party }));
    default:
      return [];
  }
}
