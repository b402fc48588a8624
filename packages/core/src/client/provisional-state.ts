/**
 * Reads of a client's state for Quorate's own code. `client.state` makes a passed deadline final, because the
 * application may stop its work when it sees `lost`. These functions do not, so an unread response can still save the
 * session. The application must not see their results.
 *
 * @module
 */
import { clientLocal } from "./client-local.ts";
import type { ConnectionState } from "./connection-state.ts";

/** A client, or a wrapper of one. */
export interface ClientState {
  readonly state: ConnectionState;
  readonly closed: Promise<unknown>;
}

const readerOf = clientLocal("provisional-state-readers", (): { read?: () => ConnectionState } => ({}));

export function provideProvisionalState(client: ClientState, read: () => ConnectionState): void {
  readerOf(client).read = read;
}

/** The state that `client.state` would return. A test's fake client has only that property. */
export function provisionalState(client: ClientState): ConnectionState {
  return readerOf(client).read?.() ?? client.state;
}

export function isClosed(client: ClientState): boolean {
  return provisionalState(client) === "closed";
}

export function isConnected(client: ClientState): boolean {
  return provisionalState(client) === "connected";
}
