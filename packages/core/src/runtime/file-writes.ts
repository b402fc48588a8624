import { sharedState } from "./realm.ts";

/** The background writes of snapshot files. `client.close()` waits for them, because the process often exits next. */
export const fileWrites: Set<Promise<void>> = sharedState("file-writes", () => new Set());

export function trackFileWrite(writing: Promise<void>): Promise<void> {
  fileWrites.add(writing);
  return writing.finally(() => fileWrites.delete(writing));
}
