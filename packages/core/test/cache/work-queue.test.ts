import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { WorkQueue } from "../../src/cache/work-queue.ts";
import { settle } from "../watch/fake-link.ts";

let started: string[];
let rounds: number;
let idle: number;
let open: Map<string, { finish(): Promise<void>; fail(): Promise<void> }>;
let queue: WorkQueue<"read" | "list">;

function make(concurrency = 2): void {
  started = [];
  rounds = 0;
  idle = 0;
  open = new Map();
  queue = new WorkQueue({
    concurrency,
    retryingChanged: () => {},
    roundDone: () => rounds++,
    idle: () => idle++,
    work: (kind, path) =>
      new Promise((resolve, reject) => {
        started.push(`${kind} ${path}`);
        open.set(path, {
          finish: () => (resolve(), settle()),
          fail: () => (reject(new Error("no")), settle()),
        });
      }),
  });
}

beforeEach(() => make());

const finish = (path: string) => open.get(path)?.finish();
const fail = (path: string) => open.get(path)?.fail();

describe("WorkQueue", () => {
  it("starts work immediately and in order, up to its concurrency limit", async () => {
    for (const path of ["/a", "/b", "/c", "/d"]) queue.add("read", path, false);
    expect(started).toEqual(["read /a", "read /b"]);
    await finish("/b");
    expect(started).toEqual(["read /a", "read /b", "read /c"]);
  });

  it("deduplicates queued work, and reruns work that is added again while running", async () => {
    make(1);
    queue.add("read", "/a", false);
    for (let i = 0; i < 3; i++) queue.add("read", "/a", false);
    for (let i = 0; i < 3; i++) queue.add("read", "/b", false);
    await finish("/a");
    await finish("/b");
    await finish("/a");
    await settle();
    expect(started).toEqual(["read /a", "read /b", "read /a"]);
    expect(queue.has("read", "/a")).toBe(false);
  });

  it("currentWork() waits for a rerun that is already due, but not for later work", async () => {
    const done = vi.fn();
    queue.add("read", "/a", false);
    queue.add("read", "/a", false);
    void queue.currentWork().then(done);
    queue.add("read", "/b", false);
    await finish("/a");
    queue.add("read", "/a", false);
    expect(done).not.toHaveBeenCalled();
    await finish("/a");
    expect(done).toHaveBeenCalled();
  });

  it.each(["a retry succeeds", "the queue closes"])("currentWork() waits after a failure until %s", async (end) => {
    const done = vi.fn();
    queue.add("read", "/a", false);
    queue.add("read", "/a", false);
    void queue.currentWork().then(done);
    await fail("/a");
    expect(done).not.toHaveBeenCalled();
    if (end === "the queue closes") queue.close();
    else queue.retryNow();
    await finish("/a");
    expect(done).toHaveBeenCalled();
  });

  it("treats different kinds of work on one path separately", () => {
    queue.add("read", "/a", false);
    queue.add("list", "/a", false);
    expect(started).toEqual(["read /a", "list /a"]);
  });

  it("calls roundDone() when the round's work is done, regardless of other work", async () => {
    make(10);
    queue.add("list", "/a", true);
    queue.add("read", "/other", false);
    queue.add("read", "/b", false);
    queue.add("read", "/b", true);
    await finish("/a");
    expect(rounds).toBe(0);
    await finish("/b");
    // A run that had already started when the round added the work does not count.
    expect(rounds).toBe(0);
    await finish("/b");
    expect(rounds).toBe(1);
    queue.add("read", "/other", true);
    await finish("/other");
    await finish("/other");
    expect(rounds).toBe(2);
  });

  it("retries failed work after the delay, and the round waits for it", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    queue.add("read", "/a", true);
    queue.add("read", "/a", true);
    await fail("/a");
    expect([started.length, rounds]).toEqual([1, 0]);
    vi.advanceTimersToNextTimer();
    expect(started).toEqual(["read /a", "read /a"]);
    await finish("/a");
    expect(rounds).toBe(1);
    vi.advanceTimersByTime(1_000);
    expect(started).toHaveLength(2);
  });

  it("retries failed work immediately on retryNow() or when it is added again", async () => {
    for (const path of ["/a", "/b"]) {
      queue.add("read", path, true);
      await fail(path);
    }
    queue.add("read", "/a", false);
    expect(started.slice(2)).toEqual(["read /a"]);
    queue.retryNow();
    expect(started.slice(3)).toEqual(["read /b"]);
    await finish("/a");
    await finish("/b");
    expect(rounds).toBe(1);
  });

  it("starts no work after close()", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    for (const path of ["/a", "/b", "/c"]) queue.add("read", path, true);
    await fail("/a");
    queue.close();
    queue.add("read", "/d", true);
    await finish("/b");
    await fail("/c");
    vi.advanceTimersByTime(1_000);
    expect(started).toEqual(["read /a", "read /b", "read /c"]);
    expect([rounds, vi.getTimerCount()]).toEqual([0, 0]);
  });

  it("is idle only when no work is queued, running or waiting for a retry", async () => {
    expect(queue.isIdle).toBe(true);
    queue.add("read", "/a", false);
    queue.add("read", "/b", true);
    await finish("/b");
    expect([queue.isIdle, idle]).toEqual([false, 0]);
    queue.add("read", "/a", false);
    await finish("/a");
    expect([queue.isIdle, idle]).toEqual([false, 0]);
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    await fail("/a");
    expect([queue.isIdle, idle]).toEqual([false, 0]);
    await vi.advanceTimersToNextTimerAsync();
    await finish("/a");
    expect([queue.isIdle, idle]).toEqual([true, 1]);
  });
});
