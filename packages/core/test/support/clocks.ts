import os from "node:os";
import { vi } from "vitest";

/** A machine's three clocks, under a test's control. */
export interface Clocks {
  /** Advances all clocks. */
  pass(ms: number): void;
  /** Suspends the machine: the monotonic clock stops while the other two advance. */
  sleep(ms: number): void;
  /** Sets the wall clock forward, or back if the number is negative. */
  setWall(byMs: number): void;
}

/** Installs clocks that only the test advances, until `vi.restoreAllMocks()`. */
export function movedClocks(): Clocks {
  const time = { monotonic: performance.now(), wall: Date.now(), boot: os.uptime() * 1000 };
  vi.spyOn(performance, "now").mockImplementation(() => time.monotonic);
  vi.spyOn(Date, "now").mockImplementation(() => Math.floor(time.wall));
  vi.spyOn(os, "uptime").mockImplementation(() => Math.floor(time.boot / 10) / 100);
  const move = (monotonicMs: number, othersMs: number): void => {
    time.monotonic += monotonicMs;
    time.wall += othersMs;
    time.boot += othersMs;
  };
  return {
    pass: (ms) => move(ms, ms),
    // Waking takes a moment, too.
    sleep: (ms) => move(0.01, ms),
    setWall: (byMs) => {
      time.wall += byMs;
    },
  };
}
