import { fieldsOf, tryParseJson } from "@quorate/core/internal";

/** The properties of a member that planning uses. */
export interface Member {
  /** The czxid of the member's znode, which changes each time it joins. */
  readonly key: string;
  readonly count: number;
  readonly weight: number;
  /** Whether the member is releasing its shards and must not get new ones. */
  readonly isLeaving: boolean;
}

/**
 * The assignment of shards to members. Each member tries to acquire the shards that are assigned to it.
 *
 * @internal
 */
export interface Plan {
  /** The number of shards. */
  readonly count: number;
  /** The shards of each member, by member key. */
  readonly shards: ReadonlyMap<string, readonly number[]>;
  /** Liveness probes, by member key. A member responds by writing its znode once for each new value. */
  readonly probes?: ReadonlyMap<string, string> | undefined;
  /** The members that have a `rebalanceDelayMs`, by member key. An entry outlives the member's znode. */
  readonly reservations?: ReadonlyMap<string, Reservation> | undefined;
}

/**
 * A member's right to keep its shards while it restarts.
 *
 * @internal
 */
export interface Reservation {
  readonly id: string;
  readonly weight: number;
  readonly delayMs: number;
  /** The part of the delay that earlier absences have used. */
  readonly absentMs?: number | undefined;
  /** Set while the member is absent: the servers' time, in milliseconds since the epoch. */
  readonly leftAt?: number | undefined;
}

/**
 * Rebalances the shards. Each member gets its share by weight, rounded up or down, so members of equal weight differ by
 * at most one shard. Among such assignments, the result moves the fewest shards. That requires the previous plan: a
 * function of the members alone would move more.
 *
 * Only members with the same shard count get shards. That is the previous plan's count while any member still uses it,
 * and otherwise the oldest member's count.
 *
 * @param members oldest first
 * @param reserved shards that none of these members gets
 */
export function nextPlan(
  previous: Plan | undefined,
  members: readonly Member[],
  reserved: ReadonlySet<number> = new Set(),
): Plan {
  const count = countOf(previous?.count, members);
  const isInUse = count === previous?.count;
  const staying = members.filter((member) => member.count === count && !member.isLeaving);
  const previousShards = (member: Member): readonly number[] => (isInUse && previous?.shards.get(member.key)) || [];
  const free = new Set(Array.from({ length: count }, (_, shard) => shard).filter((shard) => !reserved.has(shard)));
  const sizes = sizesOf(free.size, staying, (member) => previousShards(member).length);

  const kept = staying.map((member, index) => {
    const own = previousShards(member).filter((shard) => free.has(shard));
    return own.slice(0, sizes[index]).filter((shard) => free.delete(shard));
  });
  const remaining = [...free];
  const shards = staying.map((member, index): [string, readonly number[]] => {
    const own = kept[index] as readonly number[];
    return [member.key, [...own, ...remaining.splice(0, (sizes[index] as number) - own.length)].sort((a, b) => a - b)];
  });
  return { count, shards: new Map(shards) };
}

/** The previous count while any member still uses it, otherwise the oldest member's count. */
export function countOf(previous: number | undefined, members: readonly Member[]): number {
  return (members.find(({ count }) => count === previous) ?? members[0])?.count ?? 0;
}

/**
 * The number of shards for each member. The remainder from rounding goes first to members that would otherwise lose a
 * shard.
 */
function sizesOf(count: number, members: readonly Member[], sizeBefore: (member: Member) => number): number[] {
  const total = members.reduce((sum, { weight }) => sum + weight, 0);
  const sizes = members.map(({ weight }) => Math.floor((count * weight) / total));
  const remaining = count - sizes.reduce((sum, size) => sum + size, 0);
  const rounded = members
    .map((member, index) => ({
      index,
      remainder: (count * member.weight) % total,
      hasMore: sizeBefore(member) > (sizes[index] as number),
    }))
    .filter(({ remainder }) => remainder > 0)
    .sort((a, b) => Number(b.hasMore) - Number(a.hasMore) || b.remainder - a.remainder);
  for (const { index } of rounded.slice(0, remaining)) sizes[index] = (sizes[index] as number) + 1;
  return sizes;
}

export function encodePlan({ count, shards, probes = new Map(), reservations = new Map() }: Plan): string {
  const pendingProbes = probes.size > 0 && { probes: Object.fromEntries(probes) };
  const delays = reservations.size > 0 && { reservations: Object.fromEntries(reservations) };
  return JSON.stringify({ count, shards: Object.fromEntries(shards), ...pendingProbes, ...delays });
}

/**
 * Decodes the data of the `members` znode, for tools. Returns undefined if the data is not a plan.
 *
 * @internal
 */
export function decodePlan(data: Uint8Array | null): Plan | undefined {
  const { count, shards, probes, reservations } = fieldsOf(tryParseJson(data));
  if (!isCount(count) || typeof shards !== "object" || shards === null) return undefined;
  const entries = Object.entries(shards as Record<string, unknown>);
  const isPlan = entries.every(
    ([, own]) => Array.isArray(own) && own.every((shard) => Number.isInteger(shard) && shard >= 0 && shard < count),
  );
  if (!isPlan) return undefined;
  const pendingProbes = validEntries(probes, (probe) => typeof probe === "string");
  const delays = validEntries(reservations, isReservation);
  return {
    count,
    shards: new Map(entries as [string, number[]][]),
    ...(pendingProbes.size > 0 && { probes: pendingProbes }),
    ...(delays.size > 0 && { reservations: delays }),
  };
}

function validEntries<Value>(record: unknown, isValid: (value: unknown) => value is Value): Map<string, Value> {
  const entries = Object.entries(typeof record === "object" ? (record ?? {}) : {});
  return new Map(entries.filter((entry): entry is [string, Value] => isValid(entry[1])));
}

function isReservation(value: unknown): value is Reservation {
  const { id, weight, delayMs, absentMs = 0, leftAt = 0 } = (value ?? {}) as Record<string, unknown>;
  const hasTimes = [absentMs, leftAt].every((ms) => Number.isFinite(ms) && (ms as number) >= 0);
  return typeof id === "string" && isWeight(weight) && isDelay(delayMs) && hasTimes;
}

/**
 * The data of a member's znode.
 *
 * @internal
 */
export interface MemberInfo extends Omit<Member, "key"> {
  readonly id: string;
  /** The host name, if the id is the default one. Such a member responds to probes. */
  readonly host?: string | undefined;
  /** How long the member's shards wait for its return. Undefined if they move immediately. */
  readonly rebalanceDelayMs?: number | undefined;
  /** Whether the member has run for its `rebalanceDelayMs` since it joined. */
  readonly isStable?: boolean | undefined;
}

export function encodeMember({ id, host, count, weight, rebalanceDelayMs, isStable, isLeaving }: MemberInfo): string {
  return JSON.stringify({
    id,
    host,
    count,
    weight,
    rebalanceDelayMs,
    ...(isStable === true && { stable: true }),
    ...(isLeaving && { leaving: true }),
  });
}

/**
 * Decodes the data of a member's znode. Returns undefined if the data does not describe a member.
 *
 * @internal
 */
export function decodeMember(data: Uint8Array | null): MemberInfo | undefined {
  const { id, host, count, weight, rebalanceDelayMs, stable, leaving } = fieldsOf(tryParseJson(data));
  if (typeof id !== "string" || !isCount(count) || !isWeight(weight)) return undefined;
  return {
    id,
    count,
    weight,
    isLeaving: leaving === true,
    ...(typeof host === "string" && { host }),
    ...(isDelay(rebalanceDelayMs) && { rebalanceDelayMs, isStable: stable === true }),
  };
}

/** A larger count would make the plan too large for a znode. */
export const maxCount = 10_000;
export const maxWeight = 1_000;

function isDelay(delayMs: unknown): delayMs is number {
  return Number.isFinite(delayMs) && (delayMs as number) > 0;
}

function isCount(count: unknown): count is number {
  return Number.isInteger(count) && (count as number) >= 1 && (count as number) <= maxCount;
}

function isWeight(weight: unknown): weight is number {
  return Number.isInteger(weight) && (weight as number) >= 1 && (weight as number) <= maxWeight;
}
