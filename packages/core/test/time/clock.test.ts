import os from "node:os";
import { afterEach, expect, it, vi } from "vitest";
import { asleepSince, elapsedSince, now, resetClock } from "../../src/time/clock.ts";
import { movedClocks } from "../support/clocks.ts";

afterEach(() => void vi.restoreAllMocks());

/** The uptime has a resolution of 10 ms. */
const about = (ms: number) => expect.closeTo(ms, -2);

it("asleepSince() returns the time that the monotonic clock missed during sleep", () => {
  const clocks = movedClocks();
  const before = now();
  clocks.pass(1_000);
  expect(asleepSince(before)).toBe(0);
  clocks.sleep(8_000);
  expect(asleepSince(before)).toEqual(about(8_000));
  expect(elapsedSince(before)).toEqual(about(9_000));
  clocks.pass(500);
  clocks.sleep(3_000);
  expect(asleepSince(before)).toEqual(about(11_000));
});

it("asleepSince() is 0 for a timestamp taken immediately after waking", () => {
  const clocks = movedClocks();
  now();
  clocks.sleep(8_000);
  const awake = now();
  clocks.pass(10);
  expect(asleepSince(awake)).toBe(0);
});

it.each([3_600_000, 900, -900, -3_600_000])("asleepSince() ignores a wall clock change of %i ms", (byMs) => {
  const clocks = movedClocks();
  const before = now();
  clocks.setWall(byMs);
  expect(asleepSince(before)).toBe(0);
  clocks.pass(100);
  clocks.setWall(-byMs);
  expect(asleepSince(before)).toBe(0);
});

it.each([3_600_000, -3_600_000])(
  "asleepSince() counts a sleep during which the wall clock changed by %i ms",
  (byMs) => {
    const clocks = movedClocks();
    const before = now();
    clocks.setWall(byMs);
    clocks.sleep(8_000);
    expect(asleepSince(before)).toEqual(about(8_000));
  },
);

it("asleepSince() is 0 after fake timers are installed or removed", () => {
  const before = now();
  vi.useFakeTimers();
  vi.advanceTimersByTime(60_000);
  expect(asleepSince(0)).toBe(0);
  vi.useRealTimers();
  expect(asleepSince(before)).toBe(0);
});

it("asleepSince() counts a sleep if a replacement monotonic clock continues from the old one", () => {
  const before = now();
  const [monotonic, wall, uptime] = [performance.now.bind(performance), Date.now, os.uptime];
  const sleptMs = 8_000;
  vi.spyOn(Date, "now").mockImplementation(() => wall() + sleptMs);
  vi.spyOn(os, "uptime").mockImplementation(() => uptime() + sleptMs / 1000);
  vi.spyOn(performance, "now").mockImplementation(() => monotonic() + 1);
  expect(asleepSince(before)).toEqual(about(sleptMs));
});

it("resetClock() discards the readings of the previous clocks", () => {
  const before = now();
  const uptime = os.uptime;
  vi.spyOn(os, "uptime").mockImplementation(() => uptime() + 60);
  vi.spyOn(Date, "now").mockReturnValue(0);
  resetClock();
  expect(asleepSince(before)).toBe(0);
  vi.restoreAllMocks();
  resetClock();
  expect(asleepSince(before)).toBe(0);
});
