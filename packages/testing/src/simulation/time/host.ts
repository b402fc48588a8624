import type { Executor, Schedule, ScheduledEvent } from "./schedule.ts";

/** The wall-clock time at which every world starts, in milliseconds since 1970. */
export const beginningMs = 1_767_225_600_000;

/** The tolerance for floating-point error in clock arithmetic, in milliseconds. */
const roundingMs = 1e-6;

/** The longest time that a program's first turn takes after a freeze, milliseconds. */
const slowTurnMs = 2;

/** @throws RangeError unless the offset is finite */
export function checkClockOffset(offsetMs: number): void {
  if (!Number.isFinite(offsetMs)) throw new RangeError(`offsetMs must be a finite number, got ${offsetMs}`);
}

/** The purpose of a host. The servers of a simulation use neither promises nor ticks. */
export type HostKind = "program" | "server";

/** The state that all hosts share: the simulated time and the order of events. */
export interface Timeline {
  readonly schedule: Schedule;
  now: number;
  /** Calls `run` in the async context of `host`. */
  enter<T>(host: Host, run: () => T): T;
  /** Breaks ties between hosts that have events due at the same time. */
  rankOf(hostId: number, dueAt: number): number;
}

/** A timer on a host's own clock. The host stores the deadline in this object. */
export interface Alarm {
  dueAt: number;
  event: ScheduledEvent | undefined;
  fire(): void;
}

/**
 * Marks a callback as a read from a connection. After a freeze, a host reads its connections in random order, as real
 * servers do.
 */
export function markAsRead(readNext: () => void): () => void {
  return Object.assign(readNext, { isReading: true });
}

/**
 * One process on its own machine, with its own timers and clocks. A frozen host runs nothing, and catches up when it
 * thaws. A dead host never runs again.
 */
export class Host implements Executor {
  readonly name: string;
  readonly id: number;
  readonly isSynchronous: boolean;
  /** How far the wall clock is ahead of the true time, milliseconds. */
  clockOffsetMs = 0;
  readonly #timeline: Timeline;
  readonly #alarms = new Set<Alarm>();
  readonly #onDeath = new Set<() => void>();
  #state: "running" | "frozen" | "dead" = "running";
  #held: (() => void)[] = [];
  /**
   * The end of the current event loop turn. Messages that arrive before then are read before the program's immediates
   * run.
   */
  #turnEndsAt = 0;
  /** The monotonic clock: its value at one simulated time, and its rate. */
  #clock = { at: 0, shows: 1_000, rate: 1 };
  /** How long the machine was suspended, in total. */
  #sleptMs = 0;
  #asleepSince: number | undefined;

  constructor(name: string, id: number, timeline: Timeline, use: HostKind) {
    this.name = name;
    this.id = id;
    this.isSynchronous = use === "server";
    this.#timeline = timeline;
  }

  get isAlive(): boolean {
    return this.#state !== "dead";
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }

  /** The value of `performance.now()`. */
  get monotonicMs(): number {
    const { at, shows, rate } = this.#clock;
    return shows + ((this.#asleepSince ?? this.#timeline.now) - at) * rate;
  }

  /** The time since boot including sleep, like `os.uptime()` but in milliseconds. */
  get uptimeMs(): number {
    return this.monotonicMs + this.#sleptMs;
  }

  /** The value of `Date.now()`. */
  get wallMs(): number {
    return beginningMs + this.uptimeMs + this.clockOffsetMs;
  }

  /** Runs a callback on this host after a simulated delay. */
  after(delayMs: number, run: () => void): ScheduledEvent {
    return this.at(this.#timeline.now + delayMs, run);
  }

  /** Runs a callback on this host at a simulated time. Callbacks for the same time keep their order. */
  at(dueAt: number, run: () => void): ScheduledEvent {
    return this.#timeline.schedule.add(dueAt, this.#timeline.rankOf(this.id, dueAt), this, run);
  }

  /** Schedules or reschedules the alarm, with a delay on this host's monotonic clock. */
  set(alarm: Alarm, delayMs: number): void {
    this.cancel(alarm);
    alarm.dueAt = this.monotonicMs + delayMs;
    this.#alarms.add(alarm);
    this.#arm(alarm);
  }

  cancel(alarm: Alarm): void {
    if (this.#alarms.delete(alarm) && alarm.event !== undefined) alarm.event.run = undefined;
  }

  /** Calls `listener` once when this process dies. @returns a function that removes the listener */
  onDeath(listener: () => void): () => void {
    this.#onDeath.add(listener);
    return () => this.#onDeath.delete(listener);
  }

  kill(): void {
    if (this.#state === "dead") return;
    this.#state = "dead";
    this.#held = [];
    this.#alarms.clear();
    const listeners = [...this.#onDeath];
    this.#onDeath.clear();
    for (const listener of listeners) listener();
  }

  /** Pauses all code on this host while its clocks keep running, like a long garbage collection or SIGSTOP. */
  freeze(): void {
    if (this.#state === "running") this.#state = "frozen";
  }

  /** Suspends the machine, like a sleeping laptop: the monotonic clock stops, and the wall clock keeps running. */
  suspend(): void {
    this.freeze();
    if (this.#state === "frozen") this.#asleepSince ??= this.#timeline.now;
  }

  /** Ends a freeze or a suspension. Overdue events run now, in order, except for reads; see `markAsRead()`. */
  thaw(): void {
    if (this.#state !== "frozen") return;
    this.#state = "running";
    if (this.#asleepSince !== undefined) {
      const shows = this.monotonicMs;
      this.#sleptMs += this.#timeline.now - this.#asleepSince;
      this.#asleepSince = undefined;
      this.#setClock({ at: this.#timeline.now, shows, rate: this.#clock.rate });
    }
    const { now, rankOf } = this.#timeline;
    this.#turnEndsAt = now + (slowTurnMs * rankOf(this.id, now)) / 2 ** 32;
    const held = this.#held;
    this.#held = [];
    const reads = held
      .filter((run) => "isReading" in run)
      .map((run, index) => ({ run, rank: rankOf(index, now) }))
      .sort((a, b) => a.rank - b.rank);
    for (const run of held) this.after(0, "isReading" in run ? (reads.pop()?.run ?? run) : run);
  }

  /** Sets the rate of this host's clocks: 1.01 runs 1% fast. */
  setClockRate(rate: number): void {
    // While the host is suspended, its clock stays at the time of the suspension.
    this.#setClock({ at: this.#asleepSince ?? this.#timeline.now, shows: this.monotonicMs, rate });
  }

  #setClock(clock: { readonly at: number; readonly shows: number; readonly rate: number }): void {
    this.#clock = clock;
    for (const alarm of this.#alarms) this.#arm(alarm);
  }

  #arm(alarm: Alarm): void {
    if (alarm.event !== undefined) alarm.event.run = undefined;
    const { now } = this.#timeline;
    const leftMs = Math.max(0, alarm.dueAt - this.monotonicMs) / this.#clock.rate;
    alarm.event = this.at(leftMs > 0 ? now + leftMs : Math.max(now, this.#turnEndsAt), () => {
      // The alarm may have been rearmed after a suspension, or it may already have fired or been cancelled.
      if (this.monotonicMs >= alarm.dueAt - roundingMs && this.#alarms.delete(alarm)) alarm.fire();
    });
  }

  /** Runs a callback on this host: later if the host is frozen, never if it is dead. */
  enter(run: () => void): void {
    if (this.#state === "dead") return;
    if (this.#state === "frozen") {
      this.#held.push(run);
      return;
    }
    this.within(run);
  }

  /** Calls `run` immediately, even if the host is frozen or dead. Everything that it starts belongs to this host. */
  within<T>(run: () => T): T {
    return this.#timeline.enter(this, run);
  }
}
