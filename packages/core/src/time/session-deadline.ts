import { asleepSince } from "./clock.ts";

/**
 * How much earlier than the server the client treats a session as expired, in milliseconds. The default is a quarter of
 * the timeout. The maximum is three quarters, because the server may grant a shorter timeout than requested, and an
 * idle session must survive the interval between two pings (a sixth of the timeout).
 *
 * A server counts the timeout from the last request that it received, which is never before the request was sent. But
 * the leader does the counting, and a follower reports its clients' activity only when the leader pings it, every half
 * tick (org.apache.zookeeper.server.quorum.Leader). If the follower dies in between, the leader may count from half a
 * tick earlier. A session timeout is at least two ticks, so half a tick is at most a quarter of it.
 */
export function marginOf(timeoutMs: number, requestedMs: number = timeoutMs / 4): number {
  return Math.min(requestedMs, (timeoutMs * 3) / 4);
}

/** The warning for a margin that `marginOf()` reduces, or undefined if the margin applies in full. */
export function marginWarning(option: string, timeoutMs: number, requestedMs = 0): string | undefined {
  const marginMs = marginOf(timeoutMs, requestedMs);
  if (marginMs === requestedMs) return undefined;
  return `${option} is reduced from ${requestedMs} to ${marginMs} ms, three quarters of the granted session timeout of ${timeoutMs} ms; raise the timeout and, if the servers limit it, their maxSessionTimeout`;
}

/**
 * The `performance.now()` timestamp after which the server may have expired the session. Includes time that the machine
 * has slept.
 *
 * @param acknowledgedAt when the last acknowledged request was *sent*. The time of its response, or of a disconnect,
 *   would be too late.
 */
function sessionDeadline(acknowledgedAt: number, timeoutMs: number, marginMs: number): number {
  return acknowledgedAt + timeoutMs - marginMs - asleepSince(acknowledgedAt);
}

/**
 * The `performance.now()` timestamp until which the session is certainly alive. After an idle period the leader may
 * still count from the start of that period. It already knows of that request, so a tenth of the margin is enough to
 * cover clock drift.
 */
export function certainUntil(
  {
    acknowledgedAt,
    silentFrom,
  }: { readonly acknowledgedAt: number | undefined; readonly silentFrom?: number | undefined },
  timeoutMs: number,
  marginMs: number,
): number {
  if (acknowledgedAt === undefined) return Number.NEGATIVE_INFINITY;
  const usual = sessionDeadline(acknowledgedAt, timeoutMs, marginMs);
  if (silentFrom === undefined) return usual;
  return Math.min(usual, sessionDeadline(silentFrom, timeoutMs, marginMs / 10));
}
