import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** The number of these objects that survive a full garbage collection. */
export async function countRetained(refs: readonly WeakRef<object>[]): Promise<number> {
  // A WeakRef keeps its target until the end of the task that created it.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  return refs.filter((ref) => ref.deref() !== undefined).length;
}
