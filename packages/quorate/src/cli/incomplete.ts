import { ExitStatus } from "./exit-status.ts";
import type { Output } from "./output.ts";
import { safeLine } from "./safe-text.ts";

/** The parts of a subtree that a command did not read. */
export interface Unread {
  readonly unreadable: readonly string[];
  /** Whether the command stopped at its limit of znodes. */
  readonly truncated?: boolean;
}

/**
 * Prints why a result is incomplete, and returns its exit status, or undefined for a complete result. That status
 * overrides a negative one, because the unread part may hold what the caller is looking for.
 *
 * The unreadable znode of a lock's contender or a shard's owner does not make a result incomplete, because the command
 * can still count it.
 */
export function reportIncomplete(out: Output, { unreadable, truncated = false }: Unread): number | undefined {
  if (unreadable.length > 0) out.warn(noPermission(unreadable));
  if (truncated) out.warn("the subtree has too many znodes, so the list is incomplete; use a longer path");
  if (unreadable.length > 0) return ExitStatus.denied;
  return truncated ? ExitStatus.failed : undefined;
}

export function noPermission([first = "", ...others]: readonly string[]): string {
  return `no permission to read ${safeLine(first)}${others.length === 0 ? "" : ` and ${others.length} more`}`;
}

/** Qualifies a line with totals, or one that says that nothing was found. @param incomplete the result of `reportIncomplete()` */
export function noneFound(text: string, incomplete: number | undefined): string {
  return incomplete === undefined ? text : `incomplete: ${text}`;
}
