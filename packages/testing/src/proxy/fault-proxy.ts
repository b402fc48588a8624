import { createServer, type Server, type Socket } from "node:net";
import { checkOptions, defineOptions, type OptionNames } from "@quorate/core/internal";
import { announceFault } from "./armed-faults.ts";
import { ProxiedConnection, type ProxyTarget } from "./proxied-connection.ts";
import { ReplyDrop, type ReplyMatch } from "./reply-drop.ts";
import { ProxyCounters, type ProxyStats, Traffic } from "./traffic.ts";

/**
 * - `pass`: forwards traffic.
 * - `refuse`: resets new connections immediately. Existing ones continue; see `cut()`.
 * - `blackhole`: discards bytes in both directions. New connections are accepted and get no response.
 */
export type ProxyMode = "pass" | "refuse" | "blackhole";

export interface FaultProxyOptions {
  /**
   * The server to forward to. A function is called for each connection; if it fails, the proxy resets the client's
   * connection.
   */
  readonly target: ProxyTarget | (() => ProxyTarget | Promise<ProxyTarget>);
  /** Address to listen on; default `"127.0.0.1"`. */
  readonly host?: string | undefined;
  /** Port to listen on; default 0, which takes any free port. */
  readonly port?: number | undefined;
  /**
   * How long the proxy retries a refused connection to the server before it resets the client's, in milliseconds;
   * default 0. The proxy accepts clients even before the server listens, and some clients cannot handle a reset.
   */
  readonly dialRetryMs?: number | undefined;
  /** Whether to parse ZooKeeper's client protocol, which the request counters and `dropReply` need; default true. */
  readonly parse?: boolean | undefined;
  /**
   * Rewrites the bytes that clients send. It is called once per connection, and returns a function that maps each
   * incoming chunk to the bytes to forward. Default: no rewriting.
   */
  readonly rewrite?: (() => (piece: Buffer) => Buffer) | undefined;
}

const proxyOptions: OptionNames<FaultProxyOptions> = defineOptions({
  target: true,
  host: true,
  port: true,
  dialRetryMs: true,
  parse: true,
  rewrite: true,
});

/**
 * A TCP proxy with a fixed address. It injects faults between ZooKeeper clients and a server, and counts the traffic.
 * Faults take effect immediately, and last until the test changes them.
 */
export class FaultProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #options: FaultProxyOptions;
  readonly #connections = new Set<ProxiedConnection>();
  readonly #drops = new Set<ReplyDrop>();
  readonly #counters = new ProxyCounters();
  /** The proxy's own port, and those of its targets so far. */
  readonly #ports = new Set<number>();
  #mode: ProxyMode = "pass";
  #delayMs = 0;
  #closing: Promise<void> | undefined;
  readonly host: string;
  readonly port: number;

  private constructor(server: Server, host: string, port: number, options: FaultProxyOptions) {
    this.#server = server;
    this.#options = options;
    this.host = host;
    this.port = port;
    this.#ports.add(port);
    if (typeof options.target === "object") this.#ports.add(options.target.port);
    server.on("connection", (client) => this.#accept(client));
  }

  /**
   * Starts listening. Rejects with the system's error if the address is unavailable, or with InvalidArgumentError for
   * an unknown option.
   */
  static async listen(options: FaultProxyOptions): Promise<FaultProxy> {
    checkOptions(options, proxyOptions, { op: "FaultProxy.listen" });
    const host = options.host ?? "127.0.0.1";
    const server = createServer({ allowHalfOpen: true, noDelay: true });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      // Without `exclusive`, the workers of node:cluster would share one port.
      server.listen({ port: options.port ?? 0, host, exclusive: true }, () => {
        server.off("error", reject);
        resolve();
      });
    });
    const address = server.address();
    const port = typeof address === "object" && address !== null ? address.port : 0;
    return new FaultProxy(server, host, port, options);
  }

  /** `host:port` for clients. */
  get connectString(): string {
    return `${this.host}:${this.port}`;
  }

  /** Default `"pass"`. */
  get mode(): ProxyMode {
    return this.#mode;
  }

  /** Leaving `blackhole` closes the connections that lost bytes, because their streams are corrupt. */
  set mode(mode: ProxyMode) {
    const wasBlackhole = this.#mode === "blackhole";
    this.#mode = mode;
    if (wasBlackhole && mode !== "blackhole") this.#cutWhere((connection) => connection.hasLostBytes);
  }

  /** The delay in each direction, in milliseconds; default 0. Order is preserved. */
  get delayMs(): number {
    return this.#delayMs;
  }

  set delayMs(delayMs: number) {
    this.#delayMs = delayMs;
  }

  /** Destroys all live connections now, on both sides. Returns how many there were. */
  cut(): number {
    return this.#cutWhere(() => true);
  }

  /**
   * Drops one reply. The proxy forwards the next matching request, discards the server's response, and closes the
   * connection, so the client cannot know whether the request was applied. If the connection ends before the server
   * responds, the fault waits for another matching request. It has no effect on connections that the proxy cannot parse
   * (TLS). The leak check of the server's TestZooKeeper fails if the fault neither triggers nor is cancelled.
   *
   * @throws InvalidArgumentError for an unknown `op`
   */
  dropReply(match: ReplyMatch = {}): ReplyDrop {
    const drop = new ReplyDrop(match);
    announceFault({ call: "dropReply", match, drop, location: { ports: this.#ports } });
    if (this.#closing !== undefined) {
      drop.abandon();
      return drop;
    }
    this.#drops.add(drop);
    void drop.settled.then(() => this.#drops.delete(drop));
    return drop;
  }

  /** A snapshot of the counters. */
  stats(): ProxyStats {
    return this.#counters.snapshot(this.#connections.size);
  }

  /** Closes all connections and releases the port. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#server.close(() => resolve());
      for (const drop of this.#drops) drop.abandon();
      this.cut();
    });
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #accept(client: Socket): void {
    if (this.#mode === "refuse" || this.#closing !== undefined) {
      client.on("error", () => {});
      client.resetAndDestroy();
      return;
    }
    this.#counters.connections++;
    const { target, parse, rewrite, dialRetryMs = 0 } = this.#options;
    const traffic = parse === false ? undefined : new Traffic(this.#counters, this.#drops);
    const connection = new ProxiedConnection(client, traffic, {
      target: () => (typeof target === "function" ? this.#resolveTarget(target) : target),
      dialRetryMs,
      rewrite: rewrite?.() ?? ((piece) => piece),
      delayMs: () => this.#delayMs,
      isBlackhole: () => this.#mode === "blackhole",
      onClosed: (closed) => this.#connections.delete(closed),
    });
    this.#connections.add(connection);
  }

  async #resolveTarget(resolve: () => ProxyTarget | Promise<ProxyTarget>): Promise<ProxyTarget> {
    const target = await resolve();
    this.#ports.add(target.port);
    return target;
  }

  #cutWhere(condition: (connection: ProxiedConnection) => boolean): number {
    const chosen = [...this.#connections].filter(condition);
    for (const connection of chosen) {
      connection.cut();
      this.#connections.delete(connection);
    }
    return chosen.length;
  }
}
