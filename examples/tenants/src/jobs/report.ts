import { Schedule } from "@quorate/schedule";
import type { JobContext } from "./job.ts";

/** A scheduled job: sends the tenant's report. The next owner repeats a run that was interrupted. */
export async function report({ client, backend, tenant, path, signal }: JobContext): Promise<void> {
  const schedule = new Schedule(client, path, { every: `${tenant.reportEverySeconds}s`, maxReruns: 3 });
  // The job's signal does not abort run.signal, so the callback needs both.
  await schedule.run((run) => backend.sendReport(tenant, run.at, AbortSignal.any([run.signal, signal])), { signal });
}
