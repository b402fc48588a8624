/**
 * Sequence counters and versions start at 0 in a new znode. ZooKeeper cannot set them, it only counts creates and
 * writes, so an import restores them with that many requests.
 *
 * @module
 */

import { type Client, NoAuthError, TooLargeError } from "@quorate/core";
import { chrootOf, groupBy, joinPath, nextSequence, parentPath } from "@quorate/core/internal";
import { kafkaNamesDirectory } from "@quorate/inspector/parts";
import { UsageError } from "./exit-status.ts";
import { queueItemAt, sequenceNumberOf } from "./export-format.ts";
import { configOf, type ImportStep, isHistory, listPaths } from "./import-plan.ts";
import { safeLine } from "./safe-text.ts";
import { inBatches } from "./subtree.ts";

const maxSteps = 100_000;
/** For all emptied directories together. Most of them belong to locks, which need no counter. */
const maxOptionalSteps = 1_000_000;
const stepsPerTransaction = 250;
/** The Unix time in September 2001, the first with ten digits. */
const firstTimestamp = 1_000_000_000;

export interface NumberOptions {
  /** Accept numbers that cannot be restored. */
  readonly restartNumbers?: true | undefined;
  readonly signal: AbortSignal;
  readonly warn: (message: string) => void;
}

/** A number that is lower at the destination than in the original. */
export interface Advance {
  readonly kind: "sequence counter" | "version" | "configuration version";
  readonly path: string;
  /** The value after the import's own writes. */
  readonly from: number;
  readonly to: number;
  /** The import only warns if it cannot restore this number. */
  readonly isOptional?: true;
}

const isReachable = ({ from, to }: Advance): boolean => to - from <= maxSteps;
const nameOf = ({ kind, path }: Advance): string => `the ${kind} of ${safeLine(path)}`;

/**
 * Finds the numbers to restore, also of znodes that an earlier, failed import has created.
 *
 * A queue needs no counter. Other versions, zxids and times are new after an import.
 *
 * @throws UsageError if one is too far ahead
 */
export function planNumbers(client: Client, steps: readonly ImportStep[], options: NumberOptions): Advance[] {
  const byPath = new Map(steps.map((step) => [step.path, step]));
  const belowRoot = steps.filter(({ path }) => path !== "/");
  const children = groupBy(belowRoot, ({ path }) => parentPath(path));
  // The numbers of an unreadable znode are unknown. They matter only if it gets new children.
  const isPlanned = ({ path }: { readonly path: string }): boolean =>
    byPath.get(path)?.isUnreadable !== true || (children.get(path) ?? []).some(({ action }) => action === "created");
  const advances = [
    ...[...children].flatMap(([path, below]) => countersOf(client, path, byPath.get(path), below, options.warn)),
    ...steps.flatMap((step) => versionOf(step, byPath)),
  ].filter((one) => one.from < one.to && isPlanned(one));
  for (const advance of advances.filter((one) => !isReachable(one))) {
    const problem = `${nameOf(advance)} cannot be restored to ${advance.to}, because that takes more than ${maxSteps} writes`;
    if (options.restartNumbers !== true)
      throw new UsageError(`${problem}; pass --restart-numbers to accept lower numbers; nothing was written`);
    options.warn(problem);
  }
  const emptied = steps
    .filter(isPlanned)
    .filter(({ path, node }) => !hasSequential(children.get(path) ?? [], node.counter ?? 0));
  return [...advances.filter(isReachable), ...countersOfEmptied(emptied, children, options.warn)];
}

/** The server cannot have assigned a number above the counter, such as a timestamp. */
function hasSequential(children: readonly ImportStep[], counter: number): boolean {
  return children.some(({ path }) => (sequenceNumberOf(path) ?? Number.POSITIVE_INFINITY) <= counter);
}

/**
 * An emptied directory has no sequential children left. Nothing shows whether its numbers were ids or a lock's, so they
 * never stop an import.
 */
function countersOfEmptied(
  steps: readonly ImportStep[],
  children: ReadonlyMap<string, readonly ImportStep[]>,
  warn: NumberOptions["warn"],
): Advance[] {
  const advances = steps
    .filter(({ path, stat }) => !isHistory(path) && !stat?.ephemeralOwner)
    .map(({ path, node, stat }): Advance => {
      const created = (children.get(path) ?? []).filter(({ action }) => action === "created");
      const from = (stat === undefined ? 0 : nextSequence(stat)) + created.length;
      return { kind: "sequence counter", path, from, to: node.counter ?? 0, isOptional: true };
    })
    .filter(({ from, to }) => from < to)
    .sort((a, b) => a.to - a.from - (b.to - b.from));
  let total = 0;
  const restored = advances.filter((one) => isReachable(one) && (total += one.to - one.from) <= maxOptionalSteps);
  if (restored.length < advances.length) {
    const paths = listPaths(advances.slice(restored.length));
    warn(`the sequence counter of ${paths} is too high to be restored; if its numbers are ids, they will repeat`);
  }
  return restored;
}

/** @param directory undefined if it is not part of the export, like the parent of the root */
function countersOf(
  client: Client,
  path: string,
  directory: ImportStep | undefined,
  children: readonly ImportStep[],
  warn: NumberOptions["warn"],
): Advance[] {
  // A configuration's history assigns its own numbers, and a queue sorts by the age of an item's directory first.
  if (isHistory(path) || children.some((child) => queueItemAt(child.path) !== undefined)) return [];
  const created = children.filter(({ action }) => action === "created");
  const from = (directory?.stat === undefined ? 0 : nextSequence(directory.stat)) + created.length;
  const upTo = (to: number): Advance => ({ kind: "sequence counter", path, from, to });
  const numbersOf = (steps: readonly ImportStep[]): number[] =>
    steps.flatMap((step) => sequenceNumberOf(step.path) ?? []);
  const after = (numbers: readonly number[]): Advance => upTo(numbers.reduce((next, n) => Math.max(next, n + 1), 0));
  const afterLow = (steps: readonly ImportStep[]): Advance =>
    after(numbersOf(steps).filter((number) => isReachable(upTo(number + 1))));

  const recorded = directory?.node.counter;
  if (recorded !== undefined) {
    // New names also sort after low ones that a program chose itself, or if the counter is out of reach.
    return [afterLow(created), ...(hasSequential(children, recorded) ? [upTo(recorded)] : [])];
  }

  // Earlier releases record no counter, so the names must tell. A high number counts only in a new znode.
  const low = afterLow(directory === undefined ? created : children);
  if (directory === undefined || kafkaNamesDirectory.test(chrootOf(client) + path)) return [low];
  // A longer number, such as a time in milliseconds, is unlikely to be a prefix and a sequence number.
  const tenDigits = created.filter((step) => !/\d{11}$/.test(step.path));
  const high = numbersOf(tenDigits).filter((number) => number < 2 ** 31 && !isReachable(upTo(number + 1)));
  if (high.some((number) => number >= firstTimestamp))
    warn(`${nameOf(low)} is not restored, because its children's names look like timestamps; a new export records it`);
  return [low, after(high.filter((number) => number < firstTimestamp))];
}

function versionOf(step: ImportStep, byPath: ReadonlyMap<string, ImportStep>): Advance[] {
  // Unsigned, because a version becomes negative after 2^31 writes.
  const advance = (kind: Advance["kind"], { path, stat }: ImportStep, to: number): Advance[] => [
    { kind, path, from: (stat?.version ?? 0) >>> 0, to: to >>> 0 },
  ];
  if (step.node.version !== undefined) return advance("version", step, step.node.version);
  const config = isHistory(step.path) ? byPath.get(configOf(step.path)) : undefined;
  const isCopy = ({ action }: ImportStep): boolean => action === "created" || action === "unchanged";
  const newest = config && isCopy(config) && isCopy(step) ? newestVersionIn(step.node.data) : undefined;
  if (config === undefined || newest === undefined) return [];
  // A value that was written after the history's newest version needs the next number.
  const isNewest = byPath.get(joinPath(step.path, newest.entry))?.node.data === config.node.data;
  return advance("configuration version", config, isNewest ? newest.version : newest.version + 1);
}

function newestVersionIn(index: string | null): { readonly entry: string; readonly version: number } | undefined {
  try {
    const { versions } = JSON.parse(index ?? "") as { readonly versions: { entry: string; version: number }[] };
    const newest = versions.at(-1);
    return newest && /^\d{10}$/.test(newest.entry) && Number.isInteger(newest.version) ? newest : undefined;
  } catch {
    return undefined;
  }
}

/** Each advance continues from the stored number, so it is safe to repeat. */
export async function restoreNumbers(
  client: Client,
  advances: readonly Advance[],
  options: NumberOptions,
): Promise<void> {
  const restorers = {
    "sequence counter": advanceCounter,
    version: advanceVersion,
    "configuration version": advanceConfig,
  };
  const failures: unknown[] = [];
  // Never rejects, so that all writes in flight have ended before a failure is reported.
  const attempt = async (advance: Advance): Promise<void> => {
    if (failures.length > 0) return;
    try {
      await restorers[advance.kind](client, advance.path, advance.to, options.signal);
    } catch (error) {
      if (failures.length > 0) return;
      const isPermanent = error instanceof NoAuthError || error instanceof TooLargeError;
      const isAccepted = isPermanent && (options.restartNumbers === true || advance.isOptional === true);
      const remedy = isPermanent ? "pass --restart-numbers to accept that" : "repeat the import";
      options.warn(`${nameOf(advance)} is not restored${isAccepted ? "" : `; ${remedy}`}`);
      if (!isAccepted) failures.push(error);
    }
  };
  // Concurrent advances of one znode would add up.
  await inBatches([...groupBy(advances, ({ path }) => path).values()], async (ofZnode) => {
    for (const advance of ofZnode) await attempt(advance);
  });
  if (failures.length > 0) throw failures[0];
}

async function advanceCounter(client: Client, path: string, to: number, signal: AbortSignal): Promise<void> {
  const stat = await client.exists(path, { signal });
  const filler = joinPath(path, ".quorate-import");
  for (let left = stat === undefined ? 0 : to - nextSequence(stat); left > 0; left -= stepsPerTransaction) {
    const transaction = client.transaction();
    for (let step = 0; step < Math.min(left, stepsPerTransaction); step++)
      transaction.create(filler, null).delete(filler);
    await transaction.commit({ signal });
  }
}

async function advanceVersion(client: Client, path: string, to: number, signal: AbortSignal): Promise<void> {
  const { data, stat } = await client.get(path, { signal });
  for (let version = stat.version >>> 0; version < to; ) {
    const last = Math.min(to, version + stepsPerTransaction) - 1;
    const transaction = client.transaction();
    // Readers see only the last write of a transaction.
    for (; version <= last; version++) transaction.set(path, version === last ? data : null, { version });
    await transaction.commit({ signal });
  }
}

async function advanceConfig(client: Client, path: string, to: number, signal: AbortSignal): Promise<void> {
  const { restoreConfigVersion } = await import("@quorate/config");
  if (await restoreConfigVersion(client, path, { signal })) return;
  // The gap is too wide for one transaction. The last write also marks the value as recorded in the history.
  await advanceVersion(client, path, to - 1, signal);
  await restoreConfigVersion(client, path, { signal });
}
