import { coreOf, type Session } from "../session/session.ts";

/**
 * Calls `send` synchronously when `client.close()` is about to end this session, and never if the session ends in
 * another way. While there is a connection, requests that `send` makes without `signal` and `timeoutMs` reach the
 * server before the end of the session.
 *
 * @returns a function that cancels the call
 */
export function beforeClose(session: Session, send: () => void): () => void {
  return coreOf(session).beforeClose(() => send());
}
