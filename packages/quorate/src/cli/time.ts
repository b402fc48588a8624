// Times for display. This is the only purpose for which the command uses the wall clock.

/** The current time in milliseconds since the epoch. */
export function wallClockMs(): number {
  // oxlint-disable-next-line no-restricted-globals
  return Date.now();
}

/** ISO 8601 in UTC. */
export function isoTime(epochMs: number): string {
  // oxlint-disable-next-line no-restricted-globals
  return new Date(epochMs).toISOString();
}

/** Time of day in UTC, to the millisecond. */
export function timeOfDay(epochMs: number = wallClockMs()): string {
  return isoTime(epochMs).slice(11, 23);
}

/** Parses an HTTP Date header to milliseconds since the epoch. Returns undefined if it is invalid. */
export function parseHttpDate(text: string | null): number | undefined {
  // oxlint-disable-next-line no-restricted-globals
  const ms = text === null ? Number.NaN : Date.parse(text);
  return Number.isNaN(ms) ? undefined : ms;
}

/** Formats a duration for display: `340 ms`, `12.3 s`, `5 min 3 s`, `2 h 10 min`, `3 d 4 h`. */
export function formatDuration(durationMs: number): string {
  if (durationMs < 1000) return `${Math.round(durationMs)} ms`;
  if (durationMs < 60_000) return `${(durationMs / 1000).toFixed(1)} s`;
  const seconds = Math.round(durationMs / 1000);
  const [days, hours, minutes] = [
    Math.floor(seconds / 86_400),
    Math.floor(seconds / 3600) % 24,
    Math.floor(seconds / 60) % 60,
  ];
  if (days > 0) return `${days} d ${hours} h`;
  if (hours > 0) return `${hours} h ${minutes} min`;
  return `${minutes} min ${seconds % 60} s`;
}
