import { arch, homedir, hostname, platform, release, tmpdir, userInfo } from "node:os";
import { hex } from "@quorate/core/internal";
import type { ServedClient } from "./connection/connection-host.ts";
import type { DropReason, PacketCounts } from "./connection/statistics.ts";
import type { ServerState } from "./server-state.ts";
import type { WatchTable } from "./watches/watch-table.ts";

/** The data that the four-letter words report. */
export interface ServerReport {
  /** Such as 3.9.6. */
  readonly release: string;
  readonly state: ServerState;
  readonly traffic: PacketCounts;
  readonly connections: readonly ServedClient[];
  readonly dropped: Readonly<Record<DropReason, number>>;
  readonly isReadOnly: boolean;
  /** `standalone`, `read-only`, `leader` or `follower`. */
  readonly mode: string;
  readonly uptimeMs: number;
  readonly port: number;
  readonly tickTimeMs: number;
  readonly minSessionTimeoutMs: number;
  readonly maxSessionTimeoutMs: number;
}

type Word = (report: ServerReport) => string;

/** The supported four-letter words and their responses. There is no whitelist. */
export const fourLetterWords: ReadonlyMap<string, Word> = new Map<string, Word>([
  ["ruok", () => "imok"],
  ["isro", ({ isReadOnly }) => (isReadOnly ? "ro" : "rw")],
  ["srvr", (report) => joinLines(summary(report, []))],
  [
    "stat",
    (report) =>
      joinLines(summary(report, ["Clients:", ...report.connections.map((c) => connectionLine(c, "brief")), ""])),
  ],
  ["mntr", (report) => joinLines(statistics(report))],
  ["conf", (report) => joinLines(configuration(report))],
  ["envi", (report) => joinLines(environment(report))],
  ["cons", ({ connections }) => joinLines([...connections.map((c) => connectionLine(c, "full")), ""])],
  ["wchs", ({ state }) => joinLines(watchSummary(state.watches.data))],
  ["wchc", ({ state }) => joinLines(watchesBySession(state.watches.data))],
  ["wchp", ({ state }) => joinLines(watchesByPath(state.watches.data))],
  ["dump", (report) => joinLines(dump(report))],
  [
    "crst",
    ({ connections }) => {
      for (const { traffic } of connections) traffic.reset();
      return joinLines(["Connection stats reset."]);
    },
  ],
  [
    "srst",
    ({ traffic }) => {
      traffic.reset();
      return joinLines(["Server stats reset."]);
    },
  ],
]);

/** The version string. Tools parse the number from it. */
function version(report: ServerReport): string {
  return `${report.release}-embedded, built on 2022-02-25 08:49 UTC`;
}

function joinLines(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}

/** ZooKeeper counts the root twice: as `/` and as the empty path. */
function nodeCount({ state }: ServerReport): number {
  return state.tree.nodes.size + 1;
}

/** `srvr`, or `stat` if `clients` is given. */
function summary(report: ServerReport, clients: readonly string[]): readonly string[] {
  const { state, traffic, connections } = report;
  return [
    `Zookeeper version: ${version(report)}`,
    ...(report.isReadOnly ? ["READ-ONLY mode; serving only read-only clients"] : []),
    ...clients,
    "Latency min/avg/max: 0/0.0/0",
    `Received: ${traffic.received}`,
    `Sent: ${traffic.sent}`,
    `Connections: ${connections.length}`,
    "Outstanding: 0",
    `Zxid: 0x${state.lastZxid.toString(16)}`,
    `Mode: ${report.mode}`,
    `Node count: ${nodeCount(report)}`,
  ];
}

/** `mntr`. */
function statistics(report: ServerReport): readonly string[] {
  const { state, traffic, connections, dropped } = report;
  let [dataSize, ephemerals] = [0, 0];
  for (const [path, { data }] of state.tree.nodes) dataSize += path.length + (data?.length ?? 0);
  for (const paths of state.tree.lifetimes.ephemerals.values()) ephemerals += paths.size;
  const values: Record<string, string | number> = {
    version: version(report),
    server_state: report.mode,
    ephemerals_count: ephemerals,
    num_alive_connections: connections.length,
    avg_latency: "0.0",
    outstanding_requests: 0,
    znode_count: nodeCount(report),
    global_sessions: state.sessions.all.size,
    packets_sent: traffic.sent,
    packets_received: traffic.received,
    watch_count: state.watches.size,
    auth_failed_count: dropped.auth,
    min_latency: 0,
    max_latency: 0,
    approximate_data_size: dataSize,
    local_sessions: 0,
    uptime: Math.floor(report.uptimeMs),
    connection_drop_count: Object.values(dropped).reduce((sum, count) => sum + count, 0) - dropped.closed,
    stale_sessions_expired: dropped.expired,
    sessionless_connections_expired: dropped["half-open"],
  };
  return Object.entries(values).map(([name, value]) => `zk_${name}\t${value}`);
}

/** `conf`. */
function configuration(report: ServerReport): readonly string[] {
  return [
    `clientPort=${report.port}`,
    "secureClientPort=-1",
    "dataDir=(in memory)",
    "dataDirSize=0",
    "dataLogDir=(in memory)",
    "dataLogSize=0",
    `tickTime=${report.tickTimeMs}`,
    "maxClientCnxns=0",
    `minSessionTimeout=${report.minSessionTimeoutMs}`,
    `maxSessionTimeout=${report.maxSessionTimeoutMs}`,
    "clientPortListenBacklog=-1",
    "serverId=0",
  ];
}

/** `envi`. */
function environment(report: ServerReport): readonly string[] {
  return [
    "Environment:",
    `zookeeper.version=${version(report)}`,
    `host.name=${hostname()}`,
    `node.version=${process.version}`,
    `java.io.tmpdir=${tmpdir()}`,
    `os.name=${platform()}`,
    `os.arch=${arch()}`,
    `os.version=${release()}`,
    `user.name=${orUnknown(() => userInfo().username)}`,
    `user.home=${orUnknown(homedir)}`,
    `user.dir=${process.cwd()}`,
  ];
}

/** The lookups throw for a user id without an entry in /etc/passwd, for which Java reports "?". */
function orUnknown(lookUp: () => string): string {
  try {
    return lookUp();
  } catch {
    return "?";
  }
}

/** One connection as `stat` and `cons` show it. */
function connectionLine({ remote, session, traffic }: ServedClient, detail: "brief" | "full"): string {
  const start = ` /${remote}[${session === undefined ? 0 : 1}](queued=0,recved=${traffic.received},sent=${traffic.sent}`;
  if (detail === "brief" || session === undefined) return `${start})`;
  const fields = [
    `sid=0x${session.id.toString(16)}`,
    `lop=${traffic.lastOperation}`,
    `est=${traffic.establishedAt}`,
    `to=${session.timeoutMs}`,
    ...(traffic.lastXid >= 0 ? [`lcxid=0x${traffic.lastXid.toString(16)}`] : []),
    `lzxid=0x${BigInt.asUintN(64, traffic.lastZxid).toString(16)}`,
    `lresp=${traffic.lastReplyAt}`,
    "llat=0,minlat=0,avglat=0.0,maxlat=0",
  ];
  return `${start},${fields.join(",")})`;
}

/** `wchs`. As in ZooKeeper, `wchs`, `wchc` and `wchp` report only data watches. */
function watchSummary({ byWatcher, byPath, size }: WatchTable): readonly string[] {
  return [`${byWatcher.size} connections watching ${byPath.size} paths`, `Total watches:${size}`];
}

/** `wchc`. */
function watchesBySession({ byWatcher }: WatchTable): readonly string[] {
  const listed = [...byWatcher].flatMap(([{ sessionId }, paths]) => [
    hex(sessionId),
    ...[...paths.keys()].map((path) => `\t${path}`),
  ]);
  return [...listed, ""];
}

/** `wchp`. */
function watchesByPath({ byPath }: WatchTable): readonly string[] {
  const listed = [...byPath].flatMap(([path, watchers]) => [
    path,
    ...[...watchers].map(({ sessionId }) => `\t${hex(sessionId)}`),
  ]);
  return [...listed, ""];
}

/** `dump`. */
function dump({ state }: ServerReport): readonly string[] {
  const { sessions, tree } = state;
  const { ephemerals } = tree.lifetimes;
  return [
    "SessionTracker dump:",
    `Session Sets (${sessions.all.size}):`,
    ...[...sessions.all.keys()].map((id) => `\t${hex(id)}`),
    "ephemeral nodes dump:",
    `Sessions with Ephemerals (${ephemerals.size}):`,
    ...[...ephemerals].flatMap(([id, paths]) => [`${hex(id)}:`, ...[...paths].map((path) => `\t${path}`)]),
  ];
}
