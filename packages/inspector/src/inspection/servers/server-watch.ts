import { type Client, parseConnectString, type TlsOptions } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import type { ServerItem } from "../../view.ts";
import { type ReportedMode, reportOf, type ServerReport } from "./server-report.ts";

/** The pause between two polls. */
const intervalMs = 5_000;
const queryTimeoutMs = 3_000;

/**
 * Polls the role and health of each of the client's servers until the signal aborts. Each poll costs a server two short
 * connections, for the four-letter words `srvr` and `mntr`.
 */
export async function watchServers(
  client: Client,
  tls: TlsOptions | undefined,
  onServers: (servers: readonly ServerItem[]) => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const servers = await readServers(client, tls, signal).catch(() => undefined);
    if (servers === undefined || signal.aborted) return;
    onServers(servers);
    await pause(intervalMs, signal);
  }
}

/** The role and health of each of the client's servers. Rejects only if the signal aborts. */
export async function readServers(
  client: Client,
  tls: TlsOptions | undefined,
  signal: AbortSignal,
): Promise<ServerItem[]> {
  const servers = client.servers.flatMap((server) => parseConnectString(server).servers);
  const queries = servers.map((server) => reportOf({ server, tls, timeoutMs: queryTimeoutMs, signal }));
  return (await Promise.all(queries)).map(itemOf);
}

function itemOf({ server, mode, version, connections, latencyMs }: ServerReport): ServerItem {
  return {
    kind: "server",
    path: server,
    role: mode === "leader" || mode === "follower" || mode === "observer" || mode === "standalone" ? mode : "unknown",
    health: healthOf(mode),
    ...(version !== undefined && { version }),
    ...(connections !== undefined && { connections }),
    ...(latencyMs !== undefined && { latencyMs: latencyMs.avg }),
  };
}

function healthOf(mode: ReportedMode): ServerItem["health"] {
  if (mode === "unreachable") return "unreachable";
  return mode === "read-only" || mode === "not-serving" ? "no quorum" : "ok";
}
