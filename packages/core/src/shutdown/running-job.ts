import { AsyncLocalStorage } from "node:async_hooks";
import { nestingStorage } from "../runtime/application-context.ts";
import { noop } from "../runtime/noop.ts";
import { sharedState } from "../runtime/realm.ts";

/** Before Node.js 24, its first use slows every `await` of the process by under a microsecond. */
const context = sharedState("running-jobs", () => nestingStorage(new AsyncLocalStorage<readonly RunningJob[]>()));

/**
 * Work that counts as done when its code ends: the processing of a queue item, or a scheduled run. `client.drain()`
 * lets a job finish, so it does not stop the loops that the job has started either. The job would take their early end
 * for success.
 */
export class RunningJob {
  /** The drain of the job's client. */
  readonly drain: object;
  #hasEnded = false;
  #listeners: Set<() => void> | undefined;

  constructor(drain: object) {
    this.drain = drain;
  }

  /** The jobs of the asynchronous context that have not ended, outermost first. */
  static enclosing(): readonly RunningJob[] {
    return context.getStore()?.filter((job) => !job.#hasEnded) ?? [];
  }

  /**
   * Calls `listener` once all these jobs have ended, or immediately if they have.
   *
   * @returns a function that cancels the call
   */
  static onceEnded(jobs: readonly RunningJob[], listener: () => void): () => void {
    const check = (): void => {
      if (jobs.every((job) => job.#hasEnded)) listener();
    };
    for (const job of jobs) if (!job.#hasEnded) job.#listeners = (job.#listeners ?? new Set()).add(check);
    check();
    return () => {
      for (const job of jobs) job.#listeners?.delete(check);
    };
  }

  /**
   * Call it before the `await` after which `enter()` is called. Before Node.js 24, promises get contexts only after the
   * first use of an AsyncLocalStorage. All earlier promises share one, so `enter()` would affect unrelated tasks.
   */
  static enableContexts(): void {
    context.run([], noop);
  }

  /** Calls `callback` as the job's code. */
  run<Argument, T>(callback: (argument: Argument) => T, argument: Argument): T {
    return context.run([...RunningJob.enclosing(), this], callback, argument);
  }

  /** Makes the rest of the calling function the job's code. For a loop body, which is not a callback. */
  enter(): void {
    context.enterWith([...RunningJob.enclosing().filter((job) => job !== this), this]);
  }

  end(): void {
    this.#hasEnded = true;
    for (const listener of this.#listeners ?? []) listener();
    this.#listeners = undefined;
  }
}
