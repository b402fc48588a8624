import os from "node:os";
import { afterEach, expect, it, vi } from "vitest";
import { asleepSince, elapsedSince, now, resetClock } from "../../src/time/clock.ts";
import { movedClocks } from "../support/clocks.ts";

afterEach(() => void vi.restoreAllMocks());

/** The time since boot is told in hundredths of a second. */
const about = (ms: number) => expect.closeTo(ms, -2);

it("counts what the monotonic clock leaves out while the machine sleeps", () => {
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

it("does not count a sleep for a moment after it, be it the first thing that is asked on waking", () => {
  const clocks = movedClocks();
  now();
  clocks.sleep(8_000);
  const awake = now();
  clocks.pass(10);
  expect(asleepSince(awake)).toBe(0);
});

it.each([3_600_000, 900, -900, -3_600_000])("takes no wall clock for sleep that is set by %i ms", (byMs) => {
  const clocks = movedClocks();
  const before = now();
  clocks.setWall(byMs);
  expect(asleepSince(before)).toBe(0);
  clocks.pass(100);
  clocks.setWall(-byMs);
  expect(asleepSince(before)).toBe(0);
});

it.each([3_600_000, -3_600_000])("counts a sleep in which the wall clock was set by %i ms", (byMs) => {
  const clocks = movedClocks();
  const before = now();
  clocks.setWall(byMs);
  clocks.sleep(8_000);
  expect(asleepSince(before)).toEqual(about(8_000));
});

it("is not misled when a test puts fake clocks in place and takes them away", () => {
  const before = now();
  vi.useFakeTimers();
  vi.advanceTimersByTime(60_000);
  expect(asleepSince(0)).toBe(0);
  vi.useRealTimers();
  expect(asleepSince(before)).toBe(0);
});

it("counts a sleep that another monotonic clock leaves out, which goes on where the one before stood", () => {
  const before = now();
  const [monotonic, wall, uptime] = [performance.now.bind(performance), Date.now, os.uptime];
  const sleptMs = 8_000;
  vi.spyOn(Date, "now").mockImplementation(() => wall() + sleptMs);
  vi.spyOn(os, "uptime").mockImplementation(() => uptime() + sleptMs / 1000);
  vi.spyOn(performance, "now").mockImplementation(() => monotonic() + 1);
  expect(asleepSince(before)).toEqual(about(sleptMs));
});

it("begins anew with clocks that have nothing to do with those before", () => {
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
