import { expect, test, vi } from "vitest";
import { InstanceStats, resolvedPolicy } from "../../src/balancing/ejection.ts";

const paths = ["/a", "/b", "/c", "/d"];

/**
 * Calls each instance that is not ejected every 20 ms. Returns the seconds at which pauses begin, and those of the
 * first ejection after each.
 */
function pausesOf(fails: (index: number, second: number) => boolean) {
  const from: number[] = [];
  const until: number[] = [];
  let now = 0;
  const stats = new InstanceStats(resolvedPolicy({}), () => from.push(Math.round(now / 1_000)));
  for (; now < 100_000; now += 20) {
    for (const [index, path] of paths.entries()) {
      if (stats.states(paths, now).of(path) === "ejected") continue;
      const isEjected = stats.reported(path, fails(index, now / 1_000) ? "failure" : "success", paths, now);
      if (isEjected && until.length < from.length) until.push(Math.round(now / 1_000));
    }
  }
  return { from, until };
}

test("no instance is ejected after a common outage", () => {
  expect(pausesOf((_, second) => second >= 10 && second < 13)).toEqual({ from: [10], until: [] });
});

test("a pause lasts twice as long as each outage, and a broken instance does not prolong it", () => {
  const pauses = pausesOf((index, second) => (index === 0 && second >= 5) || second % 30 >= 28);
  expect(pauses).toEqual({ from: [28, 58, 88], until: [32, 62, 92] });
});

test("a pause ends after twice ejectionMs and does not recur if more instances are broken than may be ejected", () => {
  expect(pausesOf((index, second) => index < 3 && second >= 10)).toEqual({ from: [10], until: [70] });
});

test("an instance that keeps recovering and failing cannot prolong a pause forever", () => {
  const pauses = pausesOf((index, second) => second >= 10 && (second < 14 || (index === 0 && second % 5 >= 1)));
  expect(pauses).toEqual({ from: [10], until: [70] });
});

test("no pause begins for instances that have never worked", () => {
  expect(pausesOf((index) => index < 3).from).toEqual([]);
});

test("no pause begins while the failing instances are within the limit", () => {
  expect(pausesOf((index, second) => index < 2 && second >= 10).from).toEqual([]);
});

test("no pause begins for a sole instance, which is never ejected", () => {
  const onPause = vi.fn<() => void>();
  const stats = new InstanceStats(resolvedPolicy({}), onPause);
  for (let now = 0; now < 2_000; now += 20) stats.reported("/a", now < 1_000 ? "success" : "failure", ["/a"], now);
  expect(onPause).not.toHaveBeenCalled();
});
