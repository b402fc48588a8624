export interface LogEntry {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly pid: number;
  readonly event: "state" | "term-started" | "term-ended" | "shipping" | "stopped" | "response" | "failure";
  readonly detail: string | undefined;
}

/** Prints one line of JSON. */
export function log(event: LogEntry["event"], detail?: string): void {
  console.log(JSON.stringify({ time: Date.now(), pid: process.pid, event, detail } satisfies LogEntry));
}
