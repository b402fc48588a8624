import { ingest } from "./ingest.ts";
import type { Job } from "./job.ts";
import { report } from "./report.ts";

/** The jobs that run for each tenant. Add yours here. A key names the job's znode, so do not rename it later. */
export const jobs: Readonly<Record<string, Job>> = { ingest, report };
