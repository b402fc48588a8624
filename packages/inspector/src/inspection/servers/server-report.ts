import { formatServer } from "@quorate/core";
import { messageOf } from "@quorate/core/internal";
import { fourLetterWord, type ServerQuery, WordForbiddenError } from "./four-letter-word.ts";

/** `silent`: the server responds, but its whitelist does not allow `srvr`. */
export type ReportedMode =
  | "leader"
  | "follower"
  | "observer"
  | "standalone"
  | "read-only"
  | "not-serving"
  | "unreachable"
  | "silent";

/** A server's report about itself. Fields that the server omits are undefined. */
export interface ServerReport {
  readonly server: string;
  readonly mode: ReportedMode;
  /** The reason, if the server is unreachable or silent. */
  readonly problem?: string;
  /** The error that `problem` describes. */
  readonly error?: unknown;
  /** The response time in milliseconds. */
  readonly answerMs?: number;
  readonly version?: string;
  readonly zxid?: bigint;
  readonly sessions?: number;
  readonly connections?: number;
  readonly watches?: number;
  readonly outstanding?: number;
  readonly znodes?: number;
  readonly latencyMs?: { readonly min: number; readonly avg: number; readonly max: number };
  /** Only the leader reports these: the number of voting members, and the number of synced followers. */
  readonly voters?: number;
  readonly syncedFollowers?: number;
}

const modes: readonly string[] = ["leader", "follower", "observer", "standalone", "read-only"];

/** Queries a server with `srvr` and `mntr`. Rejects only if the signal aborts. */
export async function reportOf(query: ServerQuery): Promise<ServerReport> {
  const server = formatServer(query.server);
  const startedAt = performance.now();
  try {
    const srvr = await fourLetterWord("srvr", query);
    const answerMs = performance.now() - startedAt;
    // By default a server allows only `srvr`.
    const mntr = await fourLetterWord("mntr", query).catch(() => "");
    return { server, answerMs, ...parseSrvr(srvr), ...parseMntr(mntr) };
  } catch (error) {
    query.signal.throwIfAborted();
    const problem = messageOf(error);
    return { server, mode: error instanceof WordForbiddenError ? "silent" : "unreachable", problem, error };
  }
}

export function parseSrvr(text: string): Omit<ServerReport, "server"> {
  const field = (name: string): string | undefined => new RegExp(`^${name}: *(.+)$`, "m").exec(text)?.[1];
  const mode = field("Mode");
  const zxid = field("Zxid");
  const [min, avg, max] = (field("Latency min/avg/max") ?? "").split("/").map(Number);
  return {
    mode: mode !== undefined && modes.includes(mode) ? (mode as ReportedMode) : "not-serving",
    ...optional("version", field("Zookeeper version")?.replace(/[-,].*$/, "")),
    ...optional("zxid", zxid === undefined ? undefined : BigInt(zxid)),
    ...optional("connections", numberOf(field("Connections"))),
    ...optional("outstanding", numberOf(field("Outstanding"))),
    ...optional("znodes", numberOf(field("Node count"))),
    ...(min === undefined || avg === undefined || max === undefined ? {} : { latencyMs: { min, avg, max } }),
  };
}

export function parseMntr(text: string): Partial<ServerReport> {
  const value = (name: string): number | undefined => numberOf(new RegExp(`^zk_${name}\\t(.+)$`, "m").exec(text)?.[1]);
  return {
    ...optional("sessions", value("global_sessions")),
    ...optional("watches", value("watch_count")),
    ...optional("voters", value("quorum_size")),
    ...optional("syncedFollowers", value("synced_followers")),
  };
}

function optional<Name extends string, Value>(
  name: Name,
  value: Value | undefined,
): { readonly [key in Name]?: Value } {
  return (value === undefined ? {} : { [name]: value }) as { readonly [key in Name]?: Value };
}

function numberOf(text: string | undefined): number | undefined {
  const value = Number(text);
  return text === undefined || !Number.isFinite(value) ? undefined : value;
}

export type QuorumState = "yes" | "no" | "unknown";

/**
 * Whether there is a quorum, according to the servers. A server that is serving as leader, follower or observer is part
 * of one. The result is `unknown` if no server is serving and one does not allow `srvr`. It is also `unknown` if a
 * leader counts no majority: that leader is either about to step down, or has a quorum by weights or an oracle.
 */
export function quorumOf(reports: readonly ServerReport[]): QuorumState {
  const isServing = ({ mode }: ServerReport): boolean =>
    ["leader", "follower", "observer", "standalone"].includes(mode);
  const lacksMajority = ({ voters = 0, syncedFollowers }: ServerReport): boolean =>
    syncedFollowers !== undefined && syncedFollowers + 1 <= voters / 2;
  if (reports.some(lacksMajority)) return "unknown";
  if (reports.some(isServing)) return "yes";
  return reports.some(({ mode }) => mode === "silent") ? "unknown" : "no";
}
