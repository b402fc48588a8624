import { joinPath } from "@quorate/core/internal";
import { decodePlan, type Plan } from "@quorate/shards";
import type { ShardsItem } from "../../view.ts";
import { type Condition, counted, type DiagnosisContext } from "./condition.ts";

const maxListed = 10;

export function unownedShards({ path, count, owners, members }: ShardsItem, context: DiagnosisContext): Condition[] {
  const { tree, timeline, thresholds, nowMs } = context;
  const unowned = Array.from({ length: count }, (_, shard) => shard).filter((shard) => owners[shard] === undefined);
  if (unowned.length === 0) return [];
  const directory = joinPath(path, "members");
  const znode = tree.get(directory);
  const plan = decodePlan(znode?.data ?? null);
  // The plan is written whenever a member joins or leaves, except after the last one.
  const changedMs = Math.max(
    Number(znode?.stat.mtime ?? 0),
    timeline.lastDeletionMs(directory, tree),
    members.length === 0 ? (context.observed?.lastDeletionMs(path) ?? 0) : 0,
  );
  const reserved = reservedUntil(plan, members.length === 0 ? changedMs : undefined);
  // Without members, no handover is in progress.
  const graceMs = members.length === 0 ? 0 : thresholds.unownedAfterMs;
  const fromMsOf = (shard: number): number => Math.max(changedMs, reserved.get(shard) ?? 0) + graceMs;
  const fromMs = Math.min(...unowned.map(fromMsOf));
  const late = unowned.filter((shard) => fromMsOf(shard) <= Math.max(nowMs, fromMs));
  const list = `${late.slice(0, maxListed).join(", ")}${late.length > maxListed ? ", ..." : ""}`;
  return [
    {
      code: "shards-unowned",
      summary: counted(late.length, "unassigned shard"),
      message: `${late.length} of ${counted(count, "shard")} without an owner: ${members.length === 0 ? "no members" : list}`,
      advice:
        members.length === 0
          ? "Start a member."
          : "Check the members' logs, and that all members use the same count. Restart a member that is stuck.",
      fromMs,
      fingerprint: String(late[0]),
    },
  ];
}

/**
 * The end of the `rebalanceDelayMs` of each shard that waits for an absent member.
 *
 * @param allLeftMs when the last member left, if none is there to record that
 */
function reservedUntil(plan: Plan | undefined, allLeftMs: number | undefined): ReadonlyMap<number, number> {
  const until = new Map<number, number>();
  for (const [key, { leftAt = allLeftMs, delayMs, absentMs = 0 }] of plan?.reservations ?? []) {
    if (leftAt === undefined) continue;
    for (const shard of plan?.shards.get(key) ?? []) until.set(shard, leftAt + delayMs - absentMs);
  }
  return until;
}
