import type { ScheduledRun } from "@quorate/schedule";
import type { Database } from "./database.ts";

/** What one night's run came to. */
export type Outcome = "done" | "refused";

/**
 * Makes the report of the day that the fire belongs to. The schedule gives each night to one process; the token keeps one that lost its hold without
 * noticing from overwriting what its successor wrote.
 */
export async function makeReport(
  fire: ScheduledRun,
  database: Database,
  computeTotal: (signal: AbortSignal) => Promise<number>,
): Promise<Outcome> {
  const total = await computeTotal(fire.signal);
  // The database refuses a token that is not greater than the last one it has seen, whatever this process believes.
  const written = await database.query(
    "update reports set token = $1, day = $2, total = $3 where name = 'sales' and token < $1 returning name",
    [fire.fencingToken.toString(), fire.at.toISOString().slice(0, 10), total],
  );
  return written.length === 1 ? "done" : "refused";
}
