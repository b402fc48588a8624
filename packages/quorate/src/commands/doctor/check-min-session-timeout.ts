import { formatServer } from "@quorate/core";
import { fourLetterWord, type ServerQuery } from "@quorate/inspector/parts";
import { messageOf } from "../../cli/output.ts";
import { type Finding, note, problem } from "./findings.ts";

const check = "minSessionTimeout";

/**
 * Reports a server that grants session timeouts below two ticks. A client's margin must cover half a tick, and a client
 * cannot see the tick. Rejects only if the signal aborts.
 */
export async function checkMinSessionTimeout(query: ServerQuery): Promise<Finding[]> {
  const server = formatServer(query.server);
  let conf: string;
  try {
    conf = await fourLetterWord("conf", query);
  } catch (error) {
    query.signal.throwIfAborted();
    return [note(check, `not checked at ${server}: ${messageOf(error)}`)];
  }
  const tickMs = settingOf(conf, "tickTime");
  const minMs = settingOf(conf, "minSessionTimeout");
  // ClickHouse Keeper has neither setting.
  if (tickMs === undefined || minMs === undefined || minMs >= 2 * tickMs) return [];
  const found = `${minMs} ms at ${server} is below two ticks of ${tickMs} ms, so a lock can have two holders`;
  return [problem(check, found, `raise minSessionTimeout to ${2 * tickMs}, or lower tickTime`)];
}

function settingOf(conf: string, name: string): number | undefined {
  const text = new RegExp(`^${name}=(\\d+)`, "m").exec(conf)?.[1];
  return text === undefined ? undefined : Number(text);
}
