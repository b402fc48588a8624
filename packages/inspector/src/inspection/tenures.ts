import type { Item, Party, Tenure } from "../view.ts";
import type { ItemChange } from "./items.ts";
import { identityOf } from "./layouts/party.ts";
import type { Sessions } from "./sessions.ts";

/** The maximum number of ended holds to retain. */
const maxEnded = 5_000;

/** A lock, leadership or shard that a participant holds. */
interface Holding extends Pick<Tenure, "kind" | "path" | "shard" | "party"> {}

/** Records which participant held each lock, leadership or shard, and for how long. */
export class Tenures {
  /** By holder identity. */
  readonly #lasting = new Map<string, Tenure>();
  /** By id, in the order in which they ended. */
  readonly #ended = new Map<number, Tenure>();
  /**
   * By session: the ids of ended holds that are not known to be released. The sessions of a busy lock reappear too
   * often for a full scan.
   */
  readonly #doubtful = new Map<string, Set<number>>();
  #lastId = 0;

  /** All retained records. */
  *[Symbol.iterator](): IterableIterator<Tenure> {
    yield* this.#ended.values();
    yield* this.#lasting.values();
  }

  /** @returns the records that these changes added or updated */
  follow(changes: readonly ItemChange[], sessions: Sessions, nowMs: number): readonly Tenure[] {
    const corrected = this.#correct(sessions.appeared);
    return [...corrected, ...changes.flatMap((change) => this.#follow(change, sessions, nowMs))];
  }

  /** Records that this hold ended because its session did. */
  lost(id: number): readonly Tenure[] {
    const tenure = this.#ended.get(id);
    return tenure?.end === "unknown" ? [this.#keep({ ...tenure, end: "lost" })] : [];
  }

  /** If a session reappears, it had not ended, so its holds were released. */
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
        // If a holder has just left, the new holder may have been waiting until then.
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
    // The servers' clocks may differ from the local one.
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
