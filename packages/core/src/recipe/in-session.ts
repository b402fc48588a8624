import { QuorateError } from "@quorate/protocol";
import type { Client } from "../client/client.ts";
import type { Capability } from "../driver/capability.ts";
import { ConnectionLossError, SessionExpiredError } from "../errors/client-errors.ts";
import { NoAuthError, permanentErrorCodes } from "../errors/server-errors.ts";
import { unsupported } from "../errors/unsupported.ts";
import { coreOf, type Session } from "../session/session.ts";
import { timers } from "../time/timers.ts";
import { checkClient } from "./check-client.ts";

/**
 * Runs attempts in one session after the other: again in the next one when a session is lost, and again in the same one after `undefined`.
 *
 * @throws the error of an attempt while its session lives; ClosedError; the signal's reason
 */
export async function retryAcrossSessions<T>(
  client: Client,
  signal: AbortSignal | undefined,
  attempt: (session: Session) => Promise<T | undefined>,
): Promise<T> {
  checkClient(client, { op: "throughSessions" });
  for (;;) {
    const isReady = client.session.connected && signal?.aborted !== true;
    const session = isReady ? client.session : await client.whenConnected({ signal });
    try {
      const result = await attempt(session);
      if (result !== undefined) return result;
    } catch (error) {
      const isSessionLost = session.signal.aborted || error instanceof SessionExpiredError;
      if (!isSessionLost || signal?.aborted === true || client.state === "closed") throw error;
    }
  }
}

/**
 * Repeats a request over connection loss until a server answers it. The request must be safe to repeat. This is for requests through a Session: each
 * of them waits for a connection, and they end with the session.
 *
 * @throws the server's refusal, or the session's end
 */
export async function retryOnConnectionLoss<T>(ask: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
    }
  }
}

/**
 * Runs reads that belong together over one connection, so that the server answers them in order. If the connection was lost meanwhile, runs all of
 * them anew.
 *
 * @throws the server's refusal, or the session's end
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
 * Resolves at once while the session is certain to live, else when a server has confirmed that it does. A process that was frozen reads old messages
 * before it notices that its time is up: it must not hand out their content as the truth.
 *
 * @throws the session's end
 */
export async function confirmSession(session: Session): Promise<void> {
  // Real servers may keep a connection whose session has expired, and answer reads and heartbeats. The leader knows its sessions.
  while (!isSessionConfirmed(session)) await retryOnConnectionLoss(() => session.sync("/", { quorum: true }));
}

export function isSessionConfirmed(session: Session): boolean {
  return timers.performance.now() < session.validUntil;
}

/**
 * The number of the newest transaction that a server has reported in this session: later reads are at least as new. Undefined if the driver does not
 * know.
 */
export function seenZxid(session: Session): bigint | undefined {
  return coreOf(session).seenZxid;
}

/** Servers that answer at all need far less time to remove a znode. Milliseconds. */
const tidyMs = 500;

/**
 * For `within()` around waits that leave something at the servers: it is gone when the caller learns that a bound was hit, unless it cannot be
 * removed now.
 */
export function cleanupTimeoutMs(client: Client): () => number {
  return () => (client.state === "connected" ? tidyMs : 0);
}

/** Codes of errors found on this side that the same request would meet again. */
const finalCodes: ReadonlySet<unknown> = new Set<unknown>([
  "ENCODING",
  "INVALID_ARGUMENT",
  "SEQUENCE_EXHAUSTED",
  "TOO_LARGE",
  "UNSUPPORTED",
]);

/** Whether a repeat cannot help: for recipes that go on by themselves. An error that is not the SDK's own is a mistake, and stays one. */
export function isPermanentError(error: unknown): boolean {
  if (!QuorateError.isQuorateError(error)) return true;
  return finalCodes.has(error.code) || permanentErrorCodes.has(error.code);
}

/** Resolves with `"unreadable"` if the session may not read the znode, which exists all the same. */
export async function catchNoAuth<T>(reading: Promise<T>): Promise<T | "unreadable"> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof NoAuthError) return "unreadable";
    throw error;
  }
}

/**
 * For recipes that cannot do without a capability: reports its absence before the recipe begins anything.
 *
 * @throws UnsupportedError
 */
export function requireCapability(
  client: Pick<Client, "driverName" | "serverVersion" | "capabilities">,
  capability: Capability,
  context: { readonly op: string; readonly path?: string },
): void {
  const { capabilities, driverName: name, serverVersion } = client;
  if (!capabilities.has(capability)) throw unsupported({ name, serverVersion }, capability, context);
}
