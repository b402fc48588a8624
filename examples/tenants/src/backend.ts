import { setTimeout as sleep } from "node:timers/promises";
import type { Tenant } from "./tenant.ts";

/** The systems outside ZooKeeper that the jobs call. Give each request a timeout, and pass it the signal. */
export interface Backend {
  /** Waits for the first event after `position`, and returns that event's position. */
  nextEvent(tenant: Tenant, position: number, signal: AbortSignal): Promise<number>;
  /** Must be idempotent for a source and a position, and must reject a token that is lower than an earlier token of this tenant. */
  storeEvent(tenant: Tenant, position: number, fencingToken: bigint, signal: AbortSignal): Promise<void>;
  sendReport(tenant: Tenant, at: Date, signal: AbortSignal): Promise<void>;
}

/** Simulates a source, a database and a mail server. Replace it with your own systems. */
export const demoBackend: Backend = {
  async nextEvent(_tenant, position, signal) {
    await sleep(500, undefined, { signal });
    return position + 1;
  },
  async storeEvent({ id, source }, position, fencingToken) {
    console.log(`${id}: event ${position} from ${source}, fencing token ${fencingToken}`);
  },
  async sendReport({ id }, at) {
    console.log(`${id}: report of ${at.toISOString()}`);
  },
};
