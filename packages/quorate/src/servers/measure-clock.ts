import { type ConnectOptions, connect, formatServer } from "@quorate/core";
import { hex } from "@quorate/core/internal";
import { fourLetterWord, type ServerQuery, WordForbiddenError } from "@quorate/inspector/parts";
import { parseHttpDate, wallClockMs } from "../shared/time.ts";

export interface MeasuredClock {
  readonly server: string;
  /** The clock is at least this much ahead of ours; behind, if negative. Undefined if it could not be measured. */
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
 * Measures the clock of one member. A znode's times are the leader's, whichever member we ask. But `cons` shows when a member accepted a
 * connection, by the clock of that member, so we make a connection and look for it. If that word is not allowed, the AdminServer's Date
 * header gives the second. Never rejects, except by the signal.
 */
export async function measureClock(
  question: ServerQuery,
  options: ConnectOptions,
  adminPort: number,
): Promise<MeasuredClock> {
  const server = formatServer(question.server);
  try {
    return { server, aheadMs: await byConnection(question, options), by: "cons" };
  } catch (error) {
    question.signal.throwIfAborted();
    const seconds = await byAdminServer(question, adminPort);
    if (seconds !== undefined) return { server, aheadMs: seconds, by: "AdminServer, to the second" };
    question.signal.throwIfAborted();
    const reason =
      error instanceof WordForbiddenError
        ? `it does not answer cons (4lw.commands.whitelist), nor its AdminServer at port ${adminPort}`
        : `no session there, and no AdminServer at port ${adminPort}`;
    return { server, reason };
  }
}

async function byConnection(question: ServerQuery, options: ConnectOptions): Promise<number> {
  const { signal, timeoutMs } = question;
  const from = wallClockMs();
  const client = await connect(formatServer(question.server), { ...options, connectTimeoutMs: timeoutMs, signal });
  try {
    const to = wallClockMs();
    const established = establishedAt(await fourLetterWord("cons", question), client.session.id);
    if (established === undefined) throw new WordForbiddenError("cons does not tell of our connection");
    return aheadMs({ from: established, to: established }, { from, to });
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

/** Takes only ZooKeeper's own answer, because something else may listen there. */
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
    return aheadMs({ from: second, to: second + 999 }, { from, to });
  } catch {
    return undefined;
  } finally {
    clearTimeout(timer);
  }
}

/** Two clocks tell the same moment, each as an interval. Returns the least distance between them. */
export function aheadMs(theirs: Interval, ours: Interval): number {
  if (theirs.from > ours.to) return theirs.from - ours.to;
  return theirs.to < ours.from ? theirs.to - ours.from : 0;
}
