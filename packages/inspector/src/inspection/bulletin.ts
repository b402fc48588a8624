import { Notifier, onAbort, stoppable, wallClockMs } from "@quorate/core/internal";
import type { Item, Tenure, Update } from "../view.ts";
import { keyOf } from "./items.ts";

/** Everything that readers get to see, besides items and tenures. */
export type Circumstances = Pick<Update, "connection" | "complete" | "sessions">;

/** The most changes that wait for a reader. One that has missed more gets everything anew. */
const maxWaiting = 10_000;

/** Tells any number of readers of changes. A slow reader gets the changes of one item merged. */
export class Bulletin {
  readonly #items = new Map<string, Item>();
  readonly #tenures: () => Iterable<Tenure>;
  readonly #readers = new Set<Reader>();
  readonly #readersChanged: (count: number) => void;
  #circumstances: Circumstances = { connection: "suspended", complete: false, sessions: 0 };
  #end: { readonly error: Error | undefined } | undefined;

  /**
   * @param tenures all tenures so far, for new readers
   * @param readersChanged called when a reader comes or goes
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

  /** @param gone the keys of items that there are no more */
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

  /** Every iteration finishes, or fails with the error. */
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
  /** The items that have changed since the reader's last update, by key. */
  readonly items: Map<string, Pick<Item, "kind" | "path">>;
  readonly tenures: Map<number, Tenure>;
  /** Whether it needs everything: it is new, or has missed too much. */
  isBehind: boolean;
  readonly bell: Notifier;
}
