/** Bounds a map or a set: deletes the entries that were inserted first, until at most `maxSize` remain. */
export function forgetOldest<Key>(entries: Map<Key, unknown> | Set<Key>, maxSize: number): void {
  while (entries.size > maxSize) entries.delete(entries.keys().next().value as Key);
}
