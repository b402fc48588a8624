import type { Operation, OperationName, QuorateError, Reply, WatchEventType } from "@quorate/protocol";
import type { Logger } from "../diagnostics/logger.ts";
import type { RandomSource } from "../runtime/random.ts";
import type { Capability } from "./capability.ts";
import type { RenewableTlsOptions } from "./tls-options.ts";

/**
 * Opens ZooKeeper sessions. A driver owns connections, reconnecting and the server list. It never retries an operation and knows nothing of chroots.
 * The client, not the driver, keeps every deadline of the session's life.
 */
export interface Driver {
  /** Shown in errors and diagnostics. */
  readonly name: string;
  /** The client refuses an operation that needs another capability before it asks the driver. */
  readonly capabilities: ReadonlySet<Capability>;
  /** Whether the servers live in real time, as every peer of a socket does. Clients then ignore fake timers. Default false. */
  readonly isRealTime?: boolean | undefined;
  /**
   * Starts to open one new session and keeps it connected until `close()`, expiry or failed authentication. Returns at once and reports through
   * `events`, never before `open` has returned.
   *
   * @throws InvalidArgumentError on options that can never work, such as a broken certificate
   */
  open(options: DriverOptions, events: DriverEvents): DriverSession;
}

export interface ServerAddress {
  /** A DNS name or IP address. */
  readonly host: string;
  readonly port: number;
}

export interface DriverOptions {
  readonly servers: readonly ServerAddress[];
  /** The timeout to ask for; the server negotiates. Milliseconds. */
  readonly sessionTimeoutMs: number;
  /**
   * The time limit for one attempt at one server: DNS, TCP, TLS and handshake together. No attempt needs more than the time that is left for the
   * session, or for opening one. Milliseconds.
   */
  readonly attemptTimeoutMs: number;
  /** The time limit for a new session. Milliseconds; default 15 000. */
  readonly connectTimeoutMs?: number | undefined;
  /** How much earlier than the servers the client gives up the session. Milliseconds; default a quarter of the negotiated timeout. */
  readonly sessionMarginMs?: number | undefined;
  /** Whether a server cut off from the quorum may serve the session for reading. */
  readonly readOnly: boolean;
  /** Largest request the servers accept (`jute.maxbuffer`), bytes. */
  readonly maxRequestBytes: number;
  /** The driver presents them at every connect, in this order, before anything else. */
  readonly credentials: readonly Credential[];
  readonly sasl: SaslCredential | undefined;
  readonly tls: RenewableTlsOptions | undefined;
  readonly random: RandomSource;
  readonly logger: Logger;
}

export interface Connected {
  /**
   * It stays the same for the session's life, with one exception. Only the read-only server knows a session that it opened, so the quorum gives the
   * session a new id when it moves there. The session has no ephemeral znodes to lose by then.
   */
  readonly sessionId: bigint;
  /** Milliseconds. */
  readonly negotiatedTimeoutMs: number;
  readonly server: ServerAddress;
  /** The IP address of this end of the connection; undefined if the driver does not know. */
  readonly localAddress?: string | undefined;
  readonly readOnly: boolean;
  /** Undefined if the driver does not know. A driver that tells it accepts `create2`, alone and in transactions, even for servers without it. */
  readonly serverVersion?: ServerVersion | undefined;
}

export interface WatchEvent {
  readonly type: WatchEventType;
  readonly path: string;
  /** The zxid of the change if the server tells it (3.9 and newer), else -1. */
  readonly zxid: bigint;
}

export interface DriverEvents {
  /**
   * The session exists and a server serves it. Called again after every reconnect, once watches are being re-armed. One-shot watches then report the
   * changes that they missed. Persistent ones do not: their users have to read again.
   */
  connected(info: Connected): void;
  /** The connection is lost, and the driver has rejected every request in flight. It goes on looking for a server. */
  disconnected(info: { readonly cause: Error }): void;
  /** An attempt at one server failed. */
  attemptFailed(info: { readonly server: ServerAddress; readonly cause: Error }): void;
  /** The server says that the session is gone. Final. */
  expired(): void;
  /** A credential was refused. Final. */
  authFailed(info: { readonly cause: QuorateError }): void;
  watch(event: WatchEvent): void;
}

export interface CloseOptions {
  /** Milliseconds. Default 2 000. */
  readonly timeoutMs?: number;
  readonly reason?: Error;
  /** Whether to look for a server that can end the session while none is connected. Default false: the server is then not told of the end. */
  readonly seek?: boolean;
}

export interface DriverSession {
  /**
   * `performance.now()` of the moment the last *acknowledged* request was sent; undefined before the first answer. Take the moment from `now()` of
   * `@quorate/core/driver`: a request that leaves just after the machine woke then counts as sent after the sleep.
   * An answer counts only if its request left before the local deadline, as servers rarely go on answering in an expired session.
   */
  readonly acknowledgedAt: number | undefined;
  /** The value that `acknowledgedAt` had before a silence, while the leader may not have heard of a later request. Default undefined. */
  readonly silentFrom?: number | undefined;
  /**
   * The newest zxid of all answers. Undefined if the driver does not see zxids: the client then does not repeat a version-checked write whose answer
   * was lost.
   */
  readonly lastZxid?: bigint | undefined;
  /**
   * Sends one request. Requests of one tick leave in one write, in order. Never waits for a connection.
   *
   * @throws ConnectionLossError `outcome: "not-applied"` when there is no connection now, `"unknown"` when it broke before the answer
   * @throws ServerError, SessionExpiredError, UnsupportedError the server's answer
   * @throws TooLargeError when the request exceeds `maxRequestBytes`
   * @throws ClosedError after `close()`
   */
  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>>;
  /** Presents one more credential now and at every reconnect. Rejects with AuthFailedError if it is refused. */
  addCredential(credential: Credential): Promise<void>;
  /** Replaces the server list. The driver gives up a connection to a server that is no longer listed, in favour of a listed one. */
  setServers(servers: readonly ServerAddress[]): void;
  /** The server that the driver is trying right now, if it knows. */
  readonly trying?: ServerAddress | undefined;
  /** Every server that the driver is trying right now, `trying` first, if it tries several at once. */
  readonly allTrying?: readonly ServerAddress[] | undefined;
  /**
   * Ends the session at the server, and releases every socket and timer. Requests in flight get their answer or reject with `reason`, by default a
   * ClosedError. Always resolves within `timeoutMs`; idempotent. The driver reports no events after this call.
   */
  close(options?: CloseOptions): Promise<void>;
}

/** A credential presented with ZooKeeper's `auth` packet. */
export interface Credential {
  /** The scheme's name, such as `digest`. */
  readonly scheme: string;
  readonly credential: Uint8Array;
}

/** SASL DIGEST-MD5. */
export interface SaslCredential {
  readonly username: string;
  readonly password: string;
}

/**
 * The oldest release that the server in use can be, judged by the requests it knows: servers do not tell clients their version. `"3.7"` stands for
 * everything newer as well.
 */
export type ServerVersion = "3.4" | "3.5" | "3.6" | "3.7";
