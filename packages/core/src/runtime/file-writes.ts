/** The background writes of snapshot files. `client.close()` waits for them, because the process often exits next. */
export const fileWrites: Set<Promise<void>> = new Set();

export function trackFileWrite(writing: Promise<void>): Promise<void> {
  fileWrites.add(writing);
  return writing.finally(() => fileWrites.delete(writing));
}
