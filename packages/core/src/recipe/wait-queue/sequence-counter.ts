import type { Stat } from "@quorate/protocol";
import { warnOnce } from "../../diagnostics/warning-limiter.ts";
import { SequenceExhaustedError } from "../../errors/client-errors.ts";
import { coreOf, type Session } from "../../session/session.ts";
import { parentPath } from "../../znode/path.ts";
import { retryInSession } from "../retry.ts";

/**
 * A directory's sequence counter stays at `max` on servers from 3.6 on (ZOOKEEPER-3249). Older servers wrap to negative
 * numbers.
 */
export const sequenceLimits: { readonly warning: number; readonly max: number } = {
  warning: 2 ** 30,
  max: 2 ** 31 - 1,
};

/**
 * The sequence number of a directory's next child, modulo 2^31. Servers report `cversion` as twice that number minus
 * the number of children, in 32 bits.
 */
export function nextSequence({ cversion, numChildren }: Pick<Stat, "cversion" | "numChildren">): number {
  return (cversion + numChildren) >>> 1;
}

/**
 * Whether a counter reaches this number shortly after it wraps. Concurrent creates at the maximum also get such
 * numbers.
 */
export function isJustWrapped(sequence: number): boolean {
  return sequence < -(2 ** 30);
}

/**
 * Checks that the sequence number of a new znode is unique and in order. Logs a warning, once for each client and
 * directory, after half of the numbers are used. Sends a request only for a number at the limit. The caller deletes the
 * znode after an error.
 *
 * @returns undefined if the number is valid without a request
 * @throws SequenceExhaustedError; the server's error; the session's end
 */
export function checkSequence(
  session: Session,
  { path, sequence }: { readonly path: string; readonly sequence: number },
): Promise<void> | undefined {
  if (sequence === sequenceLimits.max || isJustWrapped(sequence)) return rejectIfStuck(session, parentPath(path));
  if (sequence >= sequenceLimits.warning) warnOfHighCounter(session, parentPath(path), sequence);
  return undefined;
}

/** The stat distinguishes a stuck counter from a wrapped one, whose numbers are still unique. */
async function rejectIfStuck(session: Session, directory: string): Promise<void> {
  const stat = await retryInSession(session, () => session.exists(directory));
  if (stat === undefined || nextSequence(stat) !== sequenceLimits.max) return;
  const message = `the sequence counter of ${directory} is exhausted, so its numbers repeat: ${advice(directory)}`;
  throw new SequenceExhaustedError(message, { op: "create", path: directory });
}

function warnOfHighCounter(session: Session, directory: string, sequence: number): void {
  const { watches, logger } = coreOf(session);
  const message = `the sequence counter of ${directory} is at ${sequence} of ${sequenceLimits.max}: ${advice(directory)}`;
  // All sessions of a client share its watches.
  warnOnce(logger, message, { topic: directory, per: watches });
}

function advice(directory: string): string {
  return `delete ${directory} while it is empty to reset the counter, or use another path`;
}
