/** Recognizes the persistent znodes that a recipe deletes after use. They do not keep a container alive. */
import type { Stat } from "@quorate/protocol";
import { nodeName } from "../../znode/path.ts";

/** The data of a barrier that is set. It distinguishes the barrier from an empty znode, and waiters ignore it. */
export const barrierMarker = '{"recipe":"barrier"}';

const queuePath = /\/(?:(?:items|failed)\/q-?\d+-.*\d{9}|(?:keys|details)\/(?:[\da-z]{18,20}|key-[\w-]{43,64}))$/;

/** The data of a double barrier's roster and of a lock delay's marker, by the znode's name. */
const dataByName = new Map([
  ["ready", /^\{"round":"[\da-f-]{36}","size":/],
  ["held", /^_c_.*\d{9}$/],
]);

/** Whether the path is that of a queue's item, a dead letter, or one of their records. */
export function isQueuePath(path: string): boolean {
  return queuePath.test(path);
}

/** Whether only the data can show that the znode is temporary. */
export function mayBeTemporary(path: string, stat: Stat): boolean {
  return stat.dataLength === barrierMarker.length || dataByName.has(nodeName(path));
}

export function hasTemporaryData(path: string, data: Uint8Array | null): boolean {
  const text = Buffer.from(data ?? []).toString();
  return text === barrierMarker || dataByName.get(nodeName(path))?.test(text) === true;
}
