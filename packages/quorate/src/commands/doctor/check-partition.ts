import { marginOf } from "@quorate/core/internal";
import { fourLetterWord, type ServerQuery } from "@quorate/inspector/parts";
import { formatDurationOption } from "../../cli/option-values.ts";
import { messageOf } from "../../cli/output.ts";
import { formatDuration } from "../../cli/time.ts";
import { type Finding, note, ok } from "./findings.ts";

const check = "partition";

interface SessionSettings {
  /** The timeout that the server has granted. */
  readonly timeoutMs: number;
  readonly requestedMarginMs: number | undefined;
}

/** Reports for how long holders can overlap if a server is cut off. The defaults allow that, so it never warns. */
export async function checkPartition(queries: readonly ServerQuery[], session: SessionSettings): Promise<Finding> {
  return partitionFinding(await Promise.allSettled(queries.map((query) => fourLetterWord("conf", query))), session);
}

/** @param responses each server's response to `conf` */
export function partitionFinding(
  responses: readonly PromiseSettledResult<string>[],
  { timeoutMs, requestedMarginMs }: SessionSettings,
): Finding {
  const known = responses
    .map((response) => (response.status === "fulfilled" ? response.value : ""))
    .map((conf) => ({ tickMs: settingIn(conf, "tickTime"), syncLimit: settingIn(conf, "syncLimit") }))
    .filter(({ tickMs }) => tickMs > 0);
  if (known.length === 0) {
    const cause = responses[0]?.status === "rejected" ? messageOf(responses[0].reason) : "conf does not list them";
    return note(check, `cannot read tickTime and syncLimit, so the possible overlap of holders is unknown: ${cause}`);
  }
  if (known.every(({ syncLimit }) => syncLimit === 0)) {
    return ok(check, "a standalone server has no partitions between servers, in which holders could overlap");
  }
  // A server that is cut off keeps responding for this long, and the leader may have missed one ping before that.
  const cutOffMs = Math.max(...known.map(({ tickMs, syncLimit }) => (syncLimit + 1) * tickMs));
  const marginMs = marginOf(timeoutMs, requestedMarginMs);
  const overlapMs = Math.round(cutOffMs + timeoutMs / 6 - marginMs);
  const settings = `timeout ${formatDuration(timeoutMs)}, margin ${formatDuration(marginMs)}, settings of ${known.length} of ${responses.length} servers`;
  if (overlapMs <= 0) return ok(check, `holders do not overlap if a server is cut off (${settings})`);
  const safeTimeoutMs = Math.max(timeoutMs, 2.5 * cutOffMs);
  const [timeout, margin] = [safeTimeoutMs, cutOffMs + safeTimeoutMs / 6].map(Math.ceil).map(formatDurationOption);
  const found = `holders can overlap for up to ${formatDuration(overlapMs)} if a server is cut off (${settings})`;
  return note(check, found, `fence their writes, or use a session timeout of ${timeout} and a margin of ${margin}`);
}

/** 0 if the setting is missing. */
function settingIn(conf: string, name: string): number {
  return Number(new RegExp(`^${name}=(\\d{1,9})$`, "m").exec(conf)?.[1] ?? 0);
}
