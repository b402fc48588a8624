import os from "node:os";
import { sharedState } from "../runtime/realm.ts";
import { isSimulated } from "./simulation-scope.ts";
import { timers } from "./timers.ts";

/**
 * The monotonic clock, `performance.now()`, stands still on Linux and macOS while the machine is suspended. The servers' clocks go on, so that a
 * session can be over though hardly any time seems to have passed. This module notices the lost time.
 *
 * The wall clock is cheap to read and gives the hint: after a sleep it has moved further than the monotonic one. But people and time servers can set
 * it. So the time since boot decides: it counts sleep, and nobody sets it. If the host froze the whole machine (a paused virtual machine), none of
 * the three clocks shows it.
 */

interface Sleep {
  /** `performance.now()` of the last look before the sleep and of the first one after it. In virtual time both can be the same. */
  readonly lastAwakeAt: number;
  readonly noticedAt: number;
  readonly ms: number;
}

/** A shorter gap does not count as sleep. Milliseconds. */
const noticeableMs = 100;

/** macOS tells the time since boot in whole seconds. A difference below this can be rounding. Milliseconds. */
const roundingMs = 2_000;

/** The module compares two clocks only if the thread did not halt between the two readings. Milliseconds. */
const atOnceMs = 20;

/** A session's deadline depends on the time since its last answer, and few sleeps fit into that time. */
const maxSleeps = 16;

/** The last readings of one machine's clocks. */
export interface ClockMemory {
  sleeps: readonly Sleep[];
  monotonic: () => number;
  lastLookAt: number;
  /** How far the wall clock is ahead of the monotonic one. */
  wallAhead: number;
  uptimeAhead: number;
}

/** A simulation has clocks of its own, which say nothing about the real ones. */
const memories = sharedState<{ real?: ClockMemory; simulated?: ClockMemory }>("clock-memories", () => ({}));

function currentMemory(): ClockMemory {
  return isSimulated() ? (memories.simulated ??= firstLook()) : (memories.real ??= firstLook());
}

/**
 * `performance.now()`, after a check whether the machine has slept. Use it for moments that go to `asleepSince()` later: a request that leaves after
 * waking must not count as sent before the sleep.
 */
export function now(): number {
  const memory = currentMemory();
  const at = timers.performance.now();
  const ahead = wallClockMs() - at;
  const isMoved = Math.abs(ahead - memory.wallAhead) >= noticeableMs;
  if (isMoved || timers.performance.now !== memory.monotonic) compareWithUptime(memory, at, ahead);
  memory.lastLookAt = at;
  return at;
}

/** How long the machine has slept since `at`, a moment by `performance.now()`. Milliseconds. */
export function asleepSince(at: number): number {
  now();
  return knownSleepSince(at);
}

function knownSleepSince(at: number): number {
  let ms = 0;
  for (const sleep of currentMemory().sleeps) if (at < sleep.noticedAt || at <= sleep.lastAwakeAt) ms += sleep.ms;
  return ms;
}

/** How much time has passed since `at`, a moment by `performance.now()`, sleep included. Milliseconds. */
export function elapsedSince(at: number): number {
  return asleepSince(at) + timers.performance.now() - at;
}

/** How much time lies between two moments by `now()`, sleep included. Milliseconds. */
export function elapsedBetween(from: number, to: number): number {
  return to - from + knownSleepSince(from) - knownSleepSince(to);
}

/** Forgets all readings. Call it after clocks were replaced or restored: readings of the old clocks say nothing about the new ones. */
export function resetClock(): void {
  swapClockMemory(undefined);
}

/**
 * Switches to another machine in a simulation of several, whose clocks stand still and run on their own. @returns the memory of the machine before
 */
export function swapClockMemory(next: ClockMemory | undefined): ClockMemory {
  const before = currentMemory();
  memories[isSimulated() ? "simulated" : "real"] = next ?? firstLook();
  return before;
}

function firstLook(): ClockMemory {
  const lastLookAt = timers.performance.now();
  return {
    sleeps: [],
    monotonic: timers.performance.now,
    lastLookAt,
    wallAhead: wallClockMs() - lastLookAt,
    uptimeAhead: uptimeAheadNow(),
  };
}

function compareWithUptime(memory: ClockMemory, at: number, ahead: number): void {
  const { uptimeAhead, lastLookAt, monotonic, sleeps } = memory;
  memory.uptimeAhead = uptimeAheadNow();
  memory.wallAhead = ahead;
  const lostMs = memory.uptimeAhead - uptimeAhead;
  // Monotonic clocks do not go back: a test has installed its own, or has removed it again.
  const isOtherClock = at < lastLookAt || (at === lastLookAt && timers.performance.now !== monotonic);
  memory.monotonic = timers.performance.now;
  if (isOtherClock || lostMs < -roundingMs) memory.sleeps = [];
  else if (lostMs >= noticeableMs)
    memory.sleeps = [...sleeps.slice(1 - maxSleeps), { lastAwakeAt: lastLookAt, noticedAt: at, ms: lostMs }];
}

/** Milliseconds since 1970: for times that people read, and a hint that the machine has slept. No deadline is made of it. */
export function wallClockMs(): number {
  // oxlint-disable-next-line no-restricted-globals -- see above
  return Date.now();
}

function uptimeAheadNow(): number {
  for (;;) {
    const before = timers.performance.now();
    const ahead = os.uptime() * 1000 - before;
    if (timers.performance.now() - before < atOnceMs) return ahead;
  }
}

/**
 * How much earlier than the server the client gives up a session, milliseconds. Default a quarter of its timeout. At most three quarters, as the
 * servers may grant less than the client asked for: an idle session has to outlive the sixth of it that lies between two pings.
 *
 * A server counts a session's timeout from the last request it saw, which is never before that request was sent. But a follower tells the leader,
 * which does the counting, of its clients only when the leader pings it, every half tick (org.apache.zookeeper.server.quorum.Leader); if it dies in
 * between, the leader may count from half a tick earlier. A session timeout is at least two ticks, so half a tick is at most a quarter of it.
 */
export function marginOf(negotiatedTimeoutMs: number, askedMs: number = negotiatedTimeoutMs / 4): number {
  return Math.min(askedMs, (negotiatedTimeoutMs * 3) / 4);
}

/**
 * The moment, by `performance.now()`, from which the session may be over at the server. The time that the machine has slept counts too.
 *
 * @param acknowledgedAt when the last acknowledged request was *sent*; the moment of its answer, or of noticing a disconnection, would be too late
 */
function sessionDeadline(acknowledgedAt: number, negotiatedTimeoutMs: number, marginMs: number): number {
  return acknowledgedAt + negotiatedTimeoutMs - marginMs - asleepSince(acknowledgedAt);
}

/**
 * The moment, by `performance.now()`, up to which the session is certain to live. After a silence the leader may still count from its start.
 * It has heard of that request, so a tenth of the margin is enough there, for clocks that drift.
 */
export function certainUntil(
  {
    acknowledgedAt,
    silentFrom,
  }: { readonly acknowledgedAt: number | undefined; readonly silentFrom?: number | undefined },
  negotiatedTimeoutMs: number,
  marginMs: number,
): number {
  if (acknowledgedAt === undefined) return Number.NEGATIVE_INFINITY;
  const usual = sessionDeadline(acknowledgedAt, negotiatedTimeoutMs, marginMs);
  if (silentFrom === undefined) return usual;
  return Math.min(usual, sessionDeadline(silentFrom, negotiatedTimeoutMs, marginMs / 10));
}
