import { type Duration, millisecondsOf } from "./time/duration.ts";
import { checkClockOffset, type Host } from "./time/host.ts";
import type { FaultContext } from "./world-context.ts";

/** One of your programs, running on its own simulated machine. */
export class SimulatedProcess {
  readonly name: string;
  readonly #world: FaultContext;
  readonly #main: () => unknown;
  #host: Host;
  #clockOffsetMs = 0;
  /** Identifies the crash loop in progress. */
  #crashLoop: symbol | undefined;

  constructor(world: FaultContext, name: string, main: () => unknown) {
    this.name = name;
    this.#world = world;
    this.#main = main;
    this.#host = this.#start();
  }

  /** The machine that the program runs on at the moment. */
  get host(): Host {
    return this.#host;
  }

  get isAlive(): boolean {
    return this.#host.isAlive;
  }

  /** Kills the program like SIGKILL: it stops immediately, and the servers see its connections close. */
  kill(): void {
    this.#logEvent("is killed");
    this.#host.kill();
  }

  /** Kills the program if it is alive, and calls `main` again. */
  restart(): void {
    if (this.isAlive) this.kill();
    this.#logEvent("restarts");
    this.#host = this.#start();
  }

  /** Pauses the program until `resume()` while its clocks keep running, like SIGSTOP or a long garbage collection. */
  pause(): void {
    this.#logEvent("is paused");
    this.#host.freeze();
  }

  /** Suspends the machine until `resume()`, like a sleeping laptop: its monotonic clock stops. */
  suspend(): void {
    this.#logEvent("sleeps");
    this.#host.suspend();
  }

  resume(): void {
    if (this.#host.isAlive && !this.#host.isRunning) this.#logEvent("resumes");
    this.#host.thaw();
  }

  /** Sets the speed of the machine's clocks: 1.001 gains a second in 1,000. */
  setClockRate(rate: number): void {
    this.#logEvent(`has a clock that runs at ${rate}`);
    this.#host.setClockRate(rate);
  }

  /**
   * Steps the machine's wall clock to this far ahead of the true time; 0 corrects it. The offset survives restarts and
   * changes no timer.
   *
   * To test another date, pass `Date.parse("2026-03-29T00:00Z") - Date.now()` for each process and each server, before
   * `world.run()`.
   */
  setClockOffset(offsetMs: number): void {
    checkClockOffset(offsetMs);
    this.#logEvent(`has a wall clock that is off by ${offsetMs} ms`);
    this.#clockOffsetMs = offsetMs;
    this.#host.clockOffsetMs = offsetMs;
  }

  /**
   * Kills and restarts the program now, and again after each `uptime`, until `stopCrashLoop()`. Its old sessions live
   * until they time out.
   *
   * @throws RangeError unless `uptime` is positive
   */
  startCrashLoop(uptime: Duration = "1s"): void {
    const uptimeMs = millisecondsOf(uptime);
    if (uptimeMs === 0) throw new RangeError("uptime must be positive, got 0");
    const loop = Symbol();
    this.#crashLoop = loop;
    const crash = (): void => {
      if (this.#crashLoop !== loop) return;
      this.restart();
      this.#world.later(uptimeMs, crash);
    };
    crash();
  }

  /** Ends the crash loop and leaves the program running. */
  stopCrashLoop(): void {
    this.#crashLoop = undefined;
  }

  #logEvent(what: string): void {
    this.#world.eventLog.add(() => `${this.name} ${what}`);
  }

  #start(): Host {
    const host = this.#world.host(this.name);
    host.clockOffsetMs = this.#clockOffsetMs;
    host.onDeath(() => this.#world.network.breakConnections(host));
    host.after(0, () => {
      this.#world.supervise(this.name, this.#main, () => host.isAlive);
    });
    return host;
  }
}
