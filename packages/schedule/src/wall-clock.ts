// Scheduled times and the history need the wall clock. No deadline uses it.
// oxlint-disable no-restricted-globals

export function instant(epochMs: number): Date {
  return new Date(epochMs);
}

/** Parses a string in the format of `toISOString()`. Returns undefined for anything else. */
export function parseInstant(text: unknown): Date | undefined {
  if (typeof text !== "string" || !/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/.test(text)) return undefined;
  const time = new Date(text);
  return Number.isNaN(time.getTime()) ? undefined : time;
}
