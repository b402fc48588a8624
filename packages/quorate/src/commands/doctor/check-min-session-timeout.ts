import { formatServer } from "@quorate/core";
import { fourLetterWord, type ServerQuery } from "@quorate/inspector/parts";
import { messageOf } from "../../cli/output.ts";
import { type Finding, note, problem } from "./findings.ts";

const check = "minSessionTimeout";

/**
 * Reports the servers that grant session timeouts below two ticks. A client's margin must cover half of the leader's
 * tick, and a client cannot see it. Any server can become the leader, so the longest tick counts. Rejects only if the
 * signal aborts.
 */
export async function checkMinSessionTimeout(queries: readonly ServerQuery[]): Promise<Finding[]> {
  const servers = await Promise.all(queries.map(readSettings));
  const tickMs = Math.max(0, ...servers.map((settings) => settings.tickMs ?? 0));
  return servers.flatMap(({ server, minMs, failure }) => {
    if (failure !== undefined) return note(check, `not checked at ${server}: ${failure}`);
    if (minMs === undefined || minMs >= 2 * tickMs) return [];
    const found = `${minMs} ms at ${server} is below two ticks of ${tickMs} ms, so a lock can have two holders`;
    return problem(check, found, `raise minSessionTimeout to ${2 * tickMs}, or lower tickTime on all servers`);
  });
}

/** ClickHouse Keeper has neither setting. */
interface Settings {
  readonly server: string;
  readonly tickMs?: number | undefined;
  readonly minMs?: number | undefined;
  readonly failure?: string;
}

async function readSettings(query: ServerQuery): Promise<Settings> {
  const server = formatServer(query.server);
  try {
    const conf = await fourLetterWord("conf", query);
    return { server, tickMs: settingOf(conf, "tickTime"), minMs: settingOf(conf, "minSessionTimeout") };
  } catch (error) {
    query.signal.throwIfAborted();
    return { server, failure: messageOf(error) };
  }
}

function settingOf(conf: string, name: string): number | undefined {
  const text = new RegExp(`^${name}=(\\d+)`, "m").exec(conf)?.[1];
  return text === undefined ? undefined : Number(text);
}
