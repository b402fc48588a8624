import type { Client, ConnectionState, Watch, ZnodeEvent } from "@quorate/core";

/** Records the client's states from now until it is closed. */
export function statesOf(client: Client): readonly ConnectionState[] {
  const states: ConnectionState[] = [];
  void (async () => {
    for await (const state of client.states()) states.push(state);
  })();
  return states;
}

/** Records a watch's events as strings such as `deleted /a`. */
export function eventsOf(watch: Watch): readonly string[] {
  const events: string[] = [];
  void (async () => {
    for await (const event of watch) events.push(formatEvent(event));
  })();
  return events;
}

function formatEvent({ type, path }: ZnodeEvent): string {
  return `${type} ${path}`;
}

/** The events after the last resync. */
export function sinceResync(events: readonly string[]): readonly string[] {
  return events.slice(events.findLastIndex((event) => event.startsWith("resync ")) + 1);
}

/** The result of a settled promise. */
export type SettledResult<T> = { readonly value: T } | { readonly error: Error & { code?: string; outcome?: string } };

export async function settledResult<T>(promise: Promise<T>): Promise<SettledResult<T>> {
  try {
    return { value: await promise };
  } catch (error) {
    return { error: error as Error };
  }
}
