import type { Stat } from "@quorate/protocol";
import type { Client } from "../../client/client.ts";
import { warnWithKind } from "../../diagnostics/logger-adapters.ts";

/**
 * Warns of the first write to a znode that may be a container. A stat does not show a container, but a znode that has
 * had children and no data was created as a parent.
 *
 * @param latest the stat after the write, or the last known one if the write has no response
 * @param base the stat before the write, if the caller has read it
 */
export function warnIfDirectory(client: Client, path: string, latest: Stat, base?: Stat): void {
  const isFirst = base === undefined ? latest.version === 1 : base.version === 0 && base.dataLength === 0;
  if (!isFirst || latest.cversion === 0 || path === "/" || !client.capabilities.has("containers")) return;
  const message = `${path} is a directory: if a recipe created it, it is a container, which the servers delete with its value after its last child; move the value to a path of its own, such as ${path}-value`;
  warnWithKind(client.logger, "at-risk", message);
}
