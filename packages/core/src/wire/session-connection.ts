import type { ConnectRequest, ConnectResponse, Operation, WatcherEvent } from "@quorate/protocol";
import type { Credential } from "../driver/driver.ts";
import type { AuthFailedError } from "../errors/server-errors.ts";
import type { StreamTarget, Transport } from "../transport/transport.ts";
import type { Refusal } from "./refusals.ts";
import type { Ticket } from "./ticket.ts";
import type { WatchBook } from "./watch-book.ts";

/** One connection to one server, for the session. A driver over another client of the protocol brings its own. */
export interface SessionConnection {
  /** The IP address of this end of the connection. */
  readonly localAddress: string | undefined;
  /**
   * The first exchange of every connection. `admit` judges the answer at once, as the server may hang up right behind it; an error from `admit`
   * breaks the connection.
   */
  openSession(request: ConnectRequest, admit: (response: ConnectResponse) => Admission): Promise<ConnectResponse>;
  /** @returns rejects with AuthFailedError if the server refuses the credential */
  authenticate(credential: Credential): Promise<void>;
  /** Takes `closeSession` too. The answer to `create` includes its zxid. */
  request(operation: Operation): Promise<never>;
  /** Tells the server which watches the last one held. `late` is called if it took them only after it had refused some. */
  rearm(late: () => void): void;
  startHeartbeat(sessionTimeoutMs: number, withinMs: number): void;
  /** Releases the stream and rejects every request without an answer. Idempotent; no event follows. */
  end(failure: Refusal): void;
}

export type Verdict = { readonly kind: "expired" } | { readonly kind: "auth-failed"; readonly cause: AuthFailedError };
/**
 * The meaning of an answer to ConnectRequest. `replaced`: the server opened a new session instead of resuming the old one, which has ended. The
 * connection ends the new one at once, as nobody will use it.
 */
export type Admission = "admitted" | "expired" | "replaced";

export interface ConnectionEvents {
  /** The stream is open: the handshake can begin. */
  open(): void;
  /** A watch fired. `type` is the number on the wire. */
  watch(event: WatcherEvent, zxid: bigint): void;
  /** The server says that the session is over, or that it does not believe a credential. Final. */
  verdict(verdict: Verdict): void;
  /** The connection broke; nothing is sent or received any more. The owner still has to call `end`. */
  broken(cause: Error): void;
}

export type ConnectionFactory = (options: ConnectionOptions, events: ConnectionEvents) => SessionConnection;

export interface ConnectionOptions {
  readonly transport: Transport;
  readonly target: StreamTarget;
  readonly maxRequestBytes: number;
  readonly ticket: Ticket;
  readonly watches: WatchBook;
}
