import { LeaseLostError } from "../../errors/client-errors.ts";
import type { Lease } from "./lease.ts";

/** Whether the error says only that the holder has released its lease, as `ack()` does. That is not a loss. */
export function isRelease(error: unknown): boolean {
  return error instanceof LeaseLostError && error.reason === "released";
}

/** Calls `assertHeld()`, so it makes a passed deadline final unless it runs inside `peek()`. */
export function leaseStatus(lease: Pick<Lease, "assertHeld">): "held" | "released" | "lost" {
  try {
    lease.assertHeld();
    return "held";
  } catch (error) {
    return isRelease(error) ? "released" : "lost";
  }
}
