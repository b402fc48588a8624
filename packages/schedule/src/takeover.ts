import type { Logger } from "@quorate/core";
import { type ContenderNode, elapsedSince, joinPath, pause, ServerClock, timers } from "@quorate/core/internal";
import { ignoreNoNode, isConflict, retryInSession, sortContenders } from "@quorate/core/recipe";
import type { ChangeWatch } from "./change-watch.ts";
import { type Control, controlPath, decodeControl, noControl, pausedSince, pendingTriggers } from "./control.ts";
import { pendingTimes } from "./next-step.ts";
import { isOfNewProcess } from "./seniority.ts";
import type { ScheduleSpec, Times } from "./spec.ts";
import { isRunning, type ScheduleState, type StoredRun } from "./state.ts";
import { isInFuture, type StateStore } from "./state-store.ts";

/** How long the lease holder has to claim a due run, both before and after a waiter's check. */
const claimMs = 250;

/** The maximum number of predecessors that one transaction evicts. */
const maxEvicted = 100;

/** The longest time between two checks of the state and the server clock. */
export const recheckMs = 60_000;

/** The time between two checks while a triggered run is waiting. */
const triggerRecheckMs = 2_000;

export interface Waiter {
  readonly watch: ChangeWatch;
  readonly store: StateStore;
  /** The times of this process's spec, which may replace the stored one between two checks. */
  readonly times: Times;
  readonly logger: Logger;
  /** Whether this process still yields runs to older processes. */
  readonly isNew: () => boolean;
  /** Called at each check with the stored spec and the server time. */
  readonly onSpec: (stored: ScheduleSpec | undefined, now: number) => void;
}

/**
 * Checks after each scheduled time and each trigger that the lease holder has claimed the run, until `signal` aborts.
 * Never rejects.
 *
 * The znode of a dead process stays in the wait queue until its session expires. A crash loop adds such znodes as fast
 * as they expire, and each of them would hold the lease for a while. A waiter therefore evicts predecessors that leave
 * a run unclaimed. This is safe, because a claim is fenced by the lease's znode.
 */
export async function superviseHolder(own: ContenderNode, waiter: Waiter, signal: AbortSignal): Promise<void> {
  const { session, path, queue } = own;
  // A write would count as a sign of life. The znode's creation time gives a lower bound, which is enough here.
  const clock = new ServerClock();
  try {
    await retryInSession(session, () => clock.sample(async () => (await session.get(path)).stat), signal);
  } catch (error) {
    return waiter.logger.debug(`could not read ${path}`, { error });
  }
  for (let delayMs = claimMs, changed: AbortSignal | undefined; ; ) {
    await pause(Math.min(delayMs, recheckMs), signal, changed);
    if (changed?.aborted === true) await pause(claimMs, signal);
    if (signal.aborted) return;
    try {
      changed = waiter.watch.nextChange(session, ["control"]);
      const checkedAt = clock.earliestMs;
      const control = decodeControl(await ignoreNoNode(session.get(controlPath(queue.directory)))) ?? noControl;
      const startedAt = timers.performance.now();
      const node = await ignoreNoNode(session.get(waiter.store.path));
      const state = await waiter.store.observe(node);
      waiter.onSpec(state?.timetable, checkedAt);
      if (node !== undefined && state !== undefined) {
        await evictIdle(own, waiter, { now: checkedAt, startedAt, control, state, version: node.stat.version }, signal);
      }
      const specs = pausedSince(control) === undefined ? [waiter.times, state && pendingTimes(state)] : [];
      const nextAt = Math.min(...specs.map((times) => times?.after(checkedAt - claimMs) ?? Number.POSITIVE_INFINITY));
      delayMs = Math.max(nextAt + claimMs - clock.earliestMs, claimMs);
      if (pendingTriggers(control).length > 0) delayMs = Math.min(delayMs, triggerRecheckMs);
    } catch (error) {
      if (session.signal.aborted) return;
      waiter.logger.debug(`could not check the predecessors of ${path}`, { error });
      // A predecessor has expired or made its claim since the check.
      delayMs = isConflict(error) ? 0 : 2 * claimMs;
    }
  }
}

/** A run that has timed out is recorded as failed while its callback may still be running. */
function mayBeActive(record: StoredRun): boolean {
  return isRunning(record) || record.outcome === "failed";
}

/** What a waiter has read in one check. */
interface Check {
  /** The server time of the check. */
  readonly now: number;
  /** The monotonic time at which the read of the state began. */
  readonly startedAt: number;
  readonly control: Control;
  readonly state: ScheduleState;
  /** The version of the `state` znode. */
  readonly version: number;
}

async function evictIdle(
  own: ContenderNode,
  { store, logger, isNew }: Waiter,
  { now, startedAt, control, state, version }: Check,
  signal: AbortSignal,
): Promise<void> {
  const { session, queue, name } = own;
  const isPaused = pausedSince(control) !== undefined;
  const scheduledAt = isPaused ? undefined : pendingTimes(state)?.after(state.settledUntil.getTime());
  const triggeredAt = pendingTriggers(control)[0]?.at;
  const dueAt = Math.min(scheduledAt ?? Number.POSITIVE_INFINITY, triggeredAt ?? Number.POSITIVE_INFINITY);
  if (dueAt > now && triggeredAt === undefined && !isInFuture(state, now)) return;

  const names = sortContenders(await session.children(queue.directory), queue.marker).map(
    (contender) => contender.name,
  );
  const [holder, ...others] = names.slice(0, Math.min(Math.max(0, names.indexOf(name)), maxEvicted));
  if (holder === undefined || state.fires.some((record) => record.run === holder && mayBeActive(record))) return;
  const holderPath = joinPath(queue.directory, holder);
  const stat = await session.exists(holderPath);
  // A claim also writes the holder's znode, so a restored state cannot hide a running callback.
  if (stat === undefined || (stat.version !== 0 && Number(stat.mtime) >= dueAt)) return;

  // Slow servers delay the holder's claim as they delayed these reads. Older waiters evict first.
  await pause(Math.max(claimMs, 4 * elapsedSince(startedAt)) + (isNew() ? claimMs : 0), signal);
  if (signal.aborted) return;
  // In a fast crash loop a predecessor expires during every pause.
  const present = new Set(await session.children(queue.directory));
  const eviction = session.transaction().check(own.path).check(store.path, version);
  if (present.has(holder)) eviction.delete(holderPath, { version: stat.version });
  // A new process must not overtake older ones, which may be alive.
  const idle = others.filter((other) => present.has(other) && (!isNew() || isOfNewProcess(other)));
  if (!present.has(holder) && idle.length === 0) return;
  for (const other of idle) eviction.delete(joinPath(queue.directory, other), { version: 0 });
  await eviction.commit();
  logger.warn(`schedule ${queue.directory}: evicted a process that did not claim a due run`);
}
