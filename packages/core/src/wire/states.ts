import type { ServerAddress, ServerVersion } from "../driver/driver.ts";
import { disconnected, type Refusal } from "./refusals.ts";
import type { SessionConnection } from "./session-connection.ts";

/**
 * The states of a session:
 *
 * | state     | activity                                       | leads to                                                 |
 * |-----------|------------------------------------------------|----------------------------------------------------------|
 * | searching | attempts at several servers, see {@link Stage} | connected; closed (expired, auth failed)                 |
 * | connected | a server serves requests                       | searching; closing; closed (expired, auth failed)        |
 * | closing   | awaits the answer to closeSession              | closed; searching, for another server to end it at       |
 * | closed    | nothing is left                                |                                                          |
 *
 * `close()` leads to closed from every state, through closing if a server can be told. While it seeks such a server, a new connection enters closing
 * instead of connected. The `exit` of each state releases everything that the next one does not take over.
 */
export type State = (
  | { readonly name: "searching" }
  | {
      readonly name: "connected";
      readonly server: ServerAddress;
      readonly serverVersion: ServerVersion;
      readonly connection: SessionConnection;
      /** `performance.now()` */
      readonly since: number;
    }
  | {
      readonly name: "closing";
      readonly server: ServerAddress;
      readonly connection: SessionConnection;
      /** The connection broke before the answer. */
      broken(): void;
    }
  | { readonly name: "closed"; readonly refusal: Refusal }
) & { exit(next: State): void };

/**
 * The stages of an attempt. Several attempts run side by side; `SearchPlan` decides when each one starts, and which one is asked for the session.
 *
 * | stage          | activity                                                | leads to                     |
 * |----------------|---------------------------------------------------------|------------------------------|
 * | resolving      | asks DNS for the server's addresses                     | connecting                   |
 * | connecting     | TCP and TLS to one address                              | ready                        |
 * | ready          | waits for its turn                                      | asked                        |
 * | asked          | waits until the server opens or resumes the session     | authenticating; late         |
 * | late           | given up, but the server may still open a new session   | authenticating; dismissed    |
 * | authenticating | the server has the session: credentials, SASL           | serving                      |
 * | serving        | the connection is the session's                         |                              |
 * | dismissed      | ends the session that the server may still open         | over                         |
 * | over           | nothing is left                                         |                              |
 *
 * Every stage but serving leads to over: by a failure, or because another server serves the session.
 */
export type Stage =
  | "resolving"
  | "connecting"
  | "ready"
  | "asked"
  | "late"
  | "authenticating"
  | "serving"
  | "dismissed"
  | "over";

/** A `close()` that is under way. */
export interface Farewell {
  /** Makes the errors of the remaining requests. */
  readonly refusal: Refusal;
  /** Whether to look for another server as long as there is none. */
  readonly seek: boolean;
  /** Called when no server needs to be told any longer. */
  done(): void;
}

/** The exit of a state with a connection: it ends the connection unless the next state has it too. */
export function letGo(connection: SessionConnection, next: State): void {
  if ("connection" in next && next.connection === connection) return;
  connection.end(disconnected);
}
