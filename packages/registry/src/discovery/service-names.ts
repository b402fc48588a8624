import type { CacheChange, Client } from "@quorate/core";
import { ClosedUseWarner, nodeName, onAbort, stoppable } from "@quorate/core/internal";
import type { Children, SharedView } from "./shared-caches.ts";

/** The first event is a `snapshot` of the current names. */
export type ServiceNamesChange =
  | { readonly type: "snapshot"; readonly names: readonly string[] }
  | { readonly type: "added"; readonly name: string }
  | { readonly type: "removed"; readonly name: string };

/** A live list of all service names, returned by `ServiceRegistry.services()`. */
export class ServiceNames implements AsyncDisposable {
  readonly #shared: SharedView;
  readonly #onClose: (names: AsyncDisposable) => void;
  readonly #stop = new AbortController();
  readonly #closedUse = new ClosedUseWarner();

  /** Use `ServiceRegistry.services()`. */
  constructor(client: Client, path: string, shared: SharedView, onClose: (names: AsyncDisposable) => void) {
    this.#shared = shared;
    this.#onClose = onClose;
    onAbort(this.#stop.signal, () => this.#closedUse.closed(client, `service list ${path}`));
  }

  /**
   * The names in alphabetical order. A service without instances stays in the list until the servers remove its
   * container znode.
   */
  get names(): readonly string[] {
    this.#closedUse.used("read");
    return [...this.#cache.children()].sort();
  }

  /** Whether the names may be out of date. See `Service.stale`. */
  get stale(): boolean {
    return this.#stop.signal.aborted || this.#cache.stale;
  }

  /** Yields a snapshot and then each change. Ends when `signal` aborts, or when this list or the client is closed. */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<ServiceNamesChange, void, undefined> {
    this.#closedUse.used("subscribe");
    return stoppable(options.signal, (signal) => this.#watch(signal));
  }

  /** Stops watching the names. Idempotent. A late read logs a warning, as after `Service.close()`. */
  async close(): Promise<void> {
    this.#stop.abort();
    this.#onClose(this);
    await this.#shared.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #cache(): Children {
    return this.#shared.cache;
  }

  async *#watch(signal: AbortSignal): AsyncGenerator<ServiceNamesChange, void, undefined> {
    const changes = this.#cache.changes({ signal });
    const removeListener = onAbort(this.#stop.signal, () => void changes.return?.());
    try {
      yield { type: "snapshot", names: this.names };
      if (this.#stop.signal.aborted) return;
      for await (const change of changes) {
        // A service znode that was written or recreated does not change the names.
        if (change.type !== "updated") yield nameChange(change);
      }
    } finally {
      removeListener();
    }
  }
}

function nameChange({ type, path }: Exclude<CacheChange, { type: "updated" }>): ServiceNamesChange {
  return { type, name: nodeName(path) };
}
