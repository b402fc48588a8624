import { openSync, writeSync } from "node:fs";
import { hrtime } from "node:process";
import type { LogRecord } from "../history/records.ts";

type WithoutTime<T> = T extends { readonly at: number } ? Omit<T, "at"> & { readonly at?: number } : never;

/** The machine's monotonic clock in microseconds, which is the same for all processes. */
export function now(): number {
  return Number(hrtime.bigint() / 1000n);
}

/** Writes each line synchronously, so that the log of a killed process is complete. */
export class Log {
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, "a");
  }

  /** @param record `at` defaults to now */
  add(record: WithoutTime<LogRecord>): void {
    writeSync(this.#file, `${JSON.stringify({ at: now(), ...record })}\n`);
  }
}
