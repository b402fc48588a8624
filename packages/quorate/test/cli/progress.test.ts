import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Progress } from "../../src/cli/progress.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A fake stream. `read()` returns the writes since the previous call. */
function screen(about: { readonly isTTY: boolean; readonly columns?: number }) {
  const written: string[] = [];
  return { ...about, write: (text: string) => void written.push(text), read: () => written.splice(0) };
}

function work(): { readonly done: Promise<void>; end(): void; fail(error: Error): void } {
  let [end, fail]: [() => void, (error: Error) => void] = [() => {}, () => {}];
  const done = new Promise<void>((resolve, reject) => {
    [end, fail] = [resolve, reject];
  });
  return { done, end, fail };
}

test("Progress prints one line per wait after a second when stderr is not a terminal", async () => {
  const out = screen({ isTTY: false });
  const progress = new Progress(out);
  const [short, long] = [work(), work()];
  const first = progress.during("short", short.done);
  await vi.advanceTimersByTimeAsync(999);
  short.end();
  await first;
  const second = progress.during("long\x1b[2J", long.done);
  await vi.advanceTimersByTimeAsync(999);
  expect(out.read()).toEqual([]);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(out.read()).toEqual(["long\\x1b[2J ...\n"]);
  long.fail(new Error("of the work"));
  await expect(second).rejects.toThrow("of the work");
  expect(out.read()).toEqual([]);
  expect(vi.getTimerCount()).toBe(0);
});

test("Progress counts seconds on one terminal line, and erases it for other output and at the end", async () => {
  const out = screen({ isTTY: true, columns: 20 });
  const progress = new Progress(out);
  const one = work();
  const waiting = progress.during("waiting for somebody", one.done);
  await vi.advanceTimersByTimeAsync(2000);
  // The line must not fill the row, or it would wrap and could not be erased.
  expect(out.read()).toEqual(["\r\x1b[2Kwaiting for s (1 s)", "\r\x1b[2Kwaiting for s (2 s)"]);
  progress.clear();
  progress.clear();
  expect(out.read()).toEqual(["\r\x1b[2K"]);
  await vi.advanceTimersByTimeAsync(1000);
  expect(out.read()).toEqual(["\r\x1b[2Kwaiting for s (3 s)"]);
  one.end();
  await waiting;
  expect(out.read()).toEqual(["\r\x1b[2K"]);
  expect(vi.getTimerCount()).toBe(0);
});

test("Progress does not truncate a short line if the terminal reports a width of 0", async () => {
  const out = screen({ isTTY: true, columns: 0 });
  const one = work();
  const waiting = new Progress(out).during("waiting for somebody", one.done);
  await vi.advanceTimersByTimeAsync(1000);
  expect(out.read()).toEqual(["\r\x1b[2Kwaiting for somebody (1 s)"]);
  one.end();
  await waiting;
});

test("Progress reports the inner wait if two nested waits start together", async () => {
  const out = screen({ isTTY: false });
  const progress = new Progress(out);
  const inner = work();
  const all = progress.during("outer", () => progress.during("inner", inner.done));
  await vi.advanceTimersByTimeAsync(1000);
  expect(out.read()).toEqual(["inner ...\n"]);
  inner.end();
  await all;
});

test("Progress times the innermost wait from its own start", async () => {
  const out = screen({ isTTY: false });
  const progress = new Progress(out);
  const [outer, inner, endless] = [work(), work(), work()];
  const all = progress.during("outer", outer.done);
  await vi.advanceTimersByTimeAsync(900);
  const within = progress.during("inner", inner.done);
  await vi.advanceTimersByTimeAsync(900);
  expect(out.read()).toEqual([]);
  await vi.advanceTimersByTimeAsync(100);
  expect(out.read()).toEqual(["inner ...\n"]);
  inner.end();
  await within;
  // A wait without a label is never reported.
  const silent = progress.during(undefined, endless.done);
  await vi.advanceTimersByTimeAsync(60_000);
  endless.end();
  await silent;
  await vi.advanceTimersByTimeAsync(999);
  expect(out.read()).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  expect(out.read()).toEqual(["outer ...\n"]);
  outer.end();
  await all;
});
