import { forgetOldest } from "@quorate/core/internal";
import { registrationKey, type ServiceInstance } from "../entry/service-instance.ts";

/** The share that a new instance starts with, like Dubbo's weight of 1 in 100. */
const minShare = 0.01;
/** The number of removed instances whose warm-up is remembered in case they register again. */
const maxRemembered = 4_096;

/**
 * Tracks how long each instance has been enabled, by this process's monotonic clock. Instances that it was never
 * notified of, such as those of the first view, are warm. Pure: callers pass the time from `performance.now()`.
 */
export class WarmUp {
  readonly #durationMs: number;
  /** When the warm-up of each instance began, by path. */
  readonly #since = new Map<string, number>();
  /** The same for removed instances, by registration; `-Infinity` if the instance was warm. */
  readonly #removed = new Map<string, number>();
  /** The beginning of the earliest warm-up, cached until the next change. */
  #earliest: number | undefined;

  constructor(durationMs: number) {
    this.#durationMs = durationMs;
  }

  /**
   * Records a change of one znode. An instance that was drained warms up again when it is enabled.
   *
   * @param isRecreated whether `before` and `after` belong to different znodes
   */
  onChange(
    path: string,
    before: ServiceInstance | undefined,
    after: ServiceInstance | undefined,
    isRecreated: boolean,
    now: number,
  ): void {
    const [oldKey, newKey] = [registrationKey(before), registrationKey(after)];
    if (before?.enabled && after?.enabled && !isRecreated && oldKey === newKey) return;
    if (before?.enabled && isRecreated && oldKey !== undefined) this.#remember(oldKey, path);
    this.#since.delete(path);
    this.#earliest = undefined;
    // A process that has only lost its session is as warm as it was.
    if (after?.enabled) this.#since.set(path, (newKey === undefined ? undefined : this.#removed.get(newKey)) ?? now);
    if (newKey !== undefined) this.#removed.delete(newKey);
  }

  /**
   * The fraction of its usual picks that an instance gets, relative to the warmest instance.
   *
   * @param enabledCount the number of enabled instances
   */
  share(path: string, enabledCount: number, now: number): number {
    const own = this.#progress(this.#since.get(path), now);
    if (own === 1 || this.#since.size < enabledCount) return own;
    this.#earliest ??= [...this.#since.values()].reduce((a, b) => Math.min(a, b));
    return own / this.#progress(this.#earliest, now);
  }

  #remember(key: string, path: string): void {
    this.#removed.set(key, this.#since.get(path) ?? Number.NEGATIVE_INFINITY);
    forgetOldest(this.#removed, maxRemembered);
  }

  #progress(since: number | undefined, now: number): number {
    return since === undefined ? 1 : Math.min(1, Math.max(minShare, (now - since) / this.#durationMs));
  }
}
