import { joinPath } from "@quorate/core/internal";
import { decodePlan, type Plan } from "@quorate/shards";
import type { ShardsItem } from "../../view.ts";
import { type Condition, counted, type DiagnosisContext, lastDeletion } from "./condition.ts";
import type { TimeRange } from "./timeline.ts";

const maxListed = 10;

export function unownedShards({ path, count, owners, members }: ShardsItem, context: DiagnosisContext): Condition[] {
  const { tree, thresholds, nowMs } = context;
  const unowned = Array.from({ length: count }, (_, shard) => shard).filter((shard) => owners[shard] === undefined);
  if (unowned.length === 0) return [];
  const directory = joinPath(path, "members");
  const znode = tree.get(directory);
  const plan = decodePlan(znode?.data ?? null);
  // Without members, no handover is in progress.
  const graceMs = members.length === 0 ? 0 : thresholds.unownedAfterMs;
  // The servers remove a shard's empty directory, which is then a deletion in the group's.
  const directoriesOf = (shard: number): string[] => {
    const own = joinPath(path, String(shard));
    return tree.get(own) === undefined ? [own, path] : [own];
  };
  const startsBy = (bound: keyof TimeRange): number[] => {
    // The plan is written whenever a member joins or leaves, except after the last one.
    const changedMs = Math.max(Number(znode?.stat.mtime ?? 0), lastDeletion(path, [directory], context)[bound]);
    const reserved = reservedUntil(plan, members.length === 0 ? changedMs : undefined);
    return unowned.map((shard) => {
      const releasedMs = members.length === 0 ? 0 : lastDeletion(path, directoriesOf(shard), context)[bound];
      return Math.max(changedMs, releasedMs, reserved.get(shard) ?? 0) + graceMs;
    });
  };
  const starts = startsBy("latestMs");
  const fromMs = Math.min(...starts);
  const late = unowned.filter((_, index) => (starts[index] ?? 0) <= Math.max(nowMs, fromMs));
  const list = `${late.slice(0, maxListed).join(", ")}${late.length > maxListed ? ", ..." : ""}`;
  return [
    {
      code: "shards-unowned",
      count: late.length,
      summary: counted(late.length, "unassigned shard"),
      message: `${late.length} of ${counted(count, "shard")} without an owner: ${members.length === 0 ? "no members" : list}`,
      advice:
        members.length === 0
          ? ["Start a member."]
          : ["Check the members' logs, and that all members use the same count. Restart a member that is stuck."],
      fromMs,
      suspectFromMs: Math.min(...startsBy("earliestMs")),
      // Changes with the plan, and whenever that shard gains or loses an owner.
      fingerprint: `${znode?.stat.mzxid} ${late[0]} ${tree.get(joinPath(path, String(late[0])))?.stat.pzxid}`,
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
