import { type Client, ServerError, systemRandom } from "@quorate/core";
import {
  elapsedSince,
  isWithin,
  joinPath,
  parentPath,
  pause,
  ServerClock,
  statAt,
  timers,
} from "@quorate/core/internal";
import { ignoreNoNode, retryInSession } from "@quorate/core/recipe";
import type { Item, Problem } from "../../view.ts";
import { type Scan, type ScanOptions, scanItems } from "../scan.ts";
import type { Condition } from "./condition.ts";
import { conditionAfterRemoval, conditionsOf, problemOf } from "./diagnose.ts";
import { ObservedClock } from "./observed-clock.ts";
import { type ThresholdOptions, thresholdsOf } from "./thresholds.ts";
import { Timeline } from "./timeline.ts";

export interface CheckOptions extends ScanOptions, ThresholdOptions {
  /** The pause before an item with a problem is read again, to rule out a handover. Default 2,000. */
  readonly confirmMs?: number | undefined;
  /** The codes that are neither polled nor reported. */
  readonly ignore?: readonly string[] | undefined;
  /** How long after its start the check may poll items whose last progress the znodes cannot date. Default 0. */
  readonly pollForMs?: number | undefined;
}

export interface Checked extends Scan {
  /** Sorted by path. */
  readonly problems: readonly Problem[];
  /** Possible problems that are neither proven nor ruled out, with the time of polling that would decide them. */
  readonly undecided: readonly (Pick<Problem, "code" | "kind" | "path"> & { readonly needsMs: number })[];
  /** The time at the end of the check. */
  readonly nowMs: number;
  /** `local` if the client may not make the write that reads the servers' clock. */
  readonly clock: "server" | "local";
}

interface Suspect {
  readonly item: Item;
  /** As of the first scan, so that they keep their times. */
  readonly conditions: readonly Condition[];
}

const concurrentItems = 8;

/**
 * Scans a subtree and diagnoses the items that it has read completely. It polls each suspect item until the item
 * makes progress, its problem is certain, or `pollForMs` is over.
 *
 * @throws InvalidArgumentError; the errors of `scanItems()`
 */
export async function checkTree(client: Client, path: string, options: CheckOptions = {}): Promise<Checked> {
  const { confirmMs = 2_000, pollForMs = 0, exclude = [], ignore = [], signal } = options;
  const thresholds = thresholdsOf(options, { op: "check", path });
  const startedAt = timers.performance.now();
  const scan = await scanItems(client, path, { ...options, withReports: true });
  const serverMs = await readServerClock(client, path, scan, signal);
  const [readMs, readAt] = [serverMs ?? localMs(scan), timers.performance.now()];
  const now = (): number => Math.floor(readMs + elapsedSince(readAt));
  const timeline = new Timeline(scan.tree.znodes());
  const diagnose = (item: Item, { tree }: Scan): readonly Condition[] =>
    conditionsOf(item, { tree, timeline, thresholds, readMs, nowMs: readMs }).filter(
      ({ code }) => !ignore.includes(code),
    );

  const problems: Problem[] = [];
  const unread = [...scan.unfinished, ...exclude];
  let suspects = scan.items.flatMap((item): Suspect[] => {
    if (unread.some((part) => isWithin(part, item.path))) return [];
    const found = diagnose(item, scan).filter(({ fromMs = 0, suspectFromMs = fromMs }) => suspectFromMs <= readMs);
    problems.push(...found.filter((one) => !needsConfirmation(one)).map((one) => problemOf(item, one)));
    return found.some(needsConfirmation) ? [{ item, conditions: found.filter(needsConfirmation) }] : [];
  });

  /** Reads an item again and reports what is certain. Resolves with what is still open. */
  const poll = async ({ item, conditions }: Suspect): Promise<Suspect> => {
    const polledMs = now();
    const second = await ignoreNoNode(scanItems(client, item.path, options));
    if (second?.truncated === true) return { item, conditions };
    const same = second?.items.find((other) => other.kind === item.kind && other.path === item.path);
    const again =
      second !== undefined && same !== undefined
        ? diagnose(same, second)
        : conditions.filter(({ code }) => code === conditionAfterRemoval(item)?.code);
    const lasting = conditions.filter(({ code, fingerprint }) =>
      again.some((other) => other.code === code && other.fingerprint === fingerprint),
    );
    const isCertain = ({ fromMs = 0 }: Condition): boolean => fromMs <= polledMs;
    problems.push(...lasting.filter(isCertain).map((one) => problemOf(item, one)));
    return { item, conditions: lasting.filter((one) => !isCertain(one)) };
  };

  for (let pauseMs = confirmMs; suspects.length > 0; ) {
    await pause(pauseMs, signal);
    const roundAt = timers.performance.now();
    const open: Suspect[] = [];
    for (let start = 0; start < suspects.length; start += concurrentItems) {
      open.push(...(await Promise.all(suspects.slice(start, start + concurrentItems).map(poll))));
    }
    suspects = open.filter(({ conditions }) => conditions.length > 0);
    // Large items keep the servers busy for at most a fifth of the time.
    const roundMs = elapsedSince(roundAt);
    pauseMs = Math.max(confirmMs, 4 * roundMs);
    if (elapsedSince(startedAt) + pauseMs + 2 * roundMs >= pollForMs) break;
  }
  const undecided = suspects.flatMap(({ item: { kind, path: at }, conditions }) =>
    conditions.map(({ code, fromMs = 0 }) => ({ code, kind, path: at, needsMs: Math.max(0, fromMs - readMs) })),
  );
  problems.sort((a, b) => (a.path < b.path ? -1 : Number(a.path > b.path)));
  return { ...scan, problems, undecided, nowMs: now(), clock: serverMs === undefined ? "local" : "server" };
}

function needsConfirmation({ fingerprint }: Condition): boolean {
  return fingerprint !== undefined;
}

/**
 * The servers report their time only for a write. One transaction creates, sets and deletes a znode, so nothing is left
 * behind. Resolves with undefined if the servers reject it.
 */
async function readServerClock(
  client: Client,
  path: string,
  { items }: Scan,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  // A write in a recipe's own directory would look like progress to the next check.
  const nearest = items.some((item) => item.path === path) && path !== "/" ? parentPath(path) : path;
  for (const directory of new Set(["/", nearest])) {
    const at = joinPath(directory, `quorate-check-${systemRandom.uuid()}`);
    const clock = new ServerClock();
    const stamp = async (): ReturnType<Client["set"]> => {
      const transaction = client.transaction().create(at, null, { mode: "ephemeral" }).set(at, null).delete(at);
      return statAt(await transaction.commit({ signal }), 1);
    };
    try {
      await retryInSession(client.session, () => clock.sample(stamp), signal);
      return clock.earliestMs;
    } catch (error) {
      if (!(error instanceof ServerError)) throw error;
    }
  }
  return undefined;
}

function localMs({ tree }: Scan): number {
  const clock = new ObservedClock();
  for (const { stat } of tree.znodes()) clock.found(stat);
  return clock.nowMs;
}
