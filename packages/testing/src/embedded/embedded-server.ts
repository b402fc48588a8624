import type { Transport } from "@quorate/core";
import { followFakeTimers } from "@quorate/core/internal";
import { EmbeddedServerError } from "../errors.ts";
import type { ReplyDrop } from "../proxy/reply-drop.ts";
import { Listener } from "./connection/listener.ts";
import { MemoryTransport } from "./connection/memory-transport.ts";
import type { DropReason } from "./connection/statistics.ts";
import { dumpText } from "./dump.ts";
import type { FailureMatch } from "./faults.ts";
import { type Leaks, leaksOf } from "./leaks.ts";
import {
  checkSequenceCounter,
  type EmbeddedServerOptions,
  type ResolvedServerOptions,
  resolveServerOptions,
} from "./options.ts";
import { ServerCore } from "./server-core.ts";
import { ephemeralOverflow } from "./sessions/ephemeral-limit.ts";
import { type TreeSnapshot, takeSnapshot } from "./tree/snapshot.ts";

/**
 * ZooKeeper's client protocol in this process, as one standalone server. For development and tests only: everything is in memory and
 * gone with the process. Production runs on a real ensemble, by changing the connect string.
 *
 * Besides serving clients it causes the failures that matter, each by a method named for it. They take effect at once.
 */
export class EmbeddedServer implements AsyncDisposable {
  readonly #options: ResolvedServerOptions;
  readonly #unfollowFakeTimers: (() => void) | undefined;
  readonly #core: ServerCore;
  #listener: Listener | undefined;
  #state: "up" | "down" | "stopped" = "down";
  #restarting: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;
  /**
   * Connects within the process, without a socket, to any host and port:
   * `connect("embedded:1", { driver: wireDriver({ transport: server.transport }) })`.
   */
  readonly transport: Transport;

  private constructor(options: ResolvedServerOptions) {
    this.#options = options;
    this.#unfollowFakeTimers = options.listen ? followFakeTimers() : undefined;
    this.#core = new ServerCore(options);
    this.transport = new MemoryTransport((stream) => (this.#state === "up" ? this.#core.accept(stream) : undefined));
  }

  /**
   * Starts a server with an empty tree.
   *
   * @throws InvalidArgumentError on an option that does not exist; EmbeddedServerError when one is out of range, or the port cannot be had
   */
  static async start(options: EmbeddedServerOptions = {}): Promise<EmbeddedServer> {
    const server = new EmbeddedServer(resolveServerOptions(options));
    try {
      await server.#listen(server.#options.port);
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  /** `host:port` for clients; `"embedded:1"`, for `transport` only, when the server does not listen. */
  get connectString(): string {
    if (!this.#options.listen) return "embedded:1";
    const { host } = this.#options;
    const reachable = host === "0.0.0.0" || host === "::" ? "127.0.0.1" : host;
    return `${reachable.includes(":") ? `[${reachable}]` : reachable}:${this.port}`;
  }

  /** 0 when the server does not listen. */
  get port(): number {
    return this.#core.port;
  }

  /** Counts of clients, open sessions, znodes and watches, and of lost connections by reason. */
  get stats(): EmbeddedServerStats {
    const { state, connections, dropCounts } = this.#core;
    return {
      connections: connections.size,
      sessions: state.sessions.all.size,
      znodes: state.tree.nodes.size,
      watches: leaksOf(state).watches.length,
      lastZxid: state.lastZxid,
      dropped: dropCounts.all,
    };
  }

  /** Ends a session as if its time were up: its ephemeral znodes go, and its client hears of it when it comes back. */
  expireSession(sessionId: bigint): void {
    const session = this.#core.state.sessions.all.get(sessionId);
    if (session === undefined) throw new EmbeddedServerError(`no session 0x${sessionId.toString(16)}`);
    this.#core.state.sessions.expire(session);
  }

  /** Cuts every connection, or that of one session. Sessions live on, for their timeout; watches go, as they do on a real server. */
  dropConnections({ sessionId }: { readonly sessionId?: bigint } = {}): void {
    if (sessionId === undefined) this.#core.dropAll();
    else this.#core.state.sessions.all.get(sessionId)?.connection?.drop("lever");
  }

  /** Reads, answers and expires nothing, as in a long pause of the JVM: connections stay open, and new ones get no answer. */
  freeze(): void {
    this.#core.freeze();
  }

  /** Ends a freeze. Sessions whose time ran out meanwhile expire before the server looks at anything that their clients sent. */
  thaw(): void {
    this.#core.thaw();
  }

  /**
   * Stops and starts again with its znodes and sessions, on the same port. Clients lose their connections and connect again; every session
   * gets its whole timeout anew. Ends a freeze.
   *
   * @throws EmbeddedServerError when it was closed, or another process has taken the port meanwhile
   */
  restart(): Promise<void> {
    const restarting = this.#restarting.then(() => this.#restart());
    // A caller that waits for the next restart, or for the end, hears only of the failures of that.
    this.#restarting = restarting.catch(() => {});
    return restarting;
  }

  /**
   * Makes the next matching request fail: with `when: "before"` the server never looks at it, with `"after"` it applies the request and loses
   * the reply. Either way the client loses its connection and cannot tell the two apart.
   *
   * @returns settles as `"dropped"` once it has struck; `cancel()` takes it back
   */
  failNext(match: FailureMatch): ReplyDrop {
    return this.#core.failures.add(match);
  }

  /** Holds back every answer and event from now on; 0 for no delay. */
  delay(delayMs: number): void {
    if (!(delayMs >= 0 && delayMs < 2 ** 31)) throw new EmbeddedServerError(`a delay of ${delayMs} ms is out of range`);
    this.#core.conditions.delayMs = delayMs;
  }

  /**
   * Poses as a server that is cut off from its quorum. Such a server serves reads only, to clients that accept that, in sessions of their own
   * (`localSessionsEnabled`). The clients' ordinary sessions wait, and live on afterwards. Switching it on or off cuts every connection.
   */
  readOnly(isReadOnly: boolean): void {
    this.#core.setReadOnly(isReadOnly);
  }

  /** Deletes overdue containers and TTL nodes at once, without waiting for `containerCheckIntervalMs`. */
  reapContainers(): void {
    this.#core.state.reap();
  }

  /**
   * Sets the number of the next sequential child of a znode, as if it had had that many children.
   *
   * @throws EmbeddedServerError if the znode does not exist, or `next` is not within 0 to 2^31 - 1
   */
  setSequenceCounter(path: string, next: number): void {
    checkSequenceCounter(next);
    const { tree } = this.#core.state;
    if (tree.get(path) === undefined) throw new EmbeddedServerError(`znode ${path} does not exist`);
    tree.setSequenceCounter(path, next);
  }

  /** The tree as JSON. */
  snapshot(): TreeSnapshot {
    return takeSnapshot(this.#core.state.tree, this.#core.state.lastZxid);
  }

  /**
   * Replaces the server's znodes by those of a snapshot; watches see the differences. Ephemeral znodes are left out unless their session
   * lives on this server.
   */
  load(snapshot: TreeSnapshot): void {
    this.#core.state.load(snapshot);
  }

  /** Everything the server knows, for messages: sessions, watches and znodes, without their data. */
  dump(): string {
    return dumpText(this.#core.report);
  }

  /** Sessions, watches and ephemeral znodes that clients have left behind: none, once all clients have closed. */
  leaks(): Leaks {
    return leaksOf(this.#core.state);
  }

  /** The server's answer to a four-letter word such as `"mntr"`. Clients can also send the word to its port. */
  fourLetterWord(word: string): string {
    return this.#core.fourLetterWord(word) ?? "";
  }

  /**
   * Drops every connection and closes the port. Idempotent. A closed server cannot be restarted.
   *
   * @throws EmbeddedServerError after closing, if a session has or had more ephemeral znodes than a real ensemble survives: their paths exceed
   * twice `maxRequestBytes`. The server serves no client after the end of such a session.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** @deprecated Use {@link EmbeddedServer.close}. */
  stop(): Promise<void> {
    return this.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #restart(): Promise<void> {
    if (this.#state === "stopped") throw new EmbeddedServerError("a stopped server cannot be restarted");
    this.#state = "down";
    this.#core.dropAll();
    await this.#listener?.close();
    this.#core.thaw();
    this.#core.state.sessions.touchAll();
    await this.#listen(this.port);
  }

  async #close(): Promise<void> {
    await this.#restarting;
    this.#state = "stopped";
    const { state } = this.#core;
    let error = state.fatalError;
    for (const sessionId of state.sessions.all.keys()) error ??= ephemeralOverflow(state, sessionId);
    this.#core.stop();
    await this.#listener?.close();
    this.#unfollowFakeTimers?.();
    if (error !== undefined) throw error;
  }

  async #listen(port: number): Promise<void> {
    const { listen, host, tls } = this.#options;
    if (listen) {
      const { handshakeTimeoutMs } = this.#options.connections;
      this.#listener = await Listener.listen({ host, port, tls, handshakeTimeoutMs }, (stream) =>
        this.#core.accept(stream),
      );
      this.#core.port = this.#listener.port;
    }
    this.#state = "up";
  }
}

export interface EmbeddedServerStats {
  readonly connections: number;
  readonly sessions: number;
  /** Includes ZooKeeper's own four. */
  readonly znodes: number;
  readonly watches: number;
  readonly lastZxid: bigint;
  readonly dropped: Readonly<Record<DropReason, number>>;
}
