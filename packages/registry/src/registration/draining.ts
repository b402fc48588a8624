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

/**
 * Waits for the update that disables an entry, but only while the entry exists: callers cannot pick an absent entry,
 * and its update may wait forever, for a session, a passing health check or a newer process.
 *
 * @throws the update's error, unless the registration or the client was closed
 */
export async function untilDisabled(node: EphemeralNode, update: Promise<void>): Promise<void> {
  const stop = new AbortController();
  const absence = async (): Promise<void> => {
    for await (const { kind } of node.states({ signal: stop.signal })) if (kind === "absent") return;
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
