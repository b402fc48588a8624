import { Notifier, onAbort, stoppable, wallClockMs } from "@quorate/core/internal";
import type { Item, Tenure, Update } from "../view.ts";
import { keyOf } from "./items.ts";

/** The fields of an update that describe the inspector itself. */
export type Circumstances = Pick<Update, "connection" | "complete" | "sessions">;

/**
 * The maximum number of pending changes per subscriber. A subscriber that falls further behind gets a full snapshot.
 */
const maxWaiting = 10_000;

/** Broadcasts updates to any number of subscribers. For a slow subscriber, the changes of each item are merged. */
export class Bulletin {
  readonly #items = new Map<string, Item>();
  readonly #tenures: () => Iterable<Tenure>;
  readonly #readers = new Set<Reader>();
  readonly #readersChanged: (count: number) => void;
  #circumstances: Circumstances = { connection: "suspended", complete: false, sessions: 0 };
  #end: { readonly error: Error | undefined } | undefined;

  /**
   * @param holdRecords returns all hold records, for snapshots
   * @param onSubscriberCount called when a subscriber is added or removed
   */
  constructor(tenures: () => Iterable<Tenure>, readersChanged: (count: number) => void) {
    this.#tenures = tenures;
    this.#readersChanged = readersChanged;
  }

  tell(circumstances: Partial<Circumstances>): void {
    const next = { ...this.#circumstances, ...circumstances };
    const names = ["connection", "complete", "sessions"] as const;
    if (names.every((name) => next[name] === this.#circumstances[name])) return;
    this.#circumstances = next;
    for (const reader of this.#readers) reader.bell.notify();
  }

  /** @param gone the keys of removed items */
  publish(put: readonly Item[], gone: readonly Pick<Item, "kind" | "path">[], tenures: readonly Tenure[] = []): void {
    for (const item of put) this.#items.set(keyOf(item.kind, item.path), item);
    for (const { kind, path } of gone) this.#items.delete(keyOf(kind, path));
    if (put.length + gone.length + tenures.length === 0) return;
    for (const reader of this.#readers) {
      if (!reader.isBehind) {
        for (const { kind, path } of [...put, ...gone]) reader.items.set(keyOf(kind, path), { kind, path });
        for (const tenure of tenures) reader.tenures.set(tenure.id, tenure);
        reader.isBehind = reader.items.size + reader.tenures.size > maxWaiting;
      }
      reader.bell.notify();
    }
  }

  /** Ends every subscription, with the error if one is given. */
  end(error?: Error): void {
    this.#end ??= { error };
    for (const reader of this.#readers) reader.bell.notify();
  }

  follow(signal: AbortSignal | undefined): AsyncIterableIterator<Update, void, undefined> {
    return stoppable(signal, (stopped) => this.#updates(stopped));
  }

  async *#updates(signal: AbortSignal): AsyncGenerator<Update, void, undefined> {
    const reader: Reader = { items: new Map(), tenures: new Map(), isBehind: true, bell: new Notifier() };
    reader.bell.notify();
    const unfollow = onAbort(signal, () => reader.bell.notify());
    this.#readers.add(reader);
    this.#readersChanged(this.#readers.size);
    try {
      for (await reader.bell.wait(); !signal.aborted && this.#end === undefined; await reader.bell.wait()) {
        const update = reader.isBehind ? this.#all() : this.#changesFor(reader);
        reader.items.clear();
        reader.tenures.clear();
        reader.isBehind = false;
        yield update;
      }
      if (this.#end?.error !== undefined) throw this.#end.error;
    } finally {
      unfollow();
      this.#readers.delete(reader);
      this.#readersChanged(this.#readers.size);
    }
  }

  #all(): Update {
    const put = [...this.#items.values()];
    return { anew: true, atMs: wallClockMs(), ...this.#circumstances, put, gone: [], tenures: [...this.#tenures()] };
  }

  #changesFor({ items, tenures }: Reader): Update {
    const [put, gone] = [[] as Item[], [] as Pick<Item, "kind" | "path">[]];
    for (const [key, subject] of items) {
      const item = this.#items.get(key);
      if (item === undefined) gone.push(subject);
      else put.push(item);
    }
    return { atMs: wallClockMs(), ...this.#circumstances, put, gone, tenures: [...tenures.values()] };
  }
}

interface Reader {
  /** The items that have changed since the subscriber's last update, by key. */
  readonly items: Map<string, Pick<Item, "kind" | "path">>;
  readonly tenures: Map<number, Tenure>;
  /** True if the subscriber is new or has fallen too far behind. */
  isBehind: boolean;
  readonly bell: Notifier;
}
