import { getEventListeners } from "node:events";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { RunTimeout } from "../../src/recipe/run-timeout.ts";
import { resolveDrainTimeoutMs, waitForCallback, waitForStop } from "../../src/recipe/stop-callback.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const createLogger = () => ({ debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() });

it("resolveDrainTimeoutMs() has no default, and rejects a negative value", () => {
  expect([undefined, 0].map((ms) => resolveDrainTimeoutMs(ms, { op: "run" }))).toEqual([undefined, 0]);
  expect(() => resolveDrainTimeoutMs(-1, { op: "run" })).toThrow("drainTimeoutMs must be");
});

it.each([
  ["ended", "before"],
  ["ended", "during"],
  ["signal", "before"],
  ["signal", "during"],
] as const)("waitForStop() resolves and leaves nothing if %s aborts %s the wait", async (name, when) => {
  const controllers = { ended: new AbortController(), signal: new AbortController() };
  const [ended, signal] = [controllers.ended.signal, controllers.signal.signal];
  if (when === "before") controllers[name].abort();
  const waiting = waitForStop({ ended, signal, limitMs: 100 });
  controllers[name].abort();
  expect(vi.getTimerCount()).toBe(0);
  expect([ended, signal].flatMap((each) => getEventListeners(each, "abort"))).toEqual([]);
  expect(await waiting).toBe(name === "ended");
});

it.each([{}, { ref: false }])("waitForStop(%o) keeps the process alive unless ref is false", async (options) => {
  const setTimer = vi.fn(setTimeout);
  vi.stubGlobal("setTimeout", setTimer);
  const waiting = waitForStop({ ended: new AbortController().signal, limitMs: 100, ...options });
  vi.unstubAllGlobals();
  expect(setTimer.mock.results[0]?.value.hasRef()).toBe(!("ref" in options));
  vi.advanceTimersByTime(100);
  expect(await waiting).toBe(false);
});

it("waitForCallback() warns after drainTimeoutMs", async () => {
  const logger = createLogger();
  const { signal } = new AbortController();
  const waiting = waitForCallback({ ended: signal, sessionEnded: signal, drainTimeoutMs: 9, subject: "x", logger });
  vi.advanceTimersByTime(8);
  expect(logger.warn).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining("of x did not stop within 9 ms"));
  expect(await waiting).toBe(false);
});

it("waitForCallback() repeats its warning every 30 s, and leaves no timer when the session ends", async () => {
  const logger = createLogger();
  const [ended, session] = [new AbortController().signal, new AbortController()];
  const handover = { ended, sessionEnded: session.signal, drainTimeoutMs: undefined, subject: "x", logger };
  const waiting = waitForCallback(handover);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(logger.warn.mock.calls).toEqual(
    [30_000, 60_000].map((ms) => [
      `the callback of x did not stop within ${ms} ms; still waiting for it. To hand over while it runs, set drainTimeoutMs`,
    ]),
  );
  session.abort();
  expect(await waiting).toBe(false);
  expect(vi.getTimerCount()).toBe(0);
});

it("RunTimeout.assertNotExpired() throws at the deadline, even without the timer", () => {
  const timeout = new RunTimeout(50, undefined, "/x");
  timeout.stop();
  vi.advanceTimersByTime(49);
  timeout.assertNotExpired();
  vi.advanceTimersByTime(1);
  expect(() => timeout.assertNotExpired()).toThrow("run /x: timed out after 50 ms");
});

it("waitForCallback() with an infinite drainTimeoutMs warns, and outlasts the session", async () => {
  const logger = createLogger();
  const ended = new AbortController();
  const drainTimeoutMs = resolveDrainTimeoutMs(Number.POSITIVE_INFINITY, { op: "latch" });
  const sessionEnded = AbortSignal.abort();
  const waiting = waitForCallback({ ended: ended.signal, sessionEnded, drainTimeoutMs, subject: "x", logger });
  await vi.advanceTimersByTimeAsync(60_000);
  ended.abort();
  expect([await waiting, logger.warn.mock.calls.length]).toEqual([true, 2]);
});
