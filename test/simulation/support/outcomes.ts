import { QuorateError } from "@quorate/core";

/** Runs an action, and ignores an error whose outcome is unknown. */
export async function unlessUnknown(action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    if (!QuorateError.isQuorateError(error)) throw error;
    if (error.code !== "LEASE_LOST" && !("outcome" in error && error.outcome === "unknown")) throw error;
  }
}

/** Retries an idempotent write across lost connections and sessions until it is acknowledged. */
export async function untilConfirmed(write: () => Promise<unknown>): Promise<void> {
  for (let isConfirmed = false; !isConfirmed; ) {
    await unlessUnknown(async () => {
      await write();
      isConfirmed = true;
    });
  }
}
