import { type ConnectOptions, connect, formatServer } from "@quorate/core";
import { hex } from "@quorate/core/internal";
import { fourLetterWord, type ServerQuery, WordForbiddenError } from "@quorate/inspector/parts";
import { formatDuration, parseHttpDate, wallClockMs } from "../../cli/time.ts";
import { type Finding, note, ok, warning } from "./findings.ts";

export interface MeasuredClock {
  readonly server: string;
  /**
   * A lower bound on how far this clock is ahead of the local one; negative if it is behind. Undefined if not measured.
   */
  readonly aheadMs?: number;
  /** The source of the measurement. */
  readonly by?: string;
  /** Why there is no measurement. */
  readonly reason?: string;
}

interface Interval {
  readonly from: number;
  readonly to: number;
}

/**
 * Measures the clock of one server. Znode timestamps always come from the leader, but `cons` shows when a server
 * accepted each connection by its own clock, so this connects and finds its own entry. If `cons` is not allowed, it
 * uses the AdminServer's Date header, which has a resolution of one second. Rejects only if the signal aborts.
 */
export async function measureClock(
  query: ServerQuery,
  options: ConnectOptions,
  adminPort: number,
): Promise<MeasuredClock> {
  const server = formatServer(query.server);
  try {
    return { server, aheadMs: await byConnection(query, options), by: "cons" };
  } catch (error) {
    query.signal.throwIfAborted();
    const seconds = await byAdminServer(query, adminPort);
    if (seconds !== undefined) return { server, aheadMs: seconds, by: "AdminServer, to the second" };
    query.signal.throwIfAborted();
    const reason =
      error instanceof WordForbiddenError
        ? `cons is not allowed (4lw.commands.whitelist), and no AdminServer responds on port ${adminPort}`
        : `cannot open a session, and no AdminServer responds on port ${adminPort}`;
    return { server, reason };
  }
}

async function byConnection(query: ServerQuery, options: ConnectOptions): Promise<number> {
  const { signal, timeoutMs } = query;
  const from = wallClockMs();
  const client = await connect(formatServer(query.server), { ...options, connectTimeoutMs: timeoutMs, signal });
  try {
    const to = wallClockMs();
    const established = establishedAt(await fourLetterWord("cons", query), client.session.id);
    if (established === undefined) throw new WordForbiddenError("cons does not list this connection");
    return minOffsetMs({ from: established, to: established }, { from, to });
  } finally {
    await client.close();
  }
}

/** The time at which the server accepted the connection of this session, as `cons` shows it. */
export function establishedAt(cons: string, sessionId: bigint): number | undefined {
  const line = cons.split("\n").find((one) => one.includes(`sid=${hex(sessionId)},`));
  const text = /\best=(\d+)/.exec(line ?? "")?.[1];
  return text === undefined ? undefined : Number(text);
}

/** Checks that the response is ZooKeeper's, because another program may listen on that port. */
async function byAdminServer({ server, timeoutMs, signal }: ServerQuery, port: number): Promise<number | undefined> {
  const host = server.host.includes(":") ? `[${server.host}]` : server.host;
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), timeoutMs);
  try {
    const from = wallClockMs();
    const response = await fetch(`http://${host}:${port}/commands/ruok`, {
      signal: AbortSignal.any([signal, timeout.signal]),
    });
    const to = wallClockMs();
    const { command } = (await response.json()) as { readonly command?: unknown };
    const second = parseHttpDate(response.headers.get("date"));
    if (command !== "ruok" || second === undefined) return undefined;
    return minOffsetMs({ from: second, to: second + 999 }, { from, to });
  } catch {
    return undefined;
  } finally {
    clearTimeout(timer);
  }
}

/** Given two clocks' readings of the same instant, each as an interval, returns the smallest possible offset. */
export function minOffsetMs(theirs: Interval, ours: Interval): number {
  if (theirs.from > ours.to) return theirs.from - ours.to;
  return theirs.to < ours.from ? theirs.to - ours.from : 0;
}

/** Beyond this skew, the logs of two machines are hard to correlate. */
export const maxSkewMs = 1000;

const remedy = "set up NTP: leases do not depend on clocks, but logs, TTL znodes and TLS do";

/** Compares the servers' clocks with each other and with the local clock. */
export function clockFindings(clocks: readonly MeasuredClock[]): Finding[] {
  const known = clocks.flatMap(({ server, aheadMs, by }) => (aheadMs === undefined ? [] : [{ server, aheadMs, by }]));
  const unknown = clocks.filter(({ aheadMs }) => aheadMs === undefined);
  const notMeasured = unknown.map(({ server, reason = "" }) => note("clocks", `not measured at ${server}: ${reason}`));
  return known.length === 0 ? notMeasured : [compareClocks(known), ...notMeasured];
}

function compareClocks(known: readonly { server: string; aheadMs: number; by: string | undefined }[]): Finding {
  const offsets = known.map(({ aheadMs }) => aheadMs);
  const spreadMs = Math.max(...offsets) - Math.min(...offsets);
  const each = known.map(({ server, aheadMs }) => `${server} ${signed(aheadMs)}`).join(", ");
  if (spreadMs > maxSkewMs)
    return warning(
      "clocks",
      `the servers differ by ${formatDuration(spreadMs)}; relative to the local clock: ${each}`,
      remedy,
    );
  const [worst = 0] = [...offsets].sort((a, b) => Math.abs(b) - Math.abs(a));
  if (Math.abs(worst) > maxSkewMs) {
    const side = worst > 0 ? "behind" : "ahead of";
    return warning(
      "clocks",
      `the local clock is ${formatDuration(Math.abs(worst))} ${side} the servers, which agree`,
      remedy,
    );
  }
  const sources = [...new Set(known.map(({ by }) => by))].join(", ");
  return ok(
    "clocks",
    `${known.length} of the servers and the local clock agree within ${maxSkewMs} ms (by ${sources})`,
  );
}

function signed(ms: number): string {
  return `${ms < 0 ? "-" : "+"}${formatDuration(Math.abs(ms))}`;
}
