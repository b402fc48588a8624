import { sharedState } from "../runtime/realm.ts";

/** The number of `peek()` calls on the stack. */
export const peeks: { depth: number } = sharedState("peeks", () => ({ depth: 0 }));

/**
 * `client.state`, `validUntil` and `assertHeld()` give up a session whose deadline has passed, because the application
 * may stop its work when it sees that. Quorate's own checks, whose results the application does not see, call them
 * inside this function, so that an unread response can still save the session.
 *
 * @param read only its synchronous part is covered
 */
export function peek<T>(read: () => T): T {
  peeks.depth++;
  try {
    return read();
  } finally {
    peeks.depth--;
  }
}
