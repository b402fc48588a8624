import type { Client, Data, Session, Stat } from "@quorate/core";
import {
  cleanupTimeoutMs,
  elapsedSince,
  type NodeLease,
  nodeName,
  pause,
  ServerClock,
  statAt,
  timers,
} from "@quorate/core/internal";
import {
  acquireLease,
  type CallOptions,
  retryAcrossSessions,
  retryOnConnectionLoss,
  retryTransient,
  withDeadline,
} from "@quorate/core/recipe";
import { nextStep, type ScheduleSettings } from "./next-step.ts";
import { type CallbackResult, invoke, type ScheduledRun } from "./scheduled-run.ts";
import { marker, Seniority } from "./seniority.ts";
import { timesOf } from "./spec.ts";
import type { RunOutcome } from "./state.ts";
import { StateStore } from "./state-store.ts";
import { recheckMs, superviseHolder } from "./takeover.ts";
import { instant } from "./wall-clock.ts";

interface Job {
  readonly client: Client;
  readonly path: string;
  readonly id: string;
  readonly settings: ScheduleSettings;
  readonly callback: (run: ScheduledRun) => unknown;
  readonly signal: AbortSignal | undefined;
}

/** One call of `run()`. It uses server time and monotonic time, never the local wall clock. */
export class Participant {
  readonly #job: Job;
  readonly #store: StateStore;
  readonly #clock = new ServerClock();
  readonly #seniority = new Seniority();
  /** The scheduled time of the last callback that lost the lease by blocking the event loop. */
  #blockedAt: number | undefined;
  #isExhausted = false;

  constructor(job: Job) {
    this.#job = job;
    this.#store = new StateStore(job.client, job.path, job.settings.timetable);
  }

  /**
   * Acquires the lease, waits for the next scheduled time and runs the callback. Returns early if the caller's signal
   * aborts.
   */
  async runNext(): Promise<void> {
    const { client, path, signal } = this.#job;
    await using lease = await withDeadline(
      { signal },
      { op: "run", path },
      (inner) => retryAcrossSessions(client, inner.signal, (session) => this.#acquire(session, inner.signal)),
      (late) => late[Symbol.asyncDispose](),
      cleanupTimeoutMs(client),
    );
    const at = await this.#claim(lease);
    if (at !== undefined) await this.#run(lease, at);
  }

  async #acquire(session: Session, signal: AbortSignal | undefined): Promise<NodeLease | undefined> {
    const { client, path, id, settings } = this.#job;
    const { logger } = client;
    const waiting = new AbortController();
    try {
      return await acquireLease(
        session,
        { directory: path, marker },
        {
          name: this.#seniority.nameIn(session),
          data: id,
          subject: `schedule ${path}`,
          resource: { kind: "schedule", path },
          onSuspended: "hold-until-deadline",
          logger,
          signal,
          isLong: true,
          onWait: (contender) => {
            if (contender === undefined) return;
            const times = timesOf(settings.timetable, { op: "run", path });
            void superviseHolder(
              contender,
              { store: this.#store, times, logger, isNew: () => this.#seniority.isNew(session) },
              waiting.signal,
            );
          },
        },
      );
    } finally {
      waiting.abort();
    }
  }

  /**
   * Waits for the next scheduled time and claims it. Returns undefined if the caller's signal aborts first, or if this
   * process yields to an older one.
   */
  async #claim(lease: NodeLease): Promise<Date | undefined> {
    const { client, path, id, settings, signal } = this.#job;
    const clock = this.#clock;
    const acquiredAt = timers.performance.now();
    const shouldYield = (): Promise<boolean> => this.#seniority.shouldYield(client.session, path);
    if (await shouldYield()) return undefined;
    // The virtual machine may have been paused since the last sample, and no local clock would show that.
    await retryOnConnectionLoss(() => clock.sample(() => this.#touch(lease)));
    const run = nodeName(lease.path);
    while (signal?.aborted !== true) {
      const holder = {
        run,
        // The caller's signal must not cancel a claim: if the claim was applied but its response discarded, the run
        // would be lost.
        signal: lease.signal,
        since: clock.latestMs - elapsedSince(acquiredAt),
        now: () => clock.earliestMs,
        set: async (data: Data, version: number, callOptions: CallOptions) =>
          statAt(
            await lease.transaction().set(this.#store.path, data, { version }).set(lease.path, id).commit(callOptions),
            0,
          ),
      };
      const step = await this.#store.update(holder, (state) => {
        const now = clock.earliestMs;
        return nextStep(state, { ...settings, since: Math.floor(now - this.#seniority.ageMs), now, by: id, run });
      });
      if (step?.kind === "run") return step.at;
      if (step?.kind === "wait") await this.#waitUntil(step.until, lease);
      lease.assertHeld();
      if (step?.kind === "wait" && (await shouldYield())) break;
    }
    return undefined;
  }

  /** Waits until this server time, but at most `recheckMs`, because the server clock may be corrected meanwhile. */
  async #waitUntil(time: number, lease: NodeLease): Promise<void> {
    const { client, path, signal } = this.#job;
    if (time === Number.POSITIVE_INFINITY && !this.#isExhausted) {
      this.#isExhausted = true;
      client.logger.warn(`schedule ${path}: the cron expression has no future time, so nothing will run`);
    }
    const endsAt = timers.performance.now() + recheckMs;
    for (;;) {
      const leftMs = Math.min(time - this.#clock.earliestMs, endsAt - timers.performance.now());
      if (leftMs <= 0) return;
      await pause(Math.ceil(leftMs), signal, lease.signal);
      if (signal?.aborted === true || lease.signal.aborted) return;
      await retryOnConnectionLoss(() => this.#clock.refresh(() => this.#touch(lease)));
    }
  }

  async #touch(lease: NodeLease): Promise<Stat> {
    return statAt(await lease.transaction().set(lease.path, this.#job.id).commit(), 0);
  }

  async #run(lease: NodeLease, at: Date): Promise<void> {
    const { client, path, callback, signal } = this.#job;
    lease.assertHeld();
    const result = await invoke(callback, lease, at);
    const logPrefix = `schedule ${path}: the run of ${at.toISOString()}`;
    if (result.failure !== undefined) {
      // The shutdown of this process interrupted the callback. As after a crash, the next lease holder decides whether
      // to repeat the run.
      if (signal?.aborted === true) return;
      client.logger.error(`${logPrefix} failed`, result.failure);
    }
    const outcome = this.#outcomeOf(result, at);
    if (outcome === "interrupted") return lease.assertHeld();
    if (result.loss !== undefined) {
      client.logger.warn(`${logPrefix} finished after its lease was lost; another run may have overlapped it`);
    }
    const now = (): number => this.#clock.earliestMs;
    const end = { run: nodeName(lease.path), at, outcome, endedAt: instant(now()) };
    await retryTransient(() => this.#store.recordEnd(end, now), {
      client,
      action: `record the end of a run of schedule ${path}`,
      // During a shutdown, the retries continue for as long as the lease is held.
      shouldRetry: () => client.state !== "closed" && !(signal?.aborted === true && lease.signal.aborted),
    });
  }

  #outcomeOf({ failure, loss }: CallbackResult, at: Date): RunOutcome {
    if (loss === undefined) return failure === undefined ? "done" : "failed";
    if (failure === undefined && !loss.isVisible) return "done";
    if (!loss.isBlocked || (failure !== undefined && loss.isVisible)) return "interrupted";
    // The callback may have stopped early. But if it blocks the event loop and loses the lease every time, another
    // attempt will not help.
    if (this.#blockedAt === at.getTime()) return failure === undefined ? "ended" : "failed";
    this.#blockedAt = at.getTime();
    return "interrupted";
  }
}
