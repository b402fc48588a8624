import { timers } from "../time/timers.ts";
import type { Transport } from "../transport/transport.ts";

/** Receives the result of a DNS lookup. */
export interface Asker {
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
export class Lookups {
  readonly #transport: Transport;
  readonly #running = new Map<string, Promise<readonly string[]>>();
  readonly #known = new Map<string, readonly string[]>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The cached addresses of a host; empty if there are none. */
  known(host: string): readonly string[] {
    return this.#known.get(host) ?? [];
  }

  /**
   * Reports the addresses of `host`. Falls back to the cached ones if the lookup fails or takes longer than
   * `staleAfterMs`.
   *
   * @returns a function that cancels further callbacks
   */
  ask(host: string, patienceMs: number, asker: Asker): () => void {
    let told: readonly string[] = [];
    let isOver = false;
    const tell = (addresses: readonly string[]): void => {
      const news = addresses.filter((address) => !told.includes(address));
      told = addresses;
      if (!isOver && news.length > 0) asker.found(news);
    };
    const timer = this.#known.has(host) ? timers.setTimeout(() => tell(this.known(host)), patienceMs) : undefined;
    const stop = (): void => {
      isOver = true;
      timers.clearTimeout(timer);
    };
    this.#resolve(host).then(
      (addresses) => {
        timers.clearTimeout(timer);
        tell(addresses);
      },
      (cause: Error) => {
        timers.clearTimeout(timer);
        if (isOver || told.length > 0) return;
        if (this.#known.has(host)) tell(this.known(host));
        else asker.failed(cause);
      },
    );
    return stop;
  }

  #resolve(host: string): Promise<readonly string[]> {
    const running = this.#running.get(host);
    if (running !== undefined) return running;
    const lookup = this.#lookUp(host).finally(() => this.#running.delete(host));
    this.#running.set(host, lookup);
    return lookup;
  }

  async #lookUp(host: string): Promise<readonly string[]> {
    const addresses = await this.#transport.resolve(host);
    if (addresses.length === 0) throw new Error(`DNS returned no addresses for ${host}`);
    this.#known.set(host, addresses);
    return addresses;
  }
}
