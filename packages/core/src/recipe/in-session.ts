import { QuorateError } from "@quorate/protocol";
import type { Client } from "../client/client.ts";
import type { Capability } from "../driver/capability.ts";
import { ConnectionLossError, SessionExpiredError, UnsupportedError } from "../errors/client-errors.ts";
import { NoAuthError, permanentErrorCodes } from "../errors/server-errors.ts";
import { unsupported } from "../errors/unsupported.ts";
import { coreOf, type Session } from "../session/session.ts";
import { timers } from "../time/timers.ts";
import { checkClient } from "./check-client.ts";

/**
 * Calls `attempt` with the client's current session until it returns a value. If the session is lost, it retries in the
 * next session. If the attempt returns `undefined`, it retries immediately.
 *
 * @throws the attempt's error if the session is still alive; ClosedError; the signal's reason
 * @throws UnsupportedError if five sessions in a row end right after the same kind of request
 */
export async function retryAcrossSessions<T>(
  client: Client,
  signal: AbortSignal | undefined,
  attempt: (session: Session) => Promise<T | undefined>,
): Promise<T> {
  checkClient(client, { op: "retryAcrossSessions" });
  let suspect: string | undefined;
  let losses = 0;
  for (;;) {
    const isReady = client.session.connected && signal?.aborted !== true;
    const session = isReady ? client.session : await client.whenConnected({ signal });
    const startedAt = timers.performance.now();
    try {
      const result = await attempt(session);
      if (result !== undefined) return result;
    } catch (error) {
      const isSessionLost = session.signal.aborted || error instanceof SessionExpiredError;
      if (!isSessionLost || signal?.aborted === true || client.state === "closed") throw error;
      const op = timers.performance.now() - startedAt < earlyLossMs ? coreOf(session).lastRequest : undefined;
      losses = op === suspect ? losses + 1 : 1;
      suspect = op;
      if (op !== undefined && losses >= maxEarlyLosses) {
        const message = `${op}: the server ended ${losses} sessions in a row on this request, and probably does not support it`;
        throw new UnsupportedError(message, { op, cause: error });
      }
    }
  }
}

/** A server that cannot resume sessions ends one with each request that it does not understand. */
const maxEarlyLosses = 5;
const earlyLossMs = 2_000;

/**
 * Retries a request on connection loss until a server responds. The request must be idempotent. Send it through a
 * `Session`, whose requests wait for a connection and fail when the session ends.
 *
 * @throws ServerError; the error that ended the session
 */
export async function retryOnConnectionLoss<T>(request: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
    }
  }
}

/**
 * Runs related reads over a single connection, so that the server processes them in order. If the connection is lost in
 * between, it runs all of them again.
 *
 * @throws ServerError; the error that ended the session
 */
export async function readOnOneConnection<T>(session: Session, read: () => Promise<T>): Promise<T> {
  for (;;) {
    await session.whenConnected();
    let isInterrupted = false;
    const off = coreOf(session).onSuspended(() => {
      isInterrupted = true;
    });
    try {
      const result = await retryOnConnectionLoss(read);
      if (!isInterrupted) return result;
    } finally {
      off();
    }
  }
}

/**
 * Resolves immediately if the session is known to be alive, and otherwise after a server has confirmed it. A process
 * that was paused reads old messages before it notices that its deadline has passed, and must not act on them.
 *
 * @throws the error that ended the session
 */
export async function confirmSession(session: Session): Promise<void> {
  // A server may keep the connection of an expired session open, and still respond to reads and pings. Only the leader
  // knows for sure.
  while (!isSessionConfirmed(session)) await retryOnConnectionLoss(() => session.sync("/", { quorum: true }));
}

export function isSessionConfirmed(session: Session): boolean {
  return timers.performance.now() < session.validUntil;
}

/**
 * The highest zxid that a server has reported in this session. Later reads are at least as recent. Undefined if the
 * driver does not expose it.
 */
export function seenZxid(session: Session): bigint | undefined {
  return coreOf(session).seenZxid;
}

/** In milliseconds. A responsive server deletes a znode in far less time. */
const cleanupMs = 500;

/**
 * The cleanup time for `withDeadline()` around a wait that creates znodes. They are then deleted before the caller sees
 * the timeout or abort, unless the client is disconnected.
 */
export function cleanupTimeoutMs(client: Client): () => number {
  return () => (client.state === "connected" ? cleanupMs : 0);
}

/** Client-side errors that a retry of the same request would hit again. */
const permanentCodes: ReadonlySet<unknown> = new Set<unknown>([
  "ENCODING",
  "INVALID_ARGUMENT",
  "SEQUENCE_EXHAUSTED",
  "TOO_LARGE",
  "UNSUPPORTED",
]);

/**
 * Whether a retry cannot help, as with NoAuthError or InvalidArgumentError. An error that does not come from Quorate is
 * treated as a bug, and so as permanent.
 */
export function isPermanentError(error: unknown): boolean {
  if (!QuorateError.isQuorateError(error)) return true;
  return permanentCodes.has(error.code) || permanentErrorCodes.has(error.code);
}

/** Resolves with `"unreadable"` if the znode exists but the session has no permission to read it. */
export async function catchNoAuth<T>(reading: Promise<T>): Promise<T | "unreadable"> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof NoAuthError) return "unreadable";
    throw error;
  }
}

/** Whether a znode exists, even if the session has no permission to read it. Retries on connection loss. */
export async function znodeExists(session: Session, path: string): Promise<boolean> {
  return (await catchNoAuth(retryOnConnectionLoss(() => session.exists(path)))) !== undefined;
}

/**
 * Lets a recipe fail early if the driver or the server lacks a capability that it needs.
 *
 * @throws UnsupportedError
 */
export function requireCapability(
  client: Pick<Client, "driverName" | "serverVersion" | "capabilities"> & { readonly isClickHouseKeeper?: boolean },
  capability: Capability,
  context: { readonly op: string; readonly path?: string },
): void {
  const { capabilities, driverName: name, serverVersion } = client;
  const keeper = client.isClickHouseKeeper === true ? capabilities : undefined;
  if (!capabilities.has(capability)) throw unsupported({ name, serverVersion, keeper }, capability, context);
}
