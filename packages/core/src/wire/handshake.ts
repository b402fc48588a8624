import { type ConnectResponse, ProtocolError } from "@quorate/protocol";
import type { DriverOptions, ServerVersion } from "../driver/driver.ts";
import { marginOf } from "../time/clock.ts";
import type { CredentialList } from "./credential-list.ts";
import type { KnownServer } from "./known-servers.ts";
import { saslConversation } from "./sasl/conversation.ts";
import type { Admission, SessionConnection } from "./session-connection.ts";
import type { Ticket } from "./ticket.ts";

/**
 * The first half of the handshake: opens or resumes the session over a new connection.
 *
 * @returns whether the server is read-only
 * @throws the connection's failure
 */
export async function openSession({
  connection,
  ticket,
  options,
}: {
  readonly connection: SessionConnection;
  readonly ticket: Ticket;
  readonly options: DriverOptions;
}): Promise<boolean> {
  const resuming = ticket.resumable;
  const request = {
    protocolVersion: 0,
    lastZxidSeen: ticket.lastZxid,
    timeOut: options.sessionTimeoutMs,
    sessionId: resuming ? ticket.sessionId : 0n,
    passwd: resuming ? ticket.password : new Uint8Array(16),
    readOnly: options.readOnly,
  };
  const { readOnly } = await connection.openSession(request, (response) => admit(response, ticket, options));
  return readOnly;
}

/**
 * The second half: authenticates the session's owner, and learns the server's version.
 *
 * @throws AuthFailedError when the SASL conversation fails on this side; HungUpError; the connection's failure
 */
export async function authenticate({
  connection,
  ticket,
  credentials,
  options,
  known,
}: {
  readonly connection: SessionConnection;
  readonly ticket: Ticket;
  readonly credentials: CredentialList;
  readonly options: DriverOptions;
  readonly known: KnownServer;
}): Promise<ServerVersion> {
  const { lastZxid } = ticket;
  const learn = (): Promise<ServerVersion> => known.learn((question) => connection.request(question));
  try {
    const presenting = credentials.presentAll(connection);
    if (options.sasl === undefined) {
      // The question leaves together with the credentials, after them.
      const [version] = await Promise.all([learn(), presenting]);
      return version;
    }
    await presenting;
    await saslConversation(options.sasl, options.random, (token) => connection.request({ op: "sasl", token }));
    return await learn();
  } finally {
    // The next watches have to report all changes after this zxid. With the zxid of the answers above, they would skip some.
    ticket.lastZxid = lastZxid;
  }
}

/**
 * Whether this server serves the session; if so, notes the data that resumes it.
 *
 * @throws ProtocolError when it cannot: another server may do better
 */
function admit(
  response: ConnectResponse,
  ticket: Ticket,
  { readOnly: mayBeReadOnly, sessionMarginMs, logger }: DriverOptions,
): Admission {
  const resuming = ticket.resumable;
  if (response.timeOut <= 0 || response.sessionId === 0n) {
    if (resuming) return "expired";
    throw new ProtocolError("the server did not open a session");
  }
  if (resuming && response.sessionId !== ticket.sessionId) {
    logger.warn("the server has opened a new session in place of the one to be resumed");
    return "replaced";
  }
  if (response.readOnly && !mayBeReadOnly) {
    throw new ProtocolError("the server is cut off from the quorum and serves reads only");
  }
  ticket.sessionId = response.sessionId;
  ticket.password = response.passwd ?? new Uint8Array(0);
  ticket.negotiatedTimeoutMs = response.timeOut;
  ticket.marginMs = marginOf(response.timeOut, sessionMarginMs);
  // A member of the quorum has asked the leader, which counts the session's time anew.
  if (!response.readOnly) ticket.silences = [];
  ticket.resumable ||= !response.readOnly;
  return "admitted";
}
