import { pause } from "../../async/abort.ts";
import { LeaseLostError } from "../../errors/client-errors.ts";
import type { Lease } from "./lease.ts";

/** Whether the error says only that the holder has released its lease, as `ack()` does. That is not a loss. */
export function isRelease(error: unknown): boolean {
  return error instanceof LeaseLostError && error.reason === "released";
}

/** Calls `assertHeld()`, so it makes a passed deadline final. */
export function leaseStatus(lease: Pick<Lease, "assertHeld">): "held" | "released" | "lost" {
  try {
    lease.assertHeld();
    return "held";
  } catch (error) {
    return isRelease(error) ? "released" : "lost";
  }
}

/**
 * If an owner has lost its lock, its next acquisition rejects without any I/O. Without this delay, a caller that retries
 * in a loop would block the event loop, and with it the heartbeats and the task that must release the lost lease.
 */
export const pauseAfterLoss = (): Promise<void> => pause(10);
