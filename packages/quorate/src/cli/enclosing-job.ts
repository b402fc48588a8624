/** Recognizes a `lock` or `lead` that would wait forever, because the job that started it holds the same path. @module */
import { CommandError, ExitStatus } from "./exit-status.ts";
import { safeLine } from "./safe-text.ts";

/**
 * The fencing token that this process has inherited for `path`. Its lease may have ended since.
 *
 * The variables name only the innermost lock, so a lock further out is not recognized.
 */
export function inheritedToken(path: string): bigint | undefined {
  const { QUORATE_PATH: held, QUORATE_FENCING_TOKEN: token = "" } = process.env;
  return held === path && /^\d+$/.test(token) ? BigInt(token) : undefined;
}

export function heldByEnclosingJob(path: string): CommandError {
  const remedy = "remove the nested call, or unset QUORATE_FENCING_TOKEN if it runs in the background and should wait";
  return new CommandError(
    `${safeLine(path)} is held by the job that started this command; ${remedy}`,
    ExitStatus.notRun,
  );
}
