import { timers } from "../time/timers.ts";
import type { Transport } from "../transport/transport.ts";

/** Gets the addresses of a name. */
export interface Asker {
  /** The list is never empty. Called once more if a late answer has addresses that the last one did not have. */
  found(addresses: readonly string[]): void;
  failed(cause: Error): void;
}

/**
 * Looks up the addresses of names, anew each time, but never twice at once for the same name: the operating system's resolver may hang for long and
 * occupies one of the process' few worker threads meanwhile. Remembers the addresses of each name, even from an answer that came too late for its
 * asker: they serve while the name servers are slow or away.
 */
export class Lookups {
  readonly #transport: Transport;
  readonly #running = new Map<string, Promise<readonly string[]>>();
  readonly #known = new Map<string, readonly string[]>();

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The last addresses of a name; empty if none are known. */
  known(host: string): readonly string[] {
    return this.#known.get(host) ?? [];
  }

  /**
   * Reports the addresses of `host`: fresh ones, or the last known ones if no answer comes within `patienceMs` or the lookup fails.
   *
   * @returns a function that stops the reports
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
    if (addresses.length === 0) throw new Error(`DNS knows no address of ${host}`);
    this.#known.set(host, addresses);
    return addresses;
  }
}
