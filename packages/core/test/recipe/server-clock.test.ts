import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { ServerClock } from "../../src/recipe/server-clock.ts";
import { resetClock } from "../../src/time/clock.ts";
import { type Clocks, movedClocks } from "../support/clocks.ts";

const noon = Date.parse("2031-01-01T12:00Z");
const dayMs = 86_400_000;

let clocks: Clocks;
let clock: ServerClock;

beforeEach(() => {
  clocks = movedClocks();
  resetClock();
  clock = new ServerClock();
});

afterEach(() => {
  vi.restoreAllMocks();
  resetClock();
});

/** A write with a round trip of 10 ms. */
function stampedAt(serverMs: number) {
  return vi.fn(async () => {
    clocks.pass(10);
    return { mtime: BigInt(serverMs) };
  });
}

describe("ServerClock", () => {
  it("has no time before the first sample", () => {
    expect(clock.isFresh).toBe(false);
    expect(() => clock.earliestMs).toThrow(TypeError);
  });

  it("has bounds one round trip apart that advance with monotonic time", async () => {
    await clock.refresh(stampedAt(noon));
    clocks.pass(1_000);
    expect([clock.earliestMs, clock.latestMs]).toEqual([noon + 1_000, noon + 1_011]);
  });

  it.each([-dayMs, dayMs])("ignores a step of the local wall clock by %i ms", async (stepMs) => {
    await clock.refresh(stampedAt(noon));
    clocks.setWall(stepMs);
    expect([clock.earliestMs, clock.isFresh]).toEqual([noon, true]);
  });

  it("includes the time during which the machine was suspended", async () => {
    await clock.refresh(stampedAt(noon));
    clocks.sleep(60_000);
    expect(clock.earliestMs).toBeCloseTo(noon + 60_000, -2);
    expect(clock.isFresh).toBe(false);
  });

  it("refresh() writes only after the sample has expired", async () => {
    const write = stampedAt(noon);
    await clock.refresh(write);
    clocks.pass(29_000);
    await clock.refresh(write);
    expect(write).toHaveBeenCalledTimes(1);
    clocks.pass(1_001);
    await clock.refresh(write);
    expect(write).toHaveBeenCalledTimes(2);
  });

  it("sample() follows a leader whose clock was set back", async () => {
    await clock.sample(stampedAt(noon));
    await clock.sample(stampedAt(noon - dayMs));
    expect(clock.earliestMs).toBe(noon - dayMs);
  });
});
