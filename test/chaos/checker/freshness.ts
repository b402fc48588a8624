import type { History, Hold } from "../history/history.ts";
import { type RecipeName, recipes } from "../history/records.ts";
import { capacityOf, holdsOf, nameOf, weightOf } from "./spans.ts";

/**
 * Checks that each holder has read the last acknowledged writes of its predecessors, the holds with lower tokens. A read
 * may miss the writes of only as many predecessors as can share the recipe with the holder, because those may still hold
 * it. Newer data is always correct: a write with an unknown outcome may have been applied.
 */
export function freshness(history: History): string[] {
  return recipes.flatMap((recipe) => {
    const holds = holdsOf(history, recipe);
    return holds.flatMap((hold) => {
      if (hold.readZxid === undefined) return [];
      const missed = blockersAt(hold.readZxid, hold, holds, history);
      if (missed.length === 0) return [];
      const names = missed.map((other) => nameOf(other)).join(" and ");
      return [`${recipe}: ${nameOf(hold)} read the data of zxid ${hold.readZxid}, and missed a write of ${names}`];
    });
  });
}

/**
 * Counts the reads that followed a handover: a predecessor wrote after the holder had created its znode, whose zxid is the
 * token. The response to that create already covers all earlier writes.
 */
export function countReadsAfterHandover(history: History, recipe: RecipeName): number {
  const holds = holdsOf(history, recipe);
  return holds.filter((hold) => hold.readZxid !== undefined && blockersAt(hold.token, hold, holds, history).length > 0)
    .length;
}

/** The predecessors with an acknowledged write after this zxid, or none if the hold can share the recipe with them all. */
function blockersAt(zxid: bigint, hold: Hold, holds: readonly Hold[], history: History): Hold[] {
  const active = holds.filter(
    ({ token, writes }) =>
      token < hold.token && writes.some((write) => write.outcome === "applied" && write.zxid > zxid),
  );
  const weight = active.reduce((sum, other) => sum + weightOf(other), weightOf(hold));
  return weight > capacityOf(hold.recipe, history) ? active : [];
}
