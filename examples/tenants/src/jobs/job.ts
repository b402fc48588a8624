import type { Client } from "@quorate/core";
import type { Shard } from "@quorate/shards";
import type { Backend } from "../backend.ts";
import type { Tenant } from "../tenant.ts";

export interface JobContext {
  readonly client: Client;
  readonly backend: Backend;
  /** The last valid configuration. A change restarts the job. */
  readonly tenant: Tenant;
  /** Keep all znodes of the job at or below this path, so that they are deleted with the tenant. It may not exist yet. */
  readonly path: string;
  /** The lease of the tenant's shard. */
  readonly lease: Pick<Shard, "assertHeld" | "fencingToken" | "transaction">;
  /** Aborts if the tenant is changed or removed, if its shard moves or is lost, and after this call has ended. */
  readonly signal: AbortSignal;
}

/** Works for one tenant until `signal` aborts. A job that throws is restarted after a backoff. A job that returns is not. */
export type Job = (context: JobContext) => Promise<void>;
