import {
  type Operation,
  type OperationName,
  type QuorateError,
  type Reply,
  type WatcherEvent,
  watchEventTypes,
} from "@quorate/protocol";
import { soon } from "../async/promises.ts";
import type { Logger } from "../diagnostics/logger.ts";
import type {
  CloseOptions,
  Credential,
  DriverEvents,
  DriverOptions,
  DriverSession,
  ServerAddress,
} from "../driver/driver.ts";
import { certainUntil } from "../time/clock.ts";
import { clampDelay, timers } from "../time/timers.ts";
import type { Host, WireContext } from "./attempt.ts";
import { CredentialList } from "./credential-list.ts";
import { answerWithinMs } from "./heartbeat.ts";
import { ReadWriteSearch } from "./read-write-search.ts";
import { authRefused, closed, disconnected, expired, lossOf, type Refusal } from "./refusals.ts";
import { Search } from "./search.ts";
import { type Candidate, serverName } from "./server-list.ts";
import type { SessionConnection } from "./session-connection.ts";
import { type Farewell, letGo, type State } from "./states.ts";
import { blankTicket } from "./ticket.ts";
import { WatchBook } from "./watch-book.ts";
import { withoutCreate2 } from "./without-create2.ts";

/** A driver session that stays connected to one of the listed servers. {@link WireState} describes its life cycle. */
export class WireSession implements DriverSession {
  readonly #context: WireContext;
  readonly #options: DriverOptions;
  readonly #events: EventDispatch;
  readonly #watches = new WatchBook();
  readonly #credentials: CredentialList;
  readonly #search: Search;
  #ticket = blankTicket();
  #state: State;
  #closing: Promise<void> | undefined;
  #farewell: Farewell | undefined;

  constructor(context: WireContext, options: DriverOptions, events: DriverEvents) {
    this.#context = context;
    this.#options = options;
    this.#events = new EventDispatch(events, options.logger);
    this.#credentials = new CredentialList(options.credentials);
    const shared = {
      ...context,
      options,
      credentials: this.#credentials,
      watches: this.#watches,
      watchFired: (event: WatcherEvent, zxid: bigint) => this.#watchFired(event, zxid),
    };
    this.#search = new Search(shared, () => ({ ticket: this.#ticket, leftMs: this.#leftMs() }), {
      opened: (ticket) => {
        this.#ticket = ticket;
      },
      found: (server, connection, host) => this.#established(server, connection, host),
      failed: (server, cause) => this.#attemptFailed(server, cause),
      verdict: (verdict) => (verdict.kind === "expired" ? this.#expired() : this.#authFailed(verdict.cause)),
      broken: (connection, cause) => this.#broken(connection, cause),
    });
    this.#state = this.#searching();
    this.#search.start();
  }

  get acknowledgedAt(): number | undefined {
    return this.#ticket.acknowledgedAt;
  }

  get silentFrom(): number | undefined {
    return this.#ticket.silences[0]?.from;
  }

  get lastZxid(): bigint {
    return this.#ticket.lastZxid;
  }

  get trying(): ServerAddress | undefined {
    return this.#search.trying[0];
  }

  get allTrying(): readonly ServerAddress[] {
    return this.#search.trying;
  }

  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>> {
    const state = this.#state;
    if (state.name !== "connected" || state.serverVersion !== "3.4") return this.#send(operation);
    return withoutCreate2((plain) => this.#send(plain), this.#ticket.sessionId, operation);
  }

  #send<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>> {
    const state = this.#state;
    if (state.name === "connected") return state.connection.request(operation as Operation);
    return Promise.reject(this.#refusal(operation as Operation));
  }

  addCredential(credential: Credential): Promise<void> {
    const state = this.#state;
    if (state.name === "closed" || this.#closing !== undefined) return Promise.reject(this.#refusal(undefined));
    const connection = state.name === "connected" ? state.connection : this.#search.authenticating;
    return this.#credentials.add(credential, connection);
  }

  setServers(servers: readonly ServerAddress[]): void {
    this.#search.setServers(servers);
    const state = this.#state;
    if (state.name !== "connected" || this.#search.isListed(state.server)) return;
    this.#lost(new Error("the server was removed from the server list"));
  }

  close(options: CloseOptions = {}): Promise<void> {
    this.#closing ??= this.#close(options);
    return this.#closing;
  }

  #enter(next: State): void {
    const previous = this.#state;
    this.#state = next;
    previous.exit(next);
    this.#options.logger.debug("wire driver", { from: previous.name, to: next.name });
  }

  #searching(): State {
    return { name: "searching", exit: () => this.#search.stop() };
  }

  #seek(): void {
    this.#enter(this.#searching());
    this.#search.start();
  }

  /** The time available for finding a server. */
  #leftMs(): number {
    const { connectTimeoutMs = defaultConnectMs } = this.#options;
    const { resumable, acknowledgedAt, negotiatedTimeoutMs, marginMs } = this.#ticket;
    if (!resumable || acknowledgedAt === undefined) return connectTimeoutMs;
    const leftMs = certainUntil(this, negotiatedTimeoutMs, marginMs) - timers.performance.now();
    // Past the deadline the servers may still have the session, and a client that ignores the deadline also needs a
    // server.
    return leftMs > 0 ? leftMs : negotiatedTimeoutMs / 4;
  }

  #established(server: ServerAddress, connection: SessionConnection, host: Host): void {
    const { readOnly, serverVersion, known } = host;
    if (this.#farewell !== undefined) {
      known.left();
      return this.#tellServer(server, connection, this.#farewell);
    }
    const { sessionId, negotiatedTimeoutMs } = this.#ticket;
    const search = readOnly ? this.#searchReadWrite() : undefined;
    const exit = (next: State): void => {
      search?.stop();
      known.left();
      letGo(connection, next);
    };
    this.#enter({ name: "connected", server, serverVersion, connection, since: timers.performance.now(), exit });
    const lastsMs = negotiatedTimeoutMs - this.#ticket.marginMs;
    connection.startHeartbeat(negotiatedTimeoutMs, answerWithinMs(negotiatedTimeoutMs, lastsMs));
    this.#watches.heldBy(serverVersion);
    const { localAddress } = connection;
    const info = { sessionId, negotiatedTimeoutMs, server, localAddress, readOnly, serverVersion };
    const tell = (): void => this.#events.send("connected", info);
    // If rearming needs a retry, report the connection again, so that consumers of persistent watches resync.
    connection.rearm(tell);
    this.#options.logger.info("connected", { server: serverName(server), readOnly, serverVersion });
    tell();
  }

  #searchReadWrite(): ReadWriteSearch {
    const options = { ...this.#context, servers: () => this.#search.servers, driver: this.#options };
    return new ReadWriteSearch(options, (candidate) => {
      this.#lost(new Error(`switching to a read-write server: ${serverName(candidate.server)}`), candidate);
    });
  }

  #watchFired({ type, path }: WatcherEvent, zxid: bigint): void {
    const known = watchEventTypes.get(type);
    if (known === undefined) {
      this.#options.logger.warn("ignored a watch event of an unknown type", { type });
      return;
    }
    this.#watches.fired(known, path);
    this.#events.send("watch", { type: known, path, zxid });
  }

  #broken(connection: SessionConnection, cause: Error): void {
    const state = this.#state;
    if (!("connection" in state) || state.connection !== connection) return;
    if (state.name === "connected") this.#lost(cause);
    else state.broken();
  }

  #attemptFailed(server: ServerAddress, cause: Error): void {
    this.#options.logger.info("attempt failed", { server: serverName(server), cause: cause.message });
    this.#events.send("attemptFailed", { server, cause });
  }

  #lost(cause: Error, preferred?: Candidate): void {
    const state = this.#state;
    if (state.name !== "connected") return;
    this.#options.logger.warn("connection lost", { server: serverName(state.server), cause: cause.message });
    state.connection.end(lossOf(cause));
    this.#events.send("disconnected", { cause });
    // A server that drops connections quickly counts as one more failure in the current round, so the backoff still
    // applies.
    if (timers.performance.now() - state.since > stableAfterMs) this.#search.startRound(state.server);
    if (preferred !== undefined) this.#search.prefer(preferred);
    this.#seek();
  }

  #expired(): void {
    this.#end(expired);
    this.#events.send("expired");
  }

  #authFailed(cause: QuorateError): void {
    this.#end(authRefused(cause));
    this.#events.send("authFailed", { cause });
  }

  async #close({ timeoutMs = 2000, reason, seek = false }: CloseOptions): Promise<void> {
    const refusal = reason === undefined ? closed : () => reason;
    this.#events.mute();
    this.#credentials.end(refusal(undefined));
    const isKnown = this.#state.name === "connected" || (seek && this.#ticket.resumable && timeoutMs > 0);
    // Without an established session there is nothing to close on another server. Only outstanding requests for a new
    // session matter.
    if (!isKnown) this.#search.stop();
    const straysMs = isKnown ? Math.min(timeoutMs, strayMs) : timeoutMs;
    await Promise.all([
      isKnown ? this.#bidFarewell(timeoutMs, refusal, seek) : undefined,
      this.#search.gone(seek ? clampDelay(straysMs) : 0),
    ]);
    this.#end(refusal);
  }

  /** Resolves when a server has responded to closeSession, no server is reachable, or the timeout has passed. */
  #bidFarewell(timeoutMs: number, refusal: Refusal, seek: boolean): Promise<void> {
    return new Promise<void>((resolve) => {
      const timer = timers.setTimeout(resolve, clampDelay(timeoutMs));
      const done = (): void => {
        timers.clearTimeout(timer);
        resolve();
      };
      this.#farewell = { refusal, seek, done };
      const state = this.#state;
      if (state.name === "connected") this.#tellServer(state.server, state.connection, this.#farewell);
    });
  }

  #tellServer(server: ServerAddress, connection: SessionConnection, { refusal, seek, done }: Farewell): void {
    const broken = (): void => {
      connection.end(refusal);
      if (seek) this.#seek();
      else done();
    };
    const state: State = { name: "closing", server, connection, broken, exit: nothing };
    this.#enter(state);
    connection.request({ op: "closeSession" }).then(done, () => this.#state === state && done());
  }

  #end(refusal: Refusal): void {
    const state = this.#state;
    if (state.name === "closed") return;
    this.#farewell?.done();
    if ("connection" in state) state.connection.end(refusal);
    this.#enter({ name: "closed", refusal, exit: nothing });
    void this.#search.gone(0);
    this.#credentials.end(refusal(undefined));
  }

  #refusal(operation: Operation | undefined): Error {
    const state = this.#state;
    if (state.name === "closed") return state.refusal(operation, "not-applied");
    return (this.#closing === undefined ? disconnected : closed)(operation, "not-applied");
  }
}

/** How long the driver tries to create a session if the options have no connect timeout. */
const defaultConnectMs = 15_000;

/** How long `close()` waits for servers that may have created an orphaned session. */
const strayMs = 250;

/** If a connection lasted this long, the next reconnect starts without backoff. */
const stableAfterMs = 1000;

function nothing(): void {}

/**
 * Delivers each driver event in a microtask of its own. That microtask runs after the promise reactions of all replies
 * decoded earlier, so the application sees replies and events in arrival order. It also keeps a listener that throws
 * from interrupting the decoder. A listener's error is only logged, because one faulty listener must not end a shared
 * session.
 */
export class EventDispatch {
  readonly #events: DriverEvents;
  readonly #logger: Logger;
  #muted = false;

  constructor(events: DriverEvents, logger: Logger) {
    this.#events = events;
    this.#logger = logger;
  }

  send<Name extends keyof DriverEvents>(name: Name, ...details: Parameters<DriverEvents[Name]>): void {
    if (this.#muted) return;
    soon(() => {
      if (this.#muted) return;
      try {
        (this.#events[name] as (...details: Parameters<DriverEvents[Name]>) => void)(...details);
      } catch (error) {
        this.#logger.error(`a listener of the driver's "${name}" event threw`, { error });
      }
    });
  }

  /** Suppresses all events, including those already scheduled. */
  mute(): void {
    this.#muted = true;
  }
}
