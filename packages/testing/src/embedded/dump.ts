import type { ServerReport } from "./four-letter-words.ts";
import { describeLeaks, leaksOf } from "./leaks.ts";
import { walk } from "./tree/paths.ts";
import type { Znode } from "./tree/znode.ts";

/** Returns a human-readable description of the server's state, without znode data. */
export function dumpText(report: ServerReport): string {
  const { state, connections } = report;
  const znodes = [...walk(state.tree.nodes, "/")].map(([path, node]) => znodeLine(path, node));
  const left = describeLeaks(leaksOf(state));
  return [
    `embedded server (${report.mode}): zxid 0x${state.lastZxid.toString(16)}, ${connections.length} connections`,
    ...(left === "" ? [] : [left]),
    "znodes:",
    ...znodes,
  ].join("\n");
}

function znodeLine(path: string, { data, version, lifetime }: Znode): string {
  const owner = lifetime.kind === "ephemeral" ? ` of 0x${lifetime.sessionId.toString(16)}` : "";
  const kind = lifetime.kind === "persistent" ? "" : ` ${lifetime.kind}${owner}`;
  return `  ${path} (${data === null ? "null" : `${data.length} bytes`}, version ${version}${kind})`;
}
