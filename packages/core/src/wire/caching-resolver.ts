import { timers } from "../time/timers.ts";
import type { Transport } from "../transport/transport.ts";

/** Receives the result of a DNS lookup. */
export interface LookupListener {
  /**
   * The list is never empty. Called a second time if a late DNS response contains addresses that the cached list did
   * not.
   */
  found(addresses: readonly string[]): void;
  failed(cause: Error): void;
}

/**
 * Resolves host names on every call, but runs at most one lookup per name at a time: the system resolver can hang for a
 * long time, and occupies one of the few thread pool threads while it does. Caches the addresses of each name, even
 * from a response that arrived too late for its caller, as a fallback for when DNS is slow or down.
 */
export class CachingResolver {
  readonly #transport: Transport;
  readonly #running = new Map<string, Promise<readonly string[]>>();
  readonly #cache = new Map<string, readonly string[]>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The cached addresses of a host; empty if there are none. */
  cached(host: string): readonly string[] {
    return this.#cache.get(host) ?? [];
  }

  /**
   * Reports the addresses of `host`. Falls back to the cached ones if the lookup fails or takes longer than
   * `staleAfterMs`.
   *
   * @returns a function that cancels further callbacks
   */
  lookUp(host: string, staleAfterMs: number, listener: LookupListener): () => void {
    let reported: readonly string[] = [];
    let isStopped = false;
    const report = (addresses: readonly string[]): void => {
      const added = addresses.filter((address) => !reported.includes(address));
      reported = addresses;
      if (!isStopped && added.length > 0) listener.found(added);
    };
    const timer = this.#cache.has(host) ? timers.setTimeout(() => report(this.cached(host)), staleAfterMs) : undefined;
    const stop = (): void => {
      isStopped = true;
      timers.clearTimeout(timer);
    };
    this.#resolve(host).then(
      (addresses) => {
        timers.clearTimeout(timer);
        report(addresses);
      },
      (cause: Error) => {
        timers.clearTimeout(timer);
        if (isStopped || reported.length > 0) return;
        if (this.#cache.has(host)) report(this.cached(host));
        else listener.failed(cause);
      },
    );
    return stop;
  }

  #resolve(host: string): Promise<readonly string[]> {
    const running = this.#running.get(host);
    if (running !== undefined) return running;
    const lookup = this.#query(host).finally(() => this.#running.delete(host));
    this.#running.set(host, lookup);
    return lookup;
  }

  async #query(host: string): Promise<readonly string[]> {
    const addresses = await this.#transport.resolve(host);
    if (addresses.length === 0) throw new Error(`DNS returned no addresses for ${host}`);
    this.#cache.set(host, addresses);
    return addresses;
  }
}
