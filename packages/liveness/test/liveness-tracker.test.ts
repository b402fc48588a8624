import { describe, expect, it } from "vitest";
import { stat } from "../../../test/support/fake/stat.ts";
import { LivenessTracker } from "../src/liveness-tracker.ts";

/** Confirms the overdue deaths, and returns all unreported changes as `path status since`. */
function changes(tracker: LivenessTracker, now: number): string[] {
  for (const path of tracker.overdue(now)) tracker.confirmDeath(path, now);
  const reported: string[] = [];
  for (let change = tracker.next(); change !== undefined; change = tracker.next()) {
    reported.push(`${change.path} ${change.status} ${change.since}`);
  }
  return reported;
}

describe("LivenessTracker", () => {
  it("reports each change between alive and dead once, with the time it was seen", () => {
    const tracker = new LivenessTracker(0);
    tracker.seen("/a", stat({ czxid: 1 }), 10);
    expect(changes(tracker, 10)).toEqual(["/a alive 10"]);
    tracker.seen("/a", stat({ czxid: 1 }), 20);
    expect(changes(tracker, 20)).toEqual([]);
    tracker.gone("/a", 30);
    expect(changes(tracker, 31)).toEqual(["/a dead 30"]);
    tracker.gone("/a", 40);
    tracker.seen("/a", stat({ czxid: 2 }), 41);
    expect(changes(tracker, 41)).toEqual(["/a alive 41"]);
  });

  it("reports a znode that never existed as dead, regardless of graceMs", () => {
    const tracker = new LivenessTracker(1_000);
    tracker.gone("/a", 10);
    expect(tracker.next()).toEqual({ path: "/a", status: "dead", since: 10, stat: undefined });
  });

  it("reports an unreadable znode as alive, and no change when it becomes readable", () => {
    const tracker = new LivenessTracker(0);
    tracker.seen("/a", undefined, 10);
    expect(tracker.next()).toEqual({ path: "/a", status: "alive", since: 10, stat: undefined });
    tracker.seen("/a", stat({ czxid: 1 }), 20);
    tracker.seen("/a", undefined, 30);
    expect(changes(tracker, 30)).toEqual([]);
    tracker.gone("/a", 40);
    tracker.seen("/a", undefined, 50);
    expect(changes(tracker, 50)).toEqual(["/a alive 50"]);
  });

  it("reports alive with a new start time when the znode is replaced", () => {
    const tracker = new LivenessTracker(0);
    tracker.seen("/a", stat({ czxid: 1 }), 10);
    changes(tracker, 10);
    tracker.seen("/a", stat({ czxid: 2 }), 20);
    expect(changes(tracker, 20)).toEqual(["/a alive 20"]);
  });

  it("skips a change that is superseded before it is reported", () => {
    const tracker = new LivenessTracker(0);
    tracker.seen("/a", stat({ czxid: 1 }), 10);
    changes(tracker, 10);
    tracker.gone("/a", 20);
    tracker.seen("/a", stat({ czxid: 2 }), 30);
    expect(changes(tracker, 30)).toEqual(["/a alive 30"]);
  });

  it("reports a deleted znode as suspected for graceMs, and then as dead since its deletion", () => {
    const tracker = new LivenessTracker(100);
    tracker.seen("/a", stat({ czxid: 1 }), 0);
    tracker.seen("/b", stat({ czxid: 2 }), 0);
    changes(tracker, 0);
    expect(tracker.nextDeathAt).toBeUndefined();
    tracker.gone("/a", 50);
    tracker.gone("/b", 70);
    expect(changes(tracker, 70)).toEqual(["/a suspected 50", "/b suspected 70"]);
    expect(tracker.nextDeathAt).toBe(150);
    tracker.seen("/b", stat({ czxid: 3 }), 80);
    expect(changes(tracker, 149)).toEqual(["/b alive 80"]);
    expect(changes(tracker, 150)).toEqual(["/a dead 50"]);
    expect(tracker.nextDeathAt).toBeUndefined();
  });

  it("reports live processes as suspected while the view is stale, then restores their original start time", () => {
    const tracker = new LivenessTracker(0);
    tracker.seen("/a", stat({ czxid: 1 }), 0);
    tracker.seen("/b", stat({ czxid: 2 }), 0);
    tracker.gone("/c", 0);
    changes(tracker, 0);
    tracker.setCertain(false, 10);
    tracker.setCertain(false, 15);
    expect(changes(tracker, 15)).toEqual(["/a suspected 10", "/b suspected 10"]);
    tracker.gone("/b", 20);
    tracker.setCertain(true, 20);
    expect(changes(tracker, 20)).toEqual(["/b dead 20", "/a alive 0"]);
  });

  it("confirmDeath() ignores a read that began before the process returned and left again", () => {
    const tracker = new LivenessTracker(100);
    tracker.seen("/a", stat({ czxid: 1 }), 0);
    tracker.gone("/a", 0);
    tracker.seen("/a", stat({ czxid: 2 }), 110);
    tracker.gone("/a", 120);
    tracker.confirmDeath("/a", 100);
    expect(changes(tracker, 130)).toEqual(["/a suspected 120"]);
  });

  it("forget() drops a path's unreported changes", () => {
    const tracker = new LivenessTracker(0);
    tracker.seen("/a", stat({ czxid: 1 }), 0);
    tracker.gone("/a", 1);
    tracker.forget("/a");
    expect(changes(tracker, 1)).toEqual([]);
    expect(tracker.nextDeathAt).toBeUndefined();
  });
});
