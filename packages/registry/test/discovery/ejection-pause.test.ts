import { expect, test } from "vitest";
import { type EjectionPolicy, InstanceStats, resolvedPolicy } from "../../src/balancing/ejection.ts";

const paths = ["/a", "/b", "/c", "/d"];

/** Calls each instance that is not ejected every 20 ms, and returns the seconds at which pauses begin. */
function pausesOf(fails: (index: number, now: number) => boolean, policy: EjectionPolicy = {}): number[] {
  const pauses: number[] = [];
  let now = 0;
  const stats = new InstanceStats(resolvedPolicy(policy), () => pauses.push(Math.floor(now / 1_000)));
  for (; now < 120_000; now += 20) {
    for (const [index, path] of paths.entries()) {
      if (stats.ejected(paths, now).has(path)) continue;
      stats.reported(path, now > 0 && fails(index, now) ? "failure" : "success", paths, now);
    }
  }
  return pauses;
}

test("a pause keeps its length while every call fails", () => {
  expect(pausesOf(() => true)).toEqual([1, 31, 61, 91]);
});

test("a pause doubles while the instances complete only a few calls", () => {
  expect(pausesOf((_, now) => now % 400 !== 0)).toEqual([1, 31, 91]);
});

test("a pause does not recur if more instances are broken than may be ejected, and another works", () => {
  expect(pausesOf((index) => index < 3)).toEqual([1]);
});

test("a pause does not recur for short failures of one instance while the ejected ones are broken", () => {
  expect(pausesOf((index, now) => index < 2 || (index === 2 && now % 20_000 > 18_000))).toEqual([19]);
});

test("no pause begins if all instances fail for less than a second", () => {
  expect(pausesOf((_, now) => now < 900)).toEqual([]);
});

test("no pause begins if only a quarter of the instances is ejected", () => {
  expect(pausesOf(() => true, { maxFraction: 0.25 })).toEqual([]);
});
