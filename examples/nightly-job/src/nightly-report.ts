import type { ScheduledRun } from "@quorate/schedule";
import type { Database } from "./database.ts";

/** The result of one run. */
export type Outcome = "done" | "rejected";

/**
 * Builds the report for the day of a scheduled run. The schedule assigns each run to one process. The fencing token
 * prevents a process that lost its lease without noticing from overwriting its successor's report.
 */
export async function makeReport(
  run: ScheduledRun,
  database: Database,
  computeTotal: (signal: AbortSignal) => Promise<number>,
): Promise<Outcome> {
  const total = await computeTotal(run.signal);
  // The database rejects a token that is not greater than the last one it stored, even if this process believes it
  // holds the lease.
  const written = await database.query(
    "update reports set token = $1, day = $2, total = $3 where name = 'sales' and token < $1 returning name",
    [run.fencingToken.toString(), run.at.toISOString().slice(0, 10), total],
  );
  return written.length === 1 ? "done" : "rejected";
}
