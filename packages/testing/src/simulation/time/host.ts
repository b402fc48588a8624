import { type ClockMemory, swapClockMemory } from "@quorate/core/internal";
import type { Occurrence, Place, Schedule } from "./schedule.ts";

/** The moment at which every world begins, by its wall clocks: milliseconds since 1970. */
export const beginningMs = 1_767_225_600_000;

/** The rounding error that sums of clocks can have, milliseconds. */
const roundingMs = 1e-6;

/** The longest time that a program's first turn takes after a freeze, milliseconds. */
const slowTurnMs = 2;

/** @throws RangeError unless the offset is finite */
export function checkClockOffset(offsetMs: number): void {
  if (!Number.isFinite(offsetMs)) throw new RangeError(`offsetMs must be a finite number, got ${offsetMs}`);
}

/** The purpose of a host. The servers of a simulation use neither promises nor ticks. */
export type Use = "program" | "server";

/** The state that hosts share: the time of the world, and the host that runs now. */
export interface Timeline {
  readonly schedule: Schedule;
  now: number;
  /** The host whose code runs. An occurrence and all its promise reactions belong to one host. */
  current: Host;
  /** The program that ran last. Clients remember its clocks; servers do not ask for them. */
  lastProgram: Host;
  /** Decides the order of hosts that have something due at the same moment. */
  rankOf(hostId: number, dueAt: number): number;
}

/** Something that is due by a host's own clock. The host stores its time in this object. */
export interface Alarm {
  dueAt: number;
  occurrence: Occurrence | undefined;
  ring(): void;
}

/** Marks the function that reads the next message of a connection. After a freeze a host reads its connections in any order, as real servers do. */
export function reading(readNext: () => void): () => void {
  return Object.assign(readNext, { isReading: true });
}

/**
 * One process on a machine of its own, with its schedule and its clocks. While it is frozen nothing happens there; everything due happens
 * when it thaws. Once it is dead nothing ever happens there again.
 */
export class Host implements Place {
  readonly name: string;
  readonly id: number;
  readonly isPlain: boolean;
  /** How far the wall clock is ahead of the true time, milliseconds. */
  clockOffsetMs = 0;
  readonly #timeline: Timeline;
  readonly #alarms = new Set<Alarm>();
  readonly #onDeath = new Set<() => void>();
  #state: "running" | "frozen" | "dead" = "running";
  #held: (() => void)[] = [];
  /** While a turn of the event loop lasts, messages arrive that the program reads before it comes to its immediates. */
  #turnEndsAt = 0;
  /** The monotonic clock: its value at a moment of the world, and its speed. */
  #clock = { at: 0, shows: 1_000, rate: 1 };
  /** How long the machine was suspended, in total. */
  #sleptMs = 0;
  #asleepSince: number | undefined;
  /** The clock readings that clients of this process remember, while another process runs. */
  #clockMemory: ClockMemory | undefined;

  constructor(name: string, id: number, timeline: Timeline, use: Use) {
    this.name = name;
    this.id = id;
    this.isPlain = use === "server";
    this.#timeline = timeline;
  }

  get isAlive(): boolean {
    return this.#state !== "dead";
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }

  /** Gives the value of `performance.now()`. */
  get monotonicMs(): number {
    const { at, shows, rate } = this.#clock;
    return shows + ((this.#asleepSince ?? this.#timeline.now) - at) * rate;
  }

  /** The time since the machine started, sleep included, as `os.uptime()` has it, but in milliseconds. */
  get uptimeMs(): number {
    return this.monotonicMs + this.#sleptMs;
  }

  /** Gives the value of `Date.now()`. */
  get wallMs(): number {
    return beginningMs + this.uptimeMs + this.clockOffsetMs;
  }

  /** Runs something here after this many milliseconds of the world. */
  after(delayMs: number, run: () => void): Occurrence {
    return this.at(this.#timeline.now + delayMs, run);
  }

  /** Runs something here at a moment of the world. Actions for the same moment keep their order. */
  at(dueAt: number, run: () => void): Occurrence {
    return this.#timeline.schedule.add(dueAt, this.#timeline.rankOf(this.id, dueAt), this, run);
  }

  /** Lets the alarm ring after this many milliseconds of this host's monotonic clock, and cancels its earlier time. */
  set(alarm: Alarm, delayMs: number): void {
    this.callOff(alarm);
    alarm.dueAt = this.monotonicMs + delayMs;
    this.#alarms.add(alarm);
    this.#arm(alarm);
  }

  callOff(alarm: Alarm): void {
    if (this.#alarms.delete(alarm) && alarm.occurrence !== undefined) alarm.occurrence.run = undefined;
  }

  /** Calls `tell` once when this process dies. @returns a function that takes this back */
  onDeath(tell: () => void): () => void {
    this.#onDeath.add(tell);
    return () => this.#onDeath.delete(tell);
  }

  kill(): void {
    if (this.#state === "dead") return;
    this.#state = "dead";
    this.#held = [];
    this.#alarms.clear();
    const told = [...this.#onDeath];
    this.#onDeath.clear();
    for (const tell of told) tell();
  }

  /** Stops all code here while time goes on: a long pause of the garbage collector, or SIGSTOP. */
  freeze(): void {
    if (this.#state === "running") this.#state = "frozen";
  }

  /** Puts the machine to sleep, as a laptop sleeps: the monotonic clock stands still, the wall clock goes on. */
  suspend(): void {
    this.freeze();
    if (this.#state === "frozen") this.#asleepSince ??= this.#timeline.now;
  }

  /** Ends a freeze or a sleep. Everything that came due meanwhile happens now: in order, but see `reading()`. */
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

  /** Sets the speed of this host's clocks: 1.01 gains a hundredth. */
  setClockRate(rate: number): void {
    // While the host sleeps, its clock stands at the moment when it fell asleep.
    this.#setClock({ at: this.#asleepSince ?? this.#timeline.now, shows: this.monotonicMs, rate });
  }

  #setClock(clock: { readonly at: number; readonly shows: number; readonly rate: number }): void {
    this.#clock = clock;
    for (const alarm of this.#alarms) this.#arm(alarm);
  }

  #arm(alarm: Alarm): void {
    if (alarm.occurrence !== undefined) alarm.occurrence.run = undefined;
    const { now } = this.#timeline;
    const leftMs = Math.max(0, alarm.dueAt - this.monotonicMs) / this.#clock.rate;
    alarm.occurrence = this.at(leftMs > 0 ? now + leftMs : Math.max(now, this.#turnEndsAt), () => {
      // The alarm may be armed once more, if its host has slept meanwhile. It may also have rung already, or be called off.
      if (this.monotonicMs >= alarm.dueAt - roundingMs && this.#alarms.delete(alarm)) alarm.ring();
    });
  }

  /** Runs something here: later if this host is frozen, never if it is dead. */
  enter(run: () => void): void {
    if (this.#state === "dead") return;
    if (this.#state === "frozen") {
      this.#held.push(run);
      return;
    }
    const timeline = this.#timeline;
    timeline.current = this;
    if (!this.isPlain && timeline.lastProgram !== this) {
      timeline.lastProgram.#clockMemory = swapClockMemory(this.#clockMemory);
      timeline.lastProgram = this;
    }
    run();
  }
}
