import { encodedPathHint } from "../../cli/encoded-path.ts";
import { CommandError, ExitStatus } from "../../cli/exit-status.ts";
import { safeLine } from "../../cli/safe-text.ts";
import type { Connected } from "./listing.ts";

/** What remains at the path of a recipe whose znodes the servers have deleted. A mistyped path looks the same. */
export type IdlePath = "missing" | "childless";

/**
 * Explains an empty result with a note, unless the output is JSON. Returns undefined if the path has children.
 *
 * @param plural the recipe, such as `queues`
 */
export async function noteIdlePath(
  { client, out, signal }: Connected,
  path: string,
  plural: string,
): Promise<IdlePath | undefined> {
  const stat = await client.exists(path, { signal });
  if (stat !== undefined && stat.numChildren > 0) return undefined;
  if (!out.isJson) {
    const note =
      stat === undefined
        ? `does not exist; the servers delete idle ${plural}${await encodedPathHint({ client, signal }, path)}`
        : `is empty, with no ${plural} below it`;
    out.note(`${safeLine(path)} ${note}`);
  }
  return stat === undefined ? "missing" : "childless";
}

/** The key that marks a missing path in a JSON result. */
export function existsJson(idle: IdlePath | undefined): { readonly exists?: false } {
  return idle === "missing" ? { exists: false } : {};
}

/** Rethrows the error of a read of a lock's path. A missing "/" is a missing chroot, which has its own message. */
export function explainIdleLock(cause: Error & { readonly code?: string; readonly path?: string }): never {
  if (cause.code !== "NO_NODE" || cause.path === "/") throw cause;
  throw new CommandError(`${cause.path} does not exist; the servers delete idle locks`, ExitStatus.noNode, { cause });
}
