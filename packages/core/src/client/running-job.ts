import { AsyncLocalStorage } from "node:async_hooks";
import { noop } from "../runtime/noop.ts";
import { sharedState } from "../runtime/realm.ts";

const current = sharedState("running-job", () => new AsyncLocalStorage<RunningJob>());

/**
 * Work that counts as done when its code ends: the processing of a queue item, or a scheduled run. `client.drain()`
 * lets a job finish, so it does not stop the loops that the job has started either. The job would take their early end
 * for success.
 */
export class RunningJob {
  /** The job whose code started this one. */
  readonly #outer = RunningJob.current();
  #hasEnded = false;
  #listeners: Set<() => void> | undefined;

  /** The innermost job of the asynchronous context that has not ended. */
  static current(): RunningJob | undefined {
    const job = current.getStore();
    return job && job.#running;
  }

  /** Calls `callback` as the job's code. */
  run<Argument, T>(callback: (argument: Argument) => T, argument: Argument): T {
    return current.run(this, callback, argument);
  }

  /** Makes the rest of the calling function the job's code. For a loop body, which is not a callback. */
  enter(): void {
    current.enterWith(this);
  }

  end(): void {
    this.#hasEnded = true;
    for (const listener of this.#listeners ?? []) listener();
    this.#listeners = undefined;
  }

  /**
   * Calls `listener` once this job and all jobs around it have ended, or immediately if they have.
   *
   * @returns a function that cancels the call
   */
  onceEnded(listener: () => void): () => void {
    const job = this.#running;
    if (job === undefined) {
      listener();
      return noop;
    }
    let cancel = (): void => void job.#listeners?.delete(onEnd);
    const onEnd = (): void => {
      cancel = job.onceEnded(listener);
    };
    job.#listeners = (job.#listeners ?? new Set()).add(onEnd);
    return () => cancel();
  }

  get #running(): RunningJob | undefined {
    return this.#hasEnded ? this.#outer && this.#outer.#running : this;
  }
}
