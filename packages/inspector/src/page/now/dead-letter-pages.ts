import { batch, computed, effect, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import type { FailedPages } from "../../view.ts";
import { beat } from "../clock.ts";
import { route } from "../route.ts";
import { server } from "../server.ts";
import { presentOf } from "../state.ts";

/**
 * Loads the dead letters that match the filter, and the older pages. The updates contain only the start of the newest
 * ones. One request serves all queues, and is repeated at each beat unless it is still in flight.
 */
export class DeadLetterPages {
  /** Undefined until the pages for the current filter have loaded. */
  readonly pages: ReadonlySignal<FailedPages | undefined>;
  /** Why the last request has failed. */
  readonly failure: Signal<string | undefined> = signal(undefined);
  readonly #loaded = signal<{ readonly text: string; readonly pages: FailedPages } | undefined>(undefined);
  readonly #indexes = signal<ReadonlyMap<string, Signal<number>>>(new Map());
  readonly #reloads = signal(0);
  #isInFlight = false;

  constructor(filter: ReadonlySignal<string>) {
    const hasDeadLetters = computed(() => presentOf("queue").value.some(({ failedCount }) => failedCount > 0));
    const text = computed(() => (route.value.view === "now" && hasDeadLetters.value ? filter.value : ""));
    // A string, so that a row that appears with its first page causes no request.
    const olderPages = computed(() => {
      const turned = [...this.#indexes.value].filter(([, index]) => index.value > 0);
      return String(new URLSearchParams(turned.map(([queue, index]) => [queue, String(index.value)])));
    });
    this.pages = computed(() => {
      if (this.#loaded.value?.text === text.value) return this.#loaded.value.pages;
      return text.value === "" ? {} : undefined;
    });
    effect(() => {
      if (text.value === "" && olderPages.value === "") {
        this.#loaded.value = undefined;
        this.failure.value = undefined;
        return undefined;
      }
      void this.#reloads.value;
      const current = new AbortController();
      void this.#load(text.value, Object.fromEntries(new URLSearchParams(olderPages.value)), current.signal);
      return () => current.abort();
    });
    beat.subscribe(() => {
      if (!this.#isInFlight) this.reload();
    });
  }

  /** Loads the queue's page with this index, until the returned function is called. */
  select(queue: string, index: Signal<number>): () => void {
    this.#indexes.value = new Map(this.#indexes.peek()).set(queue, index);
    return () => {
      this.#indexes.value = new Map([...this.#indexes.peek()].filter(([, other]) => other !== index));
    };
  }

  reload(): void {
    this.#reloads.value++;
  }

  async #load(text: string, indexes: Readonly<Record<string, string>>, outdated: AbortSignal): Promise<void> {
    this.#isInFlight = true;
    try {
      const pages = await server.deadLetters(text, indexes, outdated);
      if (outdated.aborted) return;
      batch(() => {
        this.#loaded.value = { text, pages };
        this.failure.value = undefined;
        // The last page replaces an emptied one. Otherwise the next dead letter would bring the emptied page back.
        for (const [queue, index] of this.#indexes.value) index.value = pages[queue]?.index ?? 0;
      });
    } catch (error) {
      if (!outdated.aborted) this.failure.value = (error as Error).message;
    } finally {
      // Otherwise the next request has started, or none is needed.
      if (!outdated.aborted) this.#isInFlight = false;
    }
  }
}
