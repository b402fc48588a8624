import type { Transport } from "../transport/transport.ts";

/** Receives the result of a DNS lookup. */
export interface LookupListener {
  /** The list is never empty. */
  found(addresses: readonly string[]): void;
  failed(cause: Error): void;
}

/** `missing`: DNS has responded that the name does not exist. `failed`: DNS has not said either way. */
export type LookupResult = "found" | "missing" | "failed";

/**
 * Resolves host names on every call, but runs at most one lookup per name at a time: the system resolver can hang for a
 * long time, and occupies one of the few thread pool threads while it does. Caches the addresses of each name, even
 * from a response that arrived too late for its caller, as a fallback for when DNS is slow or down.
 */
export class CachingResolver {
  readonly #transport: Transport;
  readonly #running = new Map<string, Promise<readonly string[]>>();
  readonly #cache = new Map<string, readonly string[]>();
  readonly #results = new Map<string, LookupResult>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The cached addresses of a host; empty if there are none. Another machine may have taken them over. */
  cached(host: string): readonly string[] {
    return this.#cache.get(host) ?? [];
  }

  /** The result of the last lookup that has ended. A name stays `missing` until it is found. */
  lastResult(host: string): LookupResult | undefined {
    return this.#results.get(host);
  }

  /** Removes a cached address that belongs to another machine now. */
  forget(host: string, address: string): void {
    const others = this.cached(host).filter((cached) => cached !== address);
    this.#cache.set(host, others);
  }

  /** @returns a function that cancels the callbacks */
  lookUp(host: string, listener: LookupListener): () => void {
    let isStopped = false;
    this.#resolve(host).then(
      (addresses) => isStopped || listener.found(addresses),
      (cause: Error) => isStopped || listener.failed(cause),
    );
    return () => {
      isStopped = true;
    };
  }

  #resolve(host: string): Promise<readonly string[]> {
    const running = this.#running.get(host);
    if (running !== undefined) return running;
    const lookup = this.#query(host).finally(() => this.#running.delete(host));
    this.#running.set(host, lookup);
    return lookup;
  }

  async #query(host: string): Promise<readonly string[]> {
    try {
      const addresses = await this.#transport.resolve(host);
      if (addresses.length === 0) {
        throw Object.assign(new Error(`DNS returned no addresses for ${host}`), { code: "ENODATA" });
      }
      this.#cache.set(host, addresses);
      this.#results.set(host, "found");
      return addresses;
    } catch (error) {
      const isMissing = this.#results.get(host) === "missing" || reportsMissingName(error);
      this.#results.set(host, isMissing ? "missing" : "failed");
      throw error;
    }
  }
}

/** A custom transport may have the code only in its message. */
function reportsMissingName(error: unknown): boolean {
  return /\b(?:ENOTFOUND|ENODATA)\b/.test((error as NodeJS.ErrnoException | undefined)?.code ?? String(error));
}
