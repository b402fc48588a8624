import { formatServer, type ServerAddress } from "../driver/driver.ts";
import type { CachingResolver } from "./caching-resolver.ts";
import { type ServerList } from "./server-list.ts";

/**
 * Decides how far a reconnect trusts an address that DNS has not just confirmed. Kubernetes gives the address of a
 * deleted pod to another pod, which may be a server of another ensemble. Such a server reports every session as
 * expired, and would open a new session in the wrong tree.
 */
export class CachedAddresses {
  readonly #resolver: CachingResolver;
  readonly #servers: ServerList;
  /** The cached addresses that have reported an expiry during this reconnect, by address and port. */
  readonly #expiries = new Map<string, { readonly host: string; readonly address: string }>();

  constructor(resolver: CachingResolver, servers: ServerList) {
    this.#resolver = resolver;
    this.#servers = servers;
  }

  /** The number of addresses of all servers. A name that has never resolved counts as one. */
  get total(): number {
    return this.#servers.all.reduce((sum, { host }) => sum + Math.max(1, this.#resolver.cached(host).length), 0);
  }

  /**
   * A name that does not exist is not dialled, unless no name resolves: some resolvers report their own outage that way.
   * Even then it may only resume the session, which a server of another ensemble cannot do.
   */
  mayDial({ host }: ServerAddress, isResuming: boolean): boolean {
    if (this.#resolver.lastResult(host) !== "missing") return true;
    return isResuming && this.#servers.all.every((other) => this.#resolver.lastResult(other.host) !== "found");
  }

  /** Records an expiry that a cached address has reported. @returns whether most addresses agree on it */
  confirmsExpiry({ host, port }: ServerAddress, address: string): boolean {
    if (this.#resolver.lastResult(host) === "missing") return false;
    this.#expiries.set(formatServer({ host: address, port }), { host, address });
    return this.#expiries.size > this.total / 2;
  }

  /** Call when a server has resumed the session, which proves that those that reported an expiry are not ours. */
  resumed(): void {
    for (const { host, address } of this.#expiries.values()) this.#resolver.forget(host, address);
    this.#expiries.clear();
  }
}
