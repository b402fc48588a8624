import os from "node:os";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Connected, DriverSession } from "../../src/driver/driver.ts";
import { DeadlineMonitor } from "../../src/session/deadline-monitor.ts";
import { resetClock } from "../../src/time/clock.ts";
import { fakeTimersForEach } from "../support/open-core.ts";

const info = { negotiatedTimeoutMs: 800, safeTimeoutMs: 800, readOnly: false } as Connected;
const advance = (ms: number) => vi.advanceTimersByTimeAsync(ms);
let monitor: DeadlineMonitor;

fakeTimersForEach();
afterEach(() => monitor.end(0));

/** Connects a monitor that has 600 ms left and does not poll, as if the event loop were blocked. */
function open() {
  let sleptMs = 0;
  vi.spyOn(os, "uptime").mockImplementation(() => (performance.now() + sleptMs) / 1_000);
  resetClock();
  onTestFinished(resetClock);
  const session: { acknowledgedAt: number | undefined } = { acknowledgedAt: performance.now() };
  const events: unknown[] = [];
  monitor = new DeadlineMonitor(session as DriverSession, undefined, {
    passed: () => events.push("passed"),
    recovered: (recovered) => events.push(recovered),
  });
  monitor.connected(info);
  expect(monitor.checkIfOverdue()).toBeUndefined();
  const sleep = (ms: number): void => {
    sleptMs += ms;
    vi.setSystemTime(Date.now() + ms);
  };
  return { session, events, sleep };
}

describe("checkIfOverdue()", () => {
  it("does not compute the deadline again before a clock reaches it", async () => {
    open();
    const validUntil = vi.spyOn(monitor, "validUntil", "get");
    await advance(599);
    expect(monitor.checkIfOverdue()).toBeUndefined();
    expect(validUntil).not.toHaveBeenCalled();
  });

  it("starts one check at the deadline, even if the wall clock was set back", async () => {
    const { events } = open();
    await advance(600);
    vi.setSystemTime(Date.now() - 50);
    const check = monitor.checkIfOverdue();
    expect(monitor.checkIfOverdue()).toBe(check);
    expect(events).toEqual([]);
    await advance(5);
    expect(events).toEqual(["passed"]);
  });

  it("accepts a response that is read only after the current iteration of the event loop", async () => {
    const { session, events } = open();
    await advance(600);
    void monitor.checkIfOverdue();
    // After an I/O callback, the pending immediates run before the event loop reads the socket again.
    setImmediate(() => (session.acknowledgedAt = performance.now()));
    await advance(5);
    expect(events).toEqual([info]);
  });

  it("notices that the machine has slept until the deadline", async () => {
    const { events, sleep } = open();
    sleep(600);
    void monitor.checkIfOverdue();
    await advance(5);
    expect(events).toEqual(["passed"]);
  });

  it("notices a shorter timeout after a reconnect", async () => {
    const { events } = open();
    await advance(300);
    monitor.connected({ ...info, negotiatedTimeoutMs: 400, safeTimeoutMs: 400 });
    void monitor.checkIfOverdue();
    await advance(5);
    expect(events).toEqual(["passed"]);
  });

  it("keeps the deadline if a reconnect is granted a longer timeout than is safe", () => {
    open();
    const { validUntil } = monitor;
    monitor.connected({ ...info, negotiatedTimeoutMs: 8_000, safeTimeoutMs: 800 });
    expect(monitor.validUntil).toBe(validUntil);
  });

  it.each([false, true])("accepts an unconfirmed session only if it is read-only (%s)", async (readOnly) => {
    const { session, events } = open();
    session.acknowledgedAt = undefined;
    monitor.connected({ ...info, readOnly });
    await advance(1_000);
    void monitor.checkIfOverdue();
    await advance(5);
    expect(events).toEqual(readOnly ? [] : ["passed"]);
  });
});

describe("an overdue session with an unread response", () => {
  async function overdue() {
    const { session, events } = open();
    await advance(600);
    const check = monitor.checkIfOverdue();
    session.acknowledgedAt = performance.now();
    return { events, check };
  }

  it("stays overdue across a reconnect, and recovers with the new connection", async () => {
    const { events, check } = await overdue();
    const next = { ...info, negotiatedTimeoutMs: 900 };
    monitor.disconnected();
    monitor.connected(next);
    expect(monitor.checkIfOverdue()).toBe(check);
    expect([monitor.reuseCheck(), monitor.reuseCheck()]).toEqual([false, false]);
    await advance(5);
    expect([events, monitor.checkIfOverdue()]).toEqual([[next], undefined]);
    await advance(700);
    void monitor.checkIfOverdue();
    await advance(5);
    expect(events).toEqual([next, "passed"]);
  });

  it("is polled without a recovery while disconnected", async () => {
    const { events } = await overdue();
    monitor.disconnected();
    await advance(599);
    expect(events).toEqual([]);
    await advance(5);
    expect(events).toEqual(["passed"]);
  });

  it("calls no hook after end()", async () => {
    const { events, check } = await overdue();
    monitor.end(7);
    await advance(5);
    await check;
    expect([events, monitor.validUntil, monitor.checkIfOverdue()]).toEqual([[], 7, undefined]);
  });
});

it("polling continues without a recovery if a response arrives right after the deadline's timer", async () => {
  const { session, events } = open();
  monitor.startPolling();
  await advance(599);
  setTimeout(() => Object.assign(session, { acknowledgedAt: performance.now() }), 1);
  await advance(5);
  expect([events, vi.getTimerCount()]).toEqual([[], 1]);
});

it("reuseCheck() returns true until the wall clock or the acknowledgement changes", () => {
  const { session, sleep } = open();
  const twice = () => [monitor.reuseCheck(), monitor.reuseCheck()];
  expect(twice()).toEqual([false, true]);
  sleep(1);
  expect(twice()).toEqual([false, true]);
  session.acknowledgedAt = undefined;
  expect(twice()).toEqual([false, true]);
});
