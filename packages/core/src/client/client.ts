import type { Acl } from "@quorate/protocol";
import {
  callOptionNames,
  checkOptions,
  defineCallOptions,
  type OptionNames,
  signalOptionNames,
  validatePath,
} from "../arguments/arguments.ts";
import { type CallOptions, checkCallOptions, type ErrorContext, withDeadline } from "../async/deadline.ts";
import { Gate } from "../async/gate.ts";
import { LatestValue } from "../async/latest-value.ts";
import { AclPoller } from "../cache/acl-poller.ts";
import { cacheReader } from "../cache/cache-reader.ts";
import { type CacheMode, type CacheOptions, type CacheTypes, openCache } from "../cache/znode-cache.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { traceState } from "../diagnostics/tracing.ts";
import type { Connected, DriverOptions, ServerVersion } from "../driver/driver.ts";
import {
  ClosedError,
  type ConnectAttempt,
  InvalidArgumentError,
  SessionExpiredError,
} from "../errors/client-errors.ts";
import { type EnsembleConfig, ensembleConfig, type ReconfigOptions, reconfigure } from "../operations/reconfig.ts";
import {
  type CallerOptions,
  type Chroot,
  chroot,
  RequestExecutor,
  type Route,
} from "../operations/request-executor.ts";
import { ZnodeOperations } from "../operations/znode-operations.ts";
import { Session } from "../session/session.ts";
import { notSent, SessionCore } from "../session/session-core.ts";
import { type Watch, type WatchOptions, watchOptions } from "../watch/watch.ts";
import { WatchHub } from "../watch/watch-hub.ts";
import { type Auth, credentialOf } from "./auth.ts";
import { type ConnectString, formatServer, parseConnectString } from "./connect-string.ts";
import { type ConnectionEvent, type ConnectionState, nextState } from "./connection-state.ts";
import { EnsembleFollower } from "./ensemble-follower.ts";
import type { ResolvedOptions } from "./options.ts";
import { Servers } from "./servers.ts";
import { followService } from "./service-follower.ts";

const closeOptions: OptionNames<{ readonly timeoutMs?: number | undefined }> = defineCallOptions({ timeoutMs: true });

/** A client of one ensemble. It outlives its sessions: after the loss of one it opens the next by itself. Made by `connect()`. */
export class Client extends ZnodeOperations implements AsyncDisposable {
  /** Resolves when the client is closed: with the error that forced it (a refused credential), else with undefined. Never rejects. */
  readonly closed: Promise<Error | undefined>;
  protected readonly caller: RequestExecutor;
  protected readonly defaultAcl: readonly Acl[];
  readonly #options: ResolvedOptions;
  readonly #chroot: Chroot;
  readonly #watches: WatchHub;
  readonly #aclPoller = new AclPoller();
  readonly #state = new LatestValue<ConnectionState>("connecting");
  readonly #gate = new Gate();
  readonly #attempts = new Map<string, ConnectAttempt>();
  readonly #servers: Servers;
  readonly #stop = new AbortController();
  #credentials: DriverOptions["credentials"];
  #core: SessionCore;
  #session: Session | undefined;
  #settleClosed: (reason: Error | undefined) => void = () => {};

  /** Use `connect()`. */
  constructor(target: ConnectString, options: ResolvedOptions) {
    super();
    this.#options = options;
    this.#servers = new Servers(target);
    this.#credentials = options.credentials;
    this.#chroot = chroot(target.chroot);
    this.#watches = new WatchHub({ logger: options.logger });
    this.defaultAcl = options.acl;
    const route = currentRoute(
      () => this.#core,
      (waiting) => this.#gate.wait(waiting),
    );
    this.caller = new RequestExecutor(route, { ...this.#callerOptions(), outlivesSession: true });
    this.closed = new Promise((resolve) => {
      this.#settleClosed = resolve;
    });
    traceState(this, this.state, undefined);
    this.#core = this.#openSession();
    if (target.service !== undefined) {
      const failed = (server: string, cause: Error): void => this.#failed(server, cause);
      void followService({ client: this, servers: this.#servers, core: () => this.#core, failed }, this.#stop.signal);
    }
    if (options.followEnsemble) {
      void new EnsembleFollower({
        options,
        caller: this.caller,
        watches: this.#watches,
        servers: this.#servers,
        core: () => this.#core,
        alone: (server, its) => new Client({ servers: [server], chroot: "" }, its),
        callerOf: (client) => client.caller,
      }).run(this.#stop.signal);
    }
  }

  get state(): ConnectionState {
    return this.#state.value;
  }

  /** Yields the current state and every newer one; a slow reader misses intermediate states. Finishes after `closed` or when `signal` aborts. */
  states(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<ConnectionState, void, undefined> {
    checkCallOptions(options, { op: "states", options: signalOptionNames });
    return this.#state.follow(options.signal);
  }

  /** The name of the driver in use. */
  get driverName(): string {
    return this.#options.driver.name;
  }

  /**
   * The oldest release that the server in use can be, judged by the requests it knows: servers do not tell their version. `"3.7"` stands for newer
   * ones too. Undefined before a session is open, and with a driver that does not find out.
   */
  get serverVersion(): ServerVersion | undefined {
    return this.#core.info?.serverVersion;
  }

  get logger(): Logger {
    return this.#options.logger;
  }

  /** Whether the server in use is cut off from the quorum and serves reads only; see the option `readOnly`. */
  get readOnly(): boolean {
    return this.#core.info?.readOnly ?? false;
  }

  /** The IP address from which this process reaches its server; undefined before there is a server, and if the driver cannot tell. */
  get localAddress(): string | undefined {
    return this.#core.info?.localAddress;
  }

  /** The `host:port` of each server that the client may use: those it was given, and those it learned by the option `followEnsemble`. */
  get servers(): readonly string[] {
    return this.#servers.all.map(formatServer);
  }

  /** The current ZooKeeper session. While the client opens the next one, it is the last session, which has ended. */
  get session(): Session {
    if (this.#session === undefined) throw new ClosedError("there was no session yet", { op: "session" });
    return this.#session;
  }

  /** The newest failure of every server that the client has tried since the last success. */
  get failedAttempts(): readonly ConnectAttempt[] {
    return [...this.#attempts.values()];
  }

  /**
   * The server that the client is trying right now; undefined while connected, between two attempts, and with a driver that does not know. Of several
   * servers it is the one nearest to serving: see `allTrying`.
   */
  get trying(): string | undefined {
    return this.allTrying[0];
  }

  /** Every server that the client is trying right now: a silent server holds up no other. */
  get allTrying(): readonly string[] {
    return this.#core.allTrying.map(formatServer);
  }

  /**
   * Resolves with the session as soon as a server serves it. Waits through lost sessions.
   *
   * @throws TimeoutError, AbortedError, ClosedError
   */
  whenConnected(callOptions: CallOptions = {}): Promise<Session> {
    const context: ErrorContext = { op: "whenConnected", options: callOptionNames, outcome: () => "not-applied" };
    return withDeadline(callOptions, context, async ({ signal }) => {
      await this.#gate.wait({ signal });
      return this.session;
    });
  }

  /**
   * Follows a znode, its children or its subtree, across reconnects and new sessions. The watch is armed at once: it sees all later changes of this
   * client.
   *
   * @throws InvalidArgumentError
   */
  watch(path: string, options: WatchOptions = {}): Watch {
    validatePath(path, "watch");
    checkOptions(options, watchOptions, { op: "watch", path });
    const { watchAt = path } = options;
    validatePath(watchAt, "watch");
    const { toServer, toClient } = this.#chroot;
    return this.#watches.watch(toServer(path), { ...options, watchAt: toServer(watchAt), toClient });
  }

  /**
   * Keeps a copy of a znode, of its children or of its subtree (the default) in memory. Resolves with the first full view; a missing root is
   * an empty cache that fills when it appears.
   *
   * @throws InvalidArgumentError, NoAuthError (the root may not be read), TimeoutError, AbortedError, ClosedError
   */
  async cache<Mode extends CacheMode = "tree">(
    path: string,
    options?: CacheOptions & { readonly mode?: Mode | undefined },
  ): Promise<CacheTypes[Mode]> {
    validatePath(path, "cache");
    const { toServer, toClient } = this.#chroot;
    const reader = cacheReader(this.caller, {
      watch: (watched, { watchAt = watched, ...how }) => {
        validatePath(watchAt, "cache");
        return this.#watches.watch(toServer(watched), { ...how, watchAt: toServer(watchAt), toClient });
      },
      aclPoller: this.#aclPoller,
      logger: this.logger,
    });
    return openCache<Mode>(reader, path, options);
  }

  /**
   * Presents one more identity, now and at every later connect. Resolves once a server has accepted it.
   *
   * @throws InvalidArgumentError; AuthFailedError if it is refused, which closes the client; TimeoutError, AbortedError; ClosedError
   */
  async addAuth(auth: Auth, callOptions: CallOptions = {}): Promise<void> {
    const credential = credentialOf(auth, "addAuth");
    return withDeadline(callOptions, { op: "addAuth", options: callOptionNames }, async ({ signal }) => {
      this.#credentials = [...this.#credentials, credential];
      try {
        await this.#core.addCredential(credential);
      } catch (error) {
        if (!(error instanceof SessionExpiredError)) throw error;
        // The next session presents it before it counts as connected.
        await this.#gate.wait({ signal });
      }
    });
  }

  /**
   * Replaces the server list. If the server in use is no longer listed, the session moves to one that is.
   *
   * @param text as for `connect()`, without a chroot
   * @throws InvalidArgumentError
   */
  setServers(text: string): void {
    const { servers, service, chroot: path } = parseConnectString(text, "setServers");
    if (path !== "") throw new InvalidArgumentError(`the chroot cannot be changed to ${path}`, { op: "setServers" });
    if (service !== undefined)
      throw new InvalidArgumentError("a service's name is for connect()", { op: "setServers" });
    this.#servers.service = undefined;
    this.#servers.given = servers;
    this.#core.setServers(this.#servers.all);
  }

  /** The ensemble's configuration as the servers know it. */
  ensembleConfig(callOptions?: CallOptions): Promise<EnsembleConfig> {
    return ensembleConfig(this.caller, callOptions);
  }

  /**
   * Changes the ensemble's membership. The servers need `reconfigEnabled=true` and let only a super user do it. The client's own server list stays
   * the same: see `setServers`.
   */
  reconfig(options: ReconfigOptions): Promise<EnsembleConfig> {
    return reconfigure(this.caller, options);
  }

  /**
   * Ends the session at the server and releases everything. Waiting calls reject with ClosedError at once; sent requests get their answers, or reject
   * in the same way if no answer can come any more. While no server is connected, the client looks for one as long as the session lives: otherwise
   * the session's ephemeral znodes stay until its timeout. Idempotent; always resolves within `timeoutMs`.
   *
   * @param options `timeoutMs`: how long to wait for a server, milliseconds; default 2 000
   * @throws InvalidArgumentError, and nothing else
   */
  async close(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    checkCallOptions(options, { op: "close", options: closeOptions });
    const { timeoutMs = 2_000 } = options;
    this.#core.announceClose((error) => this.logger.error("a recipe failed to clean up before close()", { error }));
    this.#shutDown(undefined, timeoutMs);
    await this.closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #shutDown(forced: Error | undefined, timeoutMs: number): void {
    if (this.state === "closed") return;
    // This comes first: the next steps wake the application, which may close the client once more.
    this.#move("closed");
    this.#state.end();
    this.#stop.abort();
    const reason = forced ?? new ClosedError("the client was closed");
    this.#gate.fail(notSent(reason));
    this.#watches.close(reason);
    const settle = (): void => this.#settleClosed(forced);
    this.#core.end(reason, timeoutMs).then(settle, settle);
  }

  #openSession(): SessionCore {
    const { driver, ...options } = this.#options;
    const core: SessionCore = new SessionCore(
      driver,
      { ...options, servers: this.#servers.all, credentials: this.#credentials },
      options.sessionMarginMs,
      this.#watches,
      {
        connected: (info) => this.#connected(core, info),
        suspended: () => {
          this.#gate.shut();
          this.#move("disconnected");
        },
        attemptFailed: (address, cause) => this.#failed(formatServer(address), cause),
        ended: (reason, fatal) => this.#ended(reason, fatal),
      },
    );
    return core;
  }

  #failed(server: string, cause: Error): void {
    this.#attempts.set(server, { server, cause });
    this.#options.logger.warn(`cannot use server ${server}`, { cause });
  }

  #connected(core: SessionCore, info: Connected): void {
    this.#attempts.clear();
    if (core.sessionId !== this.#session?.id) {
      this.#session = new Session(core, info, { ...this.#callerOptions(), acl: this.#options.acl });
    }
    this.#watches.connected(core);
    this.#gate.open();
    this.#move("connected");
  }

  #ended(reason: Error, fatal: boolean): void {
    if (fatal) return this.#shutDown(reason, 0);
    this.#options.logger.warn("the session was lost", { reason });
    this.#gate.shut();
    this.#watches.sessionEnded();
    this.#move("session-ended");
    this.#core = this.#openSession();
  }

  #move(event: ConnectionEvent): void {
    const before = this.#state.value;
    const after = nextState(before, event);
    if (after === before) return;
    this.#state.set(after);
    traceState(this, after, this.#core.sessionId);
    this.#options.logger.debug(`connection ${before} -> ${after}`);
  }

  #callerOptions(): Omit<CallerOptions, "outlivesSession"> {
    const { retry, random, operationTimeoutMs } = this.#options;
    return { retry, random, operationTimeoutMs, chroot: this.#chroot };
  }
}

/**
 * A route that always leads to the current session.
 *
 * @param whenConnected waits through the end of a session
 */
function currentRoute(session: () => Route, whenConnected: Route["whenConnected"]): Route {
  return {
    get connected() {
      return session().connected;
    },
    get sessionId() {
      return session().sessionId;
    },
    get capabilities() {
      return session().capabilities;
    },
    cannot: (operation) => session().cannot(operation),
    get seenZxid() {
      return session().seenZxid;
    },
    request: (operation) => session().request(operation),
    whenConnected,
  };
}
