import type { DriverOptions, ServerAddress } from "../driver/driver.ts";
import { type BackoffOptions, backoffMs } from "../retry/backoff.ts";
import { timers } from "../time/timers.ts";
import type { ByteStream, Transport } from "../transport/transport.ts";
import type { CachingResolver } from "./caching-resolver.ts";
import { type Candidate, ServerList } from "./server-list.ts";

const backoff: BackoffOptions = { initialMs: 100, maxMs: 5000, jitter: 0.5 };
/** The timeout of one probe. A server that exceeds it is probed again in the next round. */
const maxProbeMs = 1000;
/** Longer than any valid response to `isro`. */
const maxResponseBytes = 64;

export interface ReadWriteSearchOptions {
  readonly transport: Transport;
  readonly resolver: CachingResolver;
  /** Returns the current server list. */
  readonly servers: () => readonly ServerAddress[];
  readonly driver: DriverOptions;
}

/**
 * Looks for a read-write server while the session is on a read-only one. Probes the servers one by one, on separate
 * connections and with exponential backoff. The probe is the four-letter word `isro`, which every server that allows
 * read-only mode supports.
 */
export class ReadWriteSearch {
  readonly #options: ReadWriteSearchOptions;
  readonly #found: (candidate: Candidate) => void;
  readonly #list: ServerList;
  #retries = 0;
  /** Cancels the current probe or delay. */
  #cancel: () => void = () => {};

  constructor(options: ReadWriteSearchOptions, found: (candidate: Candidate) => void) {
    this.#options = options;
    this.#found = found;
    this.#list = new ServerList(options.servers(), options.driver.random);
    this.#backOff();
  }

  stop(): void {
    this.#cancel();
  }

  #backOff(): void {
    this.#cancel();
    const delayMs = backoffMs(this.#retries++, backoff, this.#options.driver.random);
    const timer = timers.setTimeout(() => this.#probeNext(), delayMs);
    this.#cancel = () => timers.clearTimeout(timer);
  }

  #probeNext(): void {
    const candidate = this.#list.next();
    if (candidate === undefined) {
      this.#list.replace(this.#options.servers());
      return this.#backOff();
    }
    if (candidate.address === undefined) this.#resolve(candidate.server);
    else this.#probe(candidate, candidate.address);
  }

  #resolve(server: ServerAddress): void {
    const { resolver } = this.#options;
    const fallBack = (): void => {
      if (resolver.lastResult(server.host) !== "missing") this.#list.addCached(server, resolver.cached(server.host));
      this.#cancel();
      this.#probeNext();
    };
    const stop = resolver.lookUp(server.host, {
      found: (addresses) => {
        this.#cancel();
        this.#list.setAddresses(server, addresses);
        this.#probeNext();
      },
      failed: fallBack,
    });
    this.#withTimeout(stop, fallBack);
  }

  #probe(candidate: Candidate, address: string): void {
    const { server } = candidate;
    const { transport, driver } = this.#options;
    const target = { host: server.host, port: server.port, address, tls: driver.tls };
    let response = "";
    let stream: ByteStream;
    try {
      stream = transport.connect(target, {
        open: () => stream.write(Buffer.from("isro")),
        data: (chunk) => {
          response += Buffer.from(chunk).toString("latin1");
          if (response.trim() === "rw") this.#found(candidate);
          else if (response.length > maxResponseBytes) this.#backOff();
        },
        close: () => this.#backOff(),
      });
    } catch {
      return this.#backOff();
    }
    this.#withTimeout(() => stream.destroy());
  }

  #withTimeout(cancel: () => void, onTimeout = (): void => this.#backOff()): void {
    const timer = timers.setTimeout(onTimeout, Math.min(maxProbeMs, this.#options.driver.attemptTimeoutMs));
    this.#cancel = () => {
      timers.clearTimeout(timer);
      cancel();
    };
  }
}
