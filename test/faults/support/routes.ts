import type { ProxyMode, ReplyMatch } from "@quorate/testing";
import { openProxy, type Proxy } from "../../support/network/proxies.ts";
import type { Servers } from "../../support/servers/servers.ts";

/** One client's private proxies to all members, so that faults injected here affect only that client. */
export class Routes implements AsyncDisposable {
  readonly proxies: ReadonlyMap<number, Proxy>;

  private constructor(proxies: ReadonlyMap<number, Proxy>) {
    this.proxies = proxies;
  }

  static async open(ensemble: Servers): Promise<Routes> {
    const proxies = new Map<number, Proxy>();
    for (const { id, proxy } of ensemble.members) {
      proxies.set(id, await openProxy(proxy));
    }
    return new Routes(proxies);
  }

  get connectString(): string {
    return this.through(...this.proxies.keys());
  }

  /** The connect string of these members only. */
  through(...ids: readonly number[]): string {
    return ids.map((id) => this.to(id).connectString).join(",");
  }

  to(id: number): Proxy {
    const proxy = this.proxies.get(id);
    if (proxy === undefined) throw new Error(`no member ${id}`);
    return proxy;
  }

  set mode(mode: ProxyMode) {
    for (const proxy of this.proxies.values()) proxy.mode = mode;
  }

  cut(): void {
    for (const proxy of this.proxies.values()) proxy.cut();
  }

  /** Drops the reply to one matching request, on whichever route it takes. `cancel` disarms the fault. */
  dropReply(match: ReplyMatch): { readonly dropped: Promise<void>; cancel(): void } {
    const drops = [...this.proxies.values()].map((proxy) => proxy.dropReply(match));
    const cancel = (): void => {
      for (const drop of drops) drop.cancel();
    };
    return { dropped: Promise.race(drops.map(({ settled }) => settled)).then(cancel), cancel };
  }

  /** The number of connections accepted so far, across all routes. */
  get connections(): number {
    return this.#sum("connections");
  }

  get requestBytes(): number {
    return this.#sum("requestBytes");
  }

  get requests(): number {
    return this.#sum("requests");
  }

  async close(): Promise<void> {
    await Promise.all([...this.proxies.values()].map((proxy) => proxy.close()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #sum(counter: "connections" | "requestBytes" | "requests"): number {
    return [...this.proxies.values()].reduce((sum, proxy) => sum + proxy.stats()[counter], 0);
  }
}
