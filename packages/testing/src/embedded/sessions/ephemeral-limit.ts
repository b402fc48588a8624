import { EmbeddedServerError } from "../../errors.ts";
import type { DataTree } from "../tree/data-tree.ts";
import type { VersionTraits } from "../version.ts";

/** The header of the transaction, its digest and the length of its list of paths. */
const overheadBytes = 48;

/**
 * The transaction that ends a session lists all its ephemeral paths. Servers cannot read one that exceeds
 * `jute.maxbuffer` plus its allowance (ZOOKEEPER-4306): followers drop out, and no member can reload its own log.
 *
 * @returns the error to report if ending this session would have that effect
 */
export function ephemeralOverflow(
  {
    rules,
    tree,
    maxRequestBytes,
  }: { readonly rules: VersionTraits; readonly tree: DataTree; readonly maxRequestBytes: number },
  sessionId: bigint,
): EmbeddedServerError | undefined {
  const bytes = overheadBytes + tree.lifetimes.pathBytesOf(sessionId);
  const limit = maxRequestBytes + Math.max(maxRequestBytes, 1024);
  if (!rules.closeListsEphemerals || bytes <= limit) return undefined;
  const { size } = tree.lifetimes.ephemeralsOf(sessionId);
  return new EmbeddedServerError(
    `session 0x${sessionId.toString(16)} owns ${size} ephemeral znodes: the transaction that ends it takes ${bytes} bytes, ` +
      `and more than ${limit} bytes destroy a real ensemble (ZOOKEEPER-4306)`,
  );
}
