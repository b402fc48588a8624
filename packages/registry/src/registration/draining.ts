import { type Client, ClosedError } from "@quorate/core";
import { type DataAdapter, drainOf } from "@quorate/core/internal";
import type { EphemeralNode } from "@quorate/core/recipe";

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

/**
 * Stores the first entry of a registration as disabled if the drain begins before its create, so that a `register()`
 * that completes late never attracts callers.
 */
export function disablingAdapter(client: Client, entry: string, disabled: string, inner?: DataAdapter): DataAdapter {
  const { signal } = drainOf(client);
  return {
    prepare: async (session) => inner?.prepare(session),
    adapt(data) {
      const stored = signal.aborted && data === entry ? disabled : data;
      return inner === undefined ? stored : inner.adapt(stored);
    },
    watch: (onChange) => inner?.watch(onChange) ?? (() => {}),
  };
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
