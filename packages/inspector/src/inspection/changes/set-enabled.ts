import { BadVersionError, type Client, NoNodeError } from "@quorate/core";
import { backoffMs, compressLike, ErrorCode, pause } from "@quorate/core/internal";
import { type CallOptions, compareAndSet, readNewest, withDeadline } from "@quorate/core/recipe";
import { entryWithEnabled } from "@quorate/registry";
import type { ShownInstance } from "../../view.ts";
import { instanceOf } from "../layouts/service.ts";
import { conflict, isSameParticipant } from "./conflict.ts";

/** An instance that often updates its payload causes version conflicts. */
const maxAttempts = 50;
const conflictBackoff = { initialMs: 2, maxMs: 50, jitter: 1 };

/**
 * Drains or enables the instance at `path`.
 *
 * @param shown the instance that the user confirmed. Default: the one that the first read finds.
 * @throws BadVersionError if another instance has replaced it; NoNodeError; the errors of `compareAndSet()`
 */
export function setEnabled(
  client: Client,
  path: string,
  enabled: boolean,
  shown: ShownInstance | undefined,
  options: CallOptions,
): Promise<void> {
  const context = { op: "set-enabled", path };
  return withDeadline(options, { ...context, client }, async (inner) => {
    let expected = shown;
    for (let failures = 0; failures < maxAttempts; failures++) {
      const base = await readNewest(client, path, inner);
      if (base === undefined) throw new NoNodeError(ErrorCode.NO_NODE, context);
      // A restarted instance has the same path and version, and may have another address.
      const stored = instanceOf({ path, ...base });
      // Without a confirmed state, the same change by another client is not a conflict.
      if (shown === undefined && stored?.enabled === enabled) expected &&= { ...expected, enabled };
      if (expected !== undefined && !(stored !== undefined && isSameInstance(stored, expected))) {
        throw conflict(context.op, path, "the instance was changed or restarted in the meantime");
      }
      expected = stored;
      const entry = Buffer.from(entryWithEnabled(path, base.data, enabled, base.stat.mzxid));
      const data = compressLike(base.data, entry);
      const result = await compareAndSet(client, path, base, data, { ...inner, isIdempotent: true });
      if (result.kind === "written") return;
      await pause(backoffMs(failures, conflictBackoff), inner.signal);
    }
    throw new BadVersionError(ErrorCode.BAD_VERSION, context);
  });
}

function isSameInstance(a: ShownInstance, b: ShownInstance): boolean {
  return isSameParticipant(a, b) && a.address === b.address && a.enabled === b.enabled;
}
