import type { Eviction, History, Hold } from "../history/history.ts";
import type { RecipeName } from "../history/records.ts";

/** The two orderings of a history: by zxid, and by the clock that all processes on the machine share. */
export const axes = ["zxid", "clock"] as const;
export type Axis = (typeof axes)[number];

/** The interval during which a hold is known to have been active. */
export interface Span {
  readonly hold: Hold;
  readonly from: bigint;
  readonly to: bigint;
}

/** The capacity of a read-write lock: more readers than any run has. */
const maxReaders = 1_000_000;

/** The total weight of holds that a recipe allows concurrently. */
export function capacityOf(recipe: RecipeName, { limit }: History): number {
  if (recipe === "semaphore") return limit;
  return recipe === "read-write" ? maxReaders : 1;
}

/** The share of the capacity that a hold uses. A writer uses all of it. */
export function weightOf({ recipe, isShared, permits }: Hold): number {
  if (recipe === "semaphore") return permits;
  return recipe === "read-write" && !isShared ? maxReaders : 1;
}

export function holdsOf({ contenders }: History, recipe: RecipeName): Hold[] {
  return contenders.flatMap(({ holds }) => holds.filter((hold) => hold.recipe === recipe));
}

/**
 * The intervals during which the leases of a recipe reported themselves valid, ordered by start. An evicted hold counts
 * only up to its eviction, because the holder cannot notice that before its watch fires.
 */
export function aliveSpans(history: History, recipe: RecipeName, axis: Axis): Span[] {
  const spans = holdsOf(history, recipe).flatMap((hold) => {
    const end = evictionOf(history, hold);
    const points = hold.alive.flatMap((alive) => {
      const point = axis === "clock" ? BigInt(alive.at) : alive.zxid;
      return point === undefined || (end !== undefined && point >= momentOf(end, axis)) ? [] : [point];
    });
    return spanOf(hold, points);
  });
  return spans.sort(byStart);
}

export function spanOf(hold: Hold, points: readonly bigint[]): Span[] {
  const [first, ...others] = points;
  if (first === undefined) return [];
  const from = others.reduce((least, point) => (point < least ? point : least), first);
  const to = others.reduce((most, point) => (point > most ? point : most), first);
  return [{ hold, from, to }];
}

export function evictionOf({ evictions }: History, { recipe, token }: Hold): Eviction | undefined {
  return evictions.find((eviction) => eviction.recipe === recipe && eviction.token === token);
}

export function byStart(a: Span, b: Span): number {
  return a.from < b.from ? -1 : 1;
}

function momentOf({ zxid, at }: Eviction, axis: Axis): bigint {
  return axis === "zxid" ? zxid : BigInt(at);
}

/** Describes a hold for a message. */
export function nameOf({ id, isShared, permits, token, recipe }: Hold): string {
  const as = recipe === "read-write" ? (isShared ? ", reading" : ", writing") : "";
  return `${id} (token ${token}${as}${recipe === "semaphore" ? `, ${permits} permits` : ""})`;
}
