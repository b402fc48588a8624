import type { HoldRecord } from "../view.ts";

/** The number of `.holder-<n>` classes in the style sheet. */
const colours = 10;

/** Assigns each holder a colour, which it keeps while it is in the history. Further holders get striped colours. */
export class HolderColours {
  readonly #slots = new Map<string, number>();

  /** `history` is in the order of the records' ids, so that a reloaded page assigns the same colours. */
  update(history: Iterable<HoldRecord>, nowMs: number): void {
    const lastHeldMs = new Map<string, number>();
    for (const { party, toMs = nowMs } of history)
      lastHeldMs.set(holderOf(party.id), Math.max(toMs, lastHeldMs.get(holderOf(party.id)) ?? 0));
    // The lowest sum is the slot with the fewest holders, and among those the one that was used longest ago.
    const usage = Array.from({ length: 2 * colours }, () => 0);
    const use = (id: string, slot: number): void => {
      this.#slots.set(id, slot);
      usage[slot] = (usage[slot] ?? 0) + (lastHeldMs.get(id) ?? 0);
    };
    for (const [id, slot] of this.#slots) {
      if (lastHeldMs.has(id)) use(id, slot);
      else this.#slots.delete(id);
    }
    for (const id of lastHeldMs.keys()) {
      if (this.#slots.has(id)) continue;
      const least = Math.min(...usage);
      use(id, preferredSlots(id).find((slot) => usage[slot] === least) ?? 0);
    }
  }

  /** The CSS classes that paint a holder's bars. */
  classOf(id: string): string {
    const slot = this.#slots.get(holderOf(id)) ?? 0;
    return `holder-${slot % colours}${slot < colours ? "" : " striped"}`;
  }
}

/** One process has two default ids: `pid@host` in locks, and `host:pid` in elections and shards. */
function holderOf(id: string): string {
  return id.replace(/^(\d+)@(.+)$/, "$2:$1");
}

/** All slots, plain ones first. The name decides the order, so that a colour usually outlasts the inspector. */
function preferredSlots(id: string): readonly number[] {
  let hash = 0;
  for (let index = 0; index < id.length; index++) hash = (hash * 31 + id.charCodeAt(index)) % 65_521;
  const plain = Array.from({ length: colours }, (_, step) => (hash + step) % colours);
  return [...plain, ...plain.map((slot) => slot + colours)];
}
