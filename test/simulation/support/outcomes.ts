import { QuorateError } from "@quorate/core";

/** Does something of which a lost session may leave open whether it was done. */
export async function unlessUnknown(action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    if (!QuorateError.isQuorateError(error)) throw error;
    if (error.code !== "LEASE_LOST" && !("outcome" in error && error.outcome === "unknown")) throw error;
  }
}

/** Repeats a write that is safe to repeat until it is confirmed: over lost connections and lost sessions. */
export async function untilConfirmed(write: () => Promise<unknown>): Promise<void> {
  for (let isConfirmed = false; !isConfirmed; ) {
    await unlessUnknown(async () => {
      await write();
      isConfirmed = true;
    });
  }
}
