import type { ConnectionState } from "../client/connection-state.ts";
import { ClosedError } from "../errors/client-errors.ts";
import { peekState } from "../session/peek.ts";

/**
 * Ends a watch if the client closes during its first read. A watch that starts on a closed client still rejects, or a
 * loop that restarts it would spin and block the event loop.
 */
export async function* untilClosed<T>(
  client: { readonly state: ConnectionState },
  items: AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  const wasClosed = peekState(client) === "closed";
  try {
    yield* items;
  } catch (error) {
    if (wasClosed || !(error instanceof ClosedError)) throw error;
  }
}
