import type { Inspection } from "../../../src/inspection/inspection.ts";
import type { HoldRecord, Item, ItemKind, Update } from "../../../src/view.ts";

/** Applies updates to a local state, as the page does. */
export class Reader implements AsyncDisposable {
  readonly updates: Update[] = [];
  readonly #items = new Map<string, Item>();
  readonly #holds = new Map<number, HoldRecord>();
  readonly #stop = new AbortController();
  /** Rejects if the updates fail. */
  readonly ended: Promise<void>;

  constructor(inspection: Inspection) {
    this.ended = this.#read(inspection);
    this.ended.catch(() => {});
  }

  get holds(): readonly HoldRecord[] {
    return [...this.#holds.values()].sort((a, b) => a.id - b.id);
  }

  get last(): Update | undefined {
    return this.updates.at(-1);
  }

  item<Kind extends ItemKind>(kind: Kind, path: string): Extract<Item, { kind: Kind }> | undefined {
    return this.#items.get(`${kind} ${path}`) as Extract<Item, { kind: Kind }> | undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.ended.catch(() => {});
  }

  async #read(inspection: Inspection): Promise<void> {
    for await (const update of inspection.updates({ signal: this.#stop.signal })) {
      this.updates.push(update);
      if (update.anew === true) {
        this.#items.clear();
        this.#holds.clear();
      }
      for (const item of update.put) this.#items.set(`${item.kind} ${item.path}`, item);
      for (const { kind, path } of update.gone) this.#items.delete(`${kind} ${path}`);
      for (const hold of update.tenures) this.#holds.set(hold.id, hold);
    }
  }
}
