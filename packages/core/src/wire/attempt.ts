import { ErrorCode, type WatcherEvent } from "@quorate/protocol";
import type { DriverOptions, ServerAddress, ServerVersion } from "../driver/driver.ts";
import { TimeoutError } from "../errors/client-errors.ts";
import { AuthFailedError } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";
import type { Transport } from "../transport/transport.ts";
import type { CredentialList } from "./credential-list.ts";
import { authenticate, openSession } from "./handshake.ts";
import { HungUpError, type KnownServer } from "./known-servers.ts";
import type { Lookups } from "./lookups.ts";
import { disconnected } from "./refusals.ts";
import type { Candidate } from "./server-list.ts";
import type { ConnectionFactory, SessionConnection, Verdict } from "./session-connection.ts";
import type { Stage } from "./states.ts";
import { blankTicket, type Ticket } from "./ticket.ts";
import type { WatchBook } from "./watch-book.ts";

export interface WireContext {
  readonly transport: Transport;
  readonly lookups: Lookups;
  readonly connect: ConnectionFactory;
  readonly serverAt: (address: string, port: number) => KnownServer;
}

/** Describes the server that a session is connected to. */
export interface Host {
  readonly readOnly: boolean;
  readonly serverVersion: ServerVersion;
  readonly known: KnownServer;
}

/** The context that all attempts of a session share. */
export interface AttemptContext extends WireContext {
  readonly options: DriverOptions;
  readonly credentials: CredentialList;
  readonly watches: WatchBook;
  /** Called with each watch that fired. */
  readonly watchFired: (event: WatcherEvent, zxid: bigint) => void;
}

export interface AttemptEvents {
  /** @returns the address that this attempt should connect to, if any */
  resolved(attempt: Attempt, addresses: readonly string[]): string | undefined;
  /** The stream is open, so the attempt can send its ConnectRequest. */
  ready(): void;
  /** The server has created or resumed the session. */
  opened(attempt: Attempt): void;
  /** The handshake is complete. From now on the session owns the connection. */
  serves(attempt: Attempt, connection: SessionConnection, host: Host): void;
  failed(attempt: Attempt, cause: Error): void;
  /** A late or dismissed attempt has finished. */
  gone(attempt: Attempt): void;
  verdict(verdict: Verdict): void;
  /** The session's established connection broke. */
  broken(connection: SessionConnection, cause: Error): void;
}

/**
 * One attempt to connect to one server, by host name or at one of its addresses. {@link Stage} describes its life
 * cycle.
 */
export class Attempt {
  readonly server: ServerAddress;
  /** `performance.now()` */
  readonly startedAt: number = timers.performance.now();
  /**
   * Each attempt has its own state, because a new session may be requested from several servers. A response from a
   * server that lost the race must not count as an acknowledgement for the session in use.
   */
  readonly ticket: Ticket = blankTicket();
  readonly #context: AttemptContext;
  readonly #events: AttemptEvents;
  #stage: Stage = "resolving";
  #since = this.startedAt;
  #answersAfterMs = 0;
  #address: string | undefined;
  #connection: SessionConnection | undefined;
  #timer: NodeJS.Timeout | undefined;
  #stopLookup: () => void = nothing;
  #hasSession = false;

  /** @param timeoutMs timeout for the whole attempt */
  constructor(context: AttemptContext, server: ServerAddress, withinMs: number, events: AttemptEvents) {
    this.server = server;
    this.#context = context;
    this.#events = events;
    this.#timer = timers.setTimeout(() => this.#silent(withinMs), Math.ceil(withinMs));
  }

  get stage(): Stage {
    return this.#stage;
  }

  /** The moment, by `performance.now()`, at which the attempt entered this stage. */
  get since(): number {
    return this.#since;
  }

  /**
   * This server's latency in milliseconds: the longer of the TCP/TLS setup and the session handshake. The setup alone
   * is not enough, because a proxy in front of a slow server accepts connections immediately.
   */
  get answersAfterMs(): number {
    return this.#answersAfterMs;
  }

  /** The connection, while the session is open but the handshake is not complete. */
  get authenticating(): SessionConnection | undefined {
    return this.#stage === "authenticating" ? this.#connection : undefined;
  }

  /** Whether connecting to `candidate` would duplicate this attempt. */
  isAt({ server, address }: Candidate): boolean {
    if (server.port !== this.server.port) return false;
    if (address === undefined) return this.#stage === "resolving" && server.host === this.server.host;
    return this.#stage !== "late" && address === this.#address;
  }

  /**
   * Starts the attempt by resolving the server's host name.
   *
   * @param staleAfterMs how long to wait for DNS before falling back to cached addresses
   */
  resolve(patienceMs: number): void {
    this.#stopLookup = this.#context.lookups.ask(this.server.host, patienceMs, {
      found: (addresses) => {
        const own = this.#events.resolved(this, addresses);
        if (own !== undefined) this.connect(own);
      },
      failed: (cause) => this.#fail(cause),
    });
  }

  connect(address: string): void {
    this.#address = address;
    this.#enter("connecting");
    const { transport, connect, options, watches, watchFired } = this.#context;
    const { tls, maxRequestBytes } = options;
    const target = { host: this.server.host, port: this.server.port, address, tls };
    try {
      this.#connection = connect(
        { transport, target, maxRequestBytes, ticket: this.ticket, watches },
        {
          open: () => this.#ready(),
          watch: watchFired,
          verdict: (verdict) => {
            // The pending request is rejected too, and the handshake decides whether that is fatal.
            if (this.#stage !== "authenticating" || !wantsIdentity(verdict)) this.#verdict(verdict);
          },
          broken: (cause) => this.#broken(cause),
        },
      );
    } catch (error) {
      // Report and retry this error (an invalid certificate, for example) like any other failure.
      this.#fail(error as Error);
    }
  }

  /** Sends the ConnectRequest, which resumes `session` if it is resumable and creates a new session otherwise. */
  ask(session: Ticket): void {
    Object.assign(this.ticket, session);
    this.#enter("requested");
    this.#handshake(this.#connection as SessionConnection).catch((error: Error) => {
      if (error instanceof HungUpError) this.#goOn();
      else if (error instanceof AuthFailedError) this.#verdict({ kind: "auth-failed", cause: error });
      else this.#broken(error);
    });
  }

  /** Fails the attempt because the server has not responded to the ConnectRequest. */
  giveUp(): void {
    this.#silent(timers.performance.now() - this.#since);
  }

  /**
   * Cancels the attempt because another server won. If this server may still create a new session, the attempt waits
   * for the response and closes that session.
   */
  dismiss(): void {
    if (this.#mayOpenAnother) this.#linger("dismissed");
    else this.end();
  }

  /**
   * Releases all resources immediately. Idempotent; no event follows. Does not close an established connection, which
   * the session owns.
   */
  end(): void {
    if (this.#stage === "ended" || this.#stage === "serving") return;
    this.#enter("ended");
    timers.clearTimeout(this.#timer);
    this.#stopLookup();
    this.#connection?.end(disconnected);
  }

  /** Whether a request for a new session is still waiting for its response. */
  get #mayOpenAnother(): boolean {
    return (this.#stage === "requested" || this.#stage === "late") && !this.ticket.resumable;
  }

  #linger(stage: "late" | "dismissed"): void {
    this.#enter(stage);
    timers.clearTimeout(this.#timer);
    this.#timer = timers.setTimeout(() => this.#gone(), strayMs);
  }

  #enter(stage: Stage): void {
    this.#context.options.logger.debug("attempt", { server: this.server, from: this.#stage, to: stage });
    this.#stage = stage;
    this.#since = timers.performance.now();
  }

  #ready(): void {
    this.#answersAfterMs = Math.max(this.#answersAfterMs, timers.performance.now() - this.#since);
    this.#enter("ready");
    if (this.#hasSession) this.ask(this.ticket);
    else this.#events.ready();
  }

  /**
   * The server has the session but closed the connection on a version probe. Continues the handshake on a new
   * connection.
   */
  #goOn(): void {
    if (this.#stage !== "authenticating") return;
    this.#hasSession = true;
    this.#connection?.end(disconnected);
    this.connect(this.#address as string);
  }

  async #handshake(connection: SessionConnection): Promise<void> {
    const { credentials, options, serverAt } = this.#context;
    const readOnly = await openSession({ connection, ticket: this.ticket, options });
    if (this.#stage === "dismissed") {
      await connection.request({ op: "closeSession" });
      return this.#gone();
    }
    if (this.#stage !== "requested" && this.#stage !== "late") return;
    this.#answersAfterMs = Math.max(this.#answersAfterMs, timers.performance.now() - this.#since);
    this.#enter("authenticating");
    this.#events.opened(this);
    const known = serverAt(this.#address as string, this.server.port);
    const serverVersion = await authenticate({ connection, ticket: this.ticket, credentials, options, known });
    // The cast undoes TypeScript's narrowing, which ignores the `await` above.
    if ((this.#stage as Stage) !== "authenticating") return;
    timers.clearTimeout(this.#timer);
    this.#stopLookup();
    this.#enter("serving");
    this.#events.serves(this, connection, { readOnly, serverVersion, known });
  }

  #verdict(verdict: Verdict): void {
    if (this.#stage === "dismissed") this.#gone();
    else if (this.#stage !== "ended") this.#events.verdict(verdict);
  }

  #broken(cause: Error): void {
    if (this.#stage === "dismissed" || this.#stage === "late") this.#gone();
    else if (this.#stage === "serving") this.#events.broken(this.#connection as SessionConnection, cause);
    else this.#fail(cause);
  }

  #fail(cause: Error): void {
    if (this.#stage === "ended") return;
    this.end();
    this.#events.failed(this, cause);
  }

  /** Reports a timeout, but keeps listening: a late DNS response or a late new session is still useful. */
  #silent(ms: number): void {
    const missing = {
      resolving: `no response from DNS for ${this.server.host}`,
      connecting: `no connection to ${this.#address}`,
    };
    const what = missing[this.#stage as keyof typeof missing] ?? "the handshake did not complete";
    if (this.#stage === "resolving") this.#enter("ended");
    else if (this.#mayOpenAnother) this.#linger("late");
    else this.end();
    this.#events.failed(this, new TimeoutError(`${what} within ${Math.round(ms)} ms`));
  }

  #gone(): void {
    if (this.#stage !== "dismissed" && this.#stage !== "late") return;
    this.end();
    this.#events.gone(this);
  }
}

/**
 * How long an abandoned attempt waits for the response to its ConnectRequest, so that it can close the orphaned
 * session.
 */
const strayMs = 30_000;

function wantsIdentity(verdict: Verdict): boolean {
  return verdict.kind === "auth-failed" && verdict.cause.serverCode === ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH;
}

function nothing(): void {}
