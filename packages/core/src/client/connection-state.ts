/**
 * The state of the connection, as far as the client knows.
 *
 * - `connecting`: the first session is not open yet.
 * - `connected`: a server is responding.
 * - `suspended`: the connection is lost, but the session may still be alive.
 * - `lost`: the session has expired, according to the server or the local deadline. The client is opening a new one.
 * - `closed`: the client is closed. This state is final.
 */
export type ConnectionState = "connecting" | "connected" | "suspended" | "lost" | "closed";

/** The events that change the state. */
export type ConnectionEvent = "connected" | "disconnected" | "session-ended" | "closed";

const transitions: Record<ConnectionState, Record<ConnectionEvent, ConnectionState>> = {
  connecting: { connected: "connected", disconnected: "connecting", "session-ended": "connecting", closed: "closed" },
  connected: { connected: "connected", disconnected: "suspended", "session-ended": "lost", closed: "closed" },
  suspended: { connected: "connected", disconnected: "suspended", "session-ended": "lost", closed: "closed" },
  lost: { connected: "connected", disconnected: "lost", "session-ended": "lost", closed: "closed" },
  closed: { connected: "closed", disconnected: "closed", "session-ended": "closed", closed: "closed" },
};

export function nextState(state: ConnectionState, event: ConnectionEvent): ConnectionState {
  return transitions[state][event];
}
