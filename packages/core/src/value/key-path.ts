/**
 * Formats the keys that lead to a part of a value, for a message, a log field or a report: `tokens.*.rate`. A record's
 * key can be a token, so a key that looks generated is shown as `*`. Returns "" for the whole value.
 */
export function formatKeyPath(path: readonly PropertyKey[]): string {
  return path.map(formatKey).join(".");
}

export function formatKey(key: PropertyKey): string {
  return looksGenerated(String(key)) ? "*" : String(key);
}

/** Whether the text has a UUID, or a run of 12 or more letters and digits with at least 3 digits. */
export function looksGenerated(text: string): boolean {
  const runs = text.match(/[a-z\d]{12,}/gi) ?? [];
  return runs.some((run) => run.replace(/\D/g, "").length >= 3) || /[\da-f]{8}(?:-[\da-f]{4}){4}/i.test(text);
}
