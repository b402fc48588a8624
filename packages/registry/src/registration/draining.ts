import { type Client, ClosedError, InvalidArgumentError, TooLargeError } from "@quorate/core";
import { drainOf } from "@quorate/core/internal";
import type { EphemeralNode } from "@quorate/core/recipe";
import { InvalidEntryError } from "../errors.ts";

/**
 * After `client.drain()`, no registration or update enables an instance. An invalid `enabled` still fails validation.
 */
export function disabledIfDraining<Details extends { readonly enabled?: unknown }>(
  client: Client,
  details: Details,
): Details {
  const isEnabled = details.enabled === undefined || details.enabled === true;
  return isEnabled && drainOf(client).signal.aborted ? { ...details, enabled: false } : details;
}

/** Whether an update that only sets `enabled` was rejected because of the registration's payload. */
export function isPayloadError(error: unknown): boolean {
  return error instanceof InvalidEntryError || error instanceof InvalidArgumentError || error instanceof TooLargeError;
}

/** Follows a registration's creates, whose entry exists before the node's state is `present`. */
export class CreateTracker {
  /** Defined while a create is in flight. Resolves with whether the entry exists afterwards. */
  inFlight: Promise<boolean> | undefined;

  add(isCreated: Promise<boolean>): void {
    this.inFlight = isCreated;
    void isCreated.then(() => {
      if (this.inFlight === isCreated) this.inFlight = undefined;
    });
  }
}

/**
 * Waits for the update that disables an entry, but only while the entry exists or a create is in flight: callers cannot
 * pick an absent entry, and its update may wait forever, for a session, a passing health check or a newer process.
 *
 * @throws the update's error, unless the registration or the client was closed
 */
export async function untilDisabled(node: EphemeralNode, creates: CreateTracker, update: Promise<void>): Promise<void> {
  const stop = new AbortController();
  const absence = async (): Promise<void> => {
    for await (const { kind } of node.states({ signal: stop.signal })) {
      if (kind === "absent" && !(await creates.inFlight)) return;
    }
    await update;
  };
  try {
    await Promise.race([update, absence()]);
  } catch (error) {
    if (!(error instanceof ClosedError)) throw error;
  } finally {
    stop.abort();
  }
}
