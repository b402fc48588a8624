import { parseJson } from "@quorate/core/internal";

/** A member as the plan needs it. */
export interface Member {
  /** The czxid of its znode, which is new each time it joins. */
  readonly key: string;
  readonly count: number;
  readonly weight: number;
  /** Whether it gives its shards back and must get no new ones. */
  readonly isLeaving: boolean;
}

/** Says which shards each member tries to have. */
export interface Plan {
  /** The number of shards. */
  readonly count: number;
  /** The shards by the members' keys. */
  readonly shards: ReadonlyMap<string, readonly number[]>;
  /** The members that must show that they are alive, by their keys. A member writes its znode once for each new value. */
  readonly probes?: ReadonlyMap<string, string> | undefined;
}

/**
 * Shares the shards out anew. Each member has its share by weight, rounded up or down, so equal members differ by one at most. No other
 * assignment that does this moves fewer shards away from the plan before. A function of the members alone would move more, so this needs the
 * plan before.
 *
 * All shards are for members of one count: that of the plan before, as long as a member has it, else that of the oldest member.
 *
 * @param members the oldest member first
 */
export function nextPlan(before: Plan | undefined, members: readonly Member[]): Plan {
  const count = countOf(before?.count, members);
  const isInUse = count === before?.count;
  const staying = members.filter((member) => member.count === count && !member.isLeaving);
  const had = (member: Member): readonly number[] => (isInUse && before?.shards.get(member.key)) || [];
  const sizes = sizesOf(count, staying, (member) => had(member).length);

  const free = new Set(Array.from({ length: count }, (_, shard) => shard));
  const kept = staying.map((member, index) => {
    const own = had(member).filter((shard) => free.has(shard));
    return own.slice(0, sizes[index]).filter((shard) => free.delete(shard));
  });
  const left = [...free];
  const shards = staying.map((member, index): [string, readonly number[]] => {
    const own = kept[index] as readonly number[];
    return [member.key, [...own, ...left.splice(0, (sizes[index] as number) - own.length)].sort((a, b) => a - b)];
  });
  return { count, shards: new Map(shards) };
}

/** The previous count as long as a member has it, else that of the oldest member. */
export function countOf(previous: number | undefined, members: readonly Member[]): number {
  return (members.find(({ count }) => count === previous) ?? members[0])?.count ?? 0;
}

/** The number of shards for each member. The remainder from rounding goes first to members that would have to give a shard away without it. */
function sizesOf(count: number, members: readonly Member[], sizeBefore: (member: Member) => number): number[] {
  const total = members.reduce((sum, { weight }) => sum + weight, 0);
  const sizes = members.map(({ weight }) => Math.floor((count * weight) / total));
  const left = count - sizes.reduce((sum, size) => sum + size, 0);
  const rounded = members
    .map((member, index) => ({
      index,
      remainder: (count * member.weight) % total,
      hasMore: sizeBefore(member) > (sizes[index] as number),
    }))
    .filter(({ remainder }) => remainder > 0)
    .sort((a, b) => Number(b.hasMore) - Number(a.hasMore) || b.remainder - a.remainder);
  for (const { index } of rounded.slice(0, left)) sizes[index] = (sizes[index] as number) + 1;
  return sizes;
}

export function encodePlan({ count, shards, probes = new Map() }: Plan): string {
  const asked = probes.size > 0 && { probes: Object.fromEntries(probes) };
  return JSON.stringify({ count, shards: Object.fromEntries(shards), ...asked });
}

/** @returns undefined if the data is no plan */
export function decodePlan(data: Uint8Array | null): Plan | undefined {
  const { count, shards, probes } = parsed(data);
  if (!isCount(count) || typeof shards !== "object" || shards === null) return undefined;
  const entries = Object.entries(shards as Record<string, unknown>);
  const isPlan = entries.every(
    ([, own]) => Array.isArray(own) && own.every((shard) => Number.isInteger(shard) && shard >= 0 && shard < count),
  );
  if (!isPlan) return undefined;
  const asked = Object.entries(typeof probes === "object" ? (probes ?? {}) : {}).filter(
    (probe): probe is [string, string] => typeof probe[1] === "string",
  );
  return {
    count,
    shards: new Map(entries as [string, number[]][]),
    ...(asked.length > 0 && { probes: new Map(asked) }),
  };
}

/** The data of a member's znode, which introduces it to the others. */
export interface Introduction extends Omit<Member, "key"> {
  readonly id: string;
  /** The host name, if the id is the default one. Such a member responds to probes. */
  readonly host?: string | undefined;
}

export function encodeMember({ id, host, count, weight, isLeaving }: Introduction): string {
  return JSON.stringify({ id, host, count, weight, ...(isLeaving && { leaving: true }) });
}

/** @returns undefined if the data is no member */
export function decodeMember(data: Uint8Array | null): Introduction | undefined {
  const { id, host, count, weight, leaving } = parsed(data);
  if (typeof id !== "string" || !isCount(count) || !isWeight(weight)) return undefined;
  return { id, count, weight, isLeaving: leaving === true, ...(typeof host === "string" && { host }) };
}

/** A larger count would make the plan too large for a znode. */
export const maxCount = 10_000;
export const maxWeight = 1_000;

export function isCount(count: unknown): count is number {
  return Number.isInteger(count) && (count as number) >= 1 && (count as number) <= maxCount;
}

export function isWeight(weight: unknown): weight is number {
  return Number.isInteger(weight) && (weight as number) >= 1 && (weight as number) <= maxWeight;
}

function parsed(data: Uint8Array | null): Readonly<Record<string, unknown>> {
  try {
    return (parseJson(Buffer.from(data ?? []).toString("utf8")) as Record<string, unknown> | null) ?? {};
  } catch {
    return {};
  }
}
