import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { InstanceStats, resolvedPolicy } from "../../src/balancing/ejection.ts";

const policy = resolvedPolicy({ failures: 3, ejectionMs: 100, maxEjectionMs: 250, maxFraction: 0.5 });
const paths = ["/a", "/b", "/c", "/d"];

function fail(records: InstanceStats, path: string, times: number, now: number, among = paths): void {
  for (let i = 0; i < times; i++) records.reported(path, "failure", among, now);
}

function out(records: InstanceStats, now: number, among = paths): string[] {
  return [...records.states(among, now).ejected].sort();
}

describe("InstanceStats", () => {
  it("ejects an instance for ejectionMs after consecutive failures, and a success resets the count", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 2, 0);
    records.reported("/a", "success", paths, 0);
    fail(records, "/a", 2, 0);
    expect(out(records, 0)).toEqual([]);
    expect(records.reported("/a", "failure", paths, 0)).toBe(true);
    expect([out(records, 0), out(records, 99), out(records, 100)]).toEqual([["/a"], ["/a"], []]);
  });

  it("ejects a restored instance after one failure, with exponential backoff until a call succeeds", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 3, 0);
    fail(records, "/a", 1, 100);
    expect([out(records, 299), out(records, 300)]).toEqual([["/a"], []]);
    fail(records, "/a", 1, 300);
    expect([out(records, 549), out(records, 550)]).toEqual([["/a"], []]);
    records.reported("/a", "success", paths, 550);
    fail(records, "/a", 2, 550);
    expect(out(records, 550)).toEqual([]);
    fail(records, "/a", 1, 550);
    expect([out(records, 649), out(records, 650)]).toEqual([["/a"], []]);
  });

  it("puts an instance on trial after its ejection, until a call succeeds or ejectionMs has passed", () => {
    const records = new InstanceStats(policy);
    for (const path of ["/a", "/b"]) fail(records, path, 3, 0);
    const statesAt = (now: number) => ["/a", "/b"].map((path) => records.states(paths, now).of(path));
    expect(statesAt(99)).toEqual(["ejected", "ejected"]);
    expect(statesAt(100)).toEqual(["on trial", "on trial"]);
    records.reported("/a", "success", paths, 150);
    records.reported("/b", "cancelled", paths, 150);
    expect(statesAt(199)).toEqual(["healthy", "on trial"]);
    expect(statesAt(200)).toEqual(["healthy", "healthy"]);
  });

  it("treats the oldest trial as over while ejections and trials exceed maxFraction", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 3, 0);
    fail(records, "/b", 3, 10);
    fail(records, "/c", 3, 110);
    expect(paths.map((path) => records.states(paths, 110).of(path))).toEqual([
      "healthy",
      "on trial",
      "ejected",
      "healthy",
    ]);
  });

  it("ignores calls that were in flight when the instance was ejected", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 10, 0);
    records.reported("/a", "success", paths, 50);
    expect(out(records, 99)).toEqual(["/a"]);
    fail(records, "/a", 1, 100);
    expect(out(records, 299)).toEqual(["/a"]);
  });

  it("counts a cancelled call as neither success nor failure", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 2, 0);
    records.reported("/a", "cancelled", paths, 0);
    fail(records, "/a", 1, 0);
    expect(out(records, 0)).toEqual(["/a"]);
  });

  it("never ejects the only instance", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 100, 0, ["/a"]);
    expect(out(records, 0, ["/a"])).toEqual([]);
  });

  it("does not eject beyond maxFraction, and ejects again only after a new failure", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 3, 0);
    fail(records, "/b", 3, 10);
    fail(records, "/c", 3, 50);
    expect(records.reported("/c", "failure", paths, 60)).toBe(false);
    expect([out(records, 60), out(records, 120)]).toEqual([["/a", "/b"], []]);
    expect(records.reported("/c", "failure", paths, 120)).toBe(true);
  });

  it("restores the instances closest to the end of their ejection when the service shrinks", () => {
    const records = new InstanceStats(policy);
    fail(records, "/a", 3, 0);
    fail(records, "/b", 3, 10);
    expect(out(records, 20)).toEqual(["/a", "/b"]);
    expect(out(records, 20, ["/a", "/b"])).toEqual(["/b"]);
    expect(out(records, 20, ["/a"])).toEqual([]);
  });

  it("never ejects more than maxFraction for any sequence of outcomes", () => {
    const step = fc.record({
      path: fc.constantFrom(...paths),
      outcome: fc.constantFrom("success", "failure", "failure", "failure", "cancelled"),
      afterMs: fc.integer({ min: 0, max: 60 }),
      count: fc.integer({ min: 0, max: 4 }),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
        const records = new InstanceStats(policy);
        let now = 0;
        for (const { path, outcome, afterMs, count } of steps) {
          now += afterMs;
          records.reported(path, outcome as "failure", paths.slice(0, count), now);
          expect(records.states(paths.slice(0, count), now).unhealthy.size).toBeLessThanOrEqual(count / 2);
        }
      }),
    );
  });

  it("counts outstanding calls", () => {
    const records = new InstanceStats(undefined);
    records.picked("/a");
    records.picked("/a");
    records.picked("/b");
    expect([records.outstanding("/a"), records.lastPick("/a"), records.lastPick("/b")]).toEqual([2, 2, 3]);
    records.reported("/a", "cancelled", paths, 0);
    expect(records.outstanding("/a")).toBe(1);
    for (const outcome of ["success", "failure", "failure"] as const) records.reported("/a", outcome, paths, 0);
    expect(records.outstanding("/a")).toBe(0);
    records.forget("/a");
    expect([records.outstanding("/a"), records.lastPick("/a")]).toEqual([0, 0]);
  });

  it("ejects nothing without a policy", () => {
    const records = new InstanceStats(undefined);
    fail(records, "/a", 100, 0);
    expect(out(records, 0)).toEqual([]);
  });

  it("resolvedPolicy() throws INVALID_ARGUMENT for out-of-range options", () => {
    for (const wrong of [
      { failures: 0 },
      { failures: 1.5 },
      { ejectionMs: -1 },
      { maxEjectionMs: Number.NaN },
      { maxFraction: 2 },
    ]) {
      expect(() => resolvedPolicy(wrong)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
    }
  });
});
