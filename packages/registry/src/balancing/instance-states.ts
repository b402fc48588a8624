/**
 * How a pick treats an instance:
 *
 * - `healthy`: it gets its full share.
 * - `ejected`: it is picked only if no other instance can be.
 * - `on trial`: its ejection has ended, but no call has succeeded since. It may still hang, so it gets few calls.
 */
export type InstanceState = "healthy" | "ejected" | "on trial";

/** When an instance's last ejection ends, and when the trial after it ends. Both are 0 without an ejection. */
export interface EjectionTimes {
  ejectedUntil: number;
  trialUntil: number;
}

export function stateAt(now: number, { ejectedUntil, trialUntil }: EjectionTimes): InstanceState {
  if (now < ejectedUntil) return "ejected";
  return now < trialUntil ? "on trial" : "healthy";
}

/** The states of a view's enabled instances, from `now` until the next ejection or trial ends. */
export class InstanceStates {
  readonly #ejected = new Set<string>();
  readonly #unhealthy = new Set<string>();
  readonly #enabled: readonly string[];
  readonly #validFrom: number;
  #validUntil = Number.POSITIVE_INFINITY;

  /**
   * @param limit how many instances may be ejected or on trial. The others count as healthy: first those on trial, and
   *   then those closest to the end of their ejection. Only removals push the ejected ones above the limit.
   */
  constructor(enabled: readonly string[], times: ReadonlyMap<string, EjectionTimes>, limit: number, now: number) {
    this.#enabled = enabled;
    this.#validFrom = now;
    const unhealthy: (EjectionTimes & { readonly path: string })[] = [];
    for (const path of enabled) {
      const own = times.get(path);
      if (own !== undefined && stateAt(now, own) !== "healthy") unhealthy.push({ ...own, path });
    }
    unhealthy.sort((a, b) => b.ejectedUntil - a.ejectedUntil);
    for (const instance of unhealthy.slice(0, limit)) {
      const isEjected = stateAt(now, instance) === "ejected";
      if (isEjected) this.#ejected.add(instance.path);
      this.#unhealthy.add(instance.path);
      this.#validUntil = Math.min(this.#validUntil, isEjected ? instance.ejectedUntil : instance.trialUntil);
    }
  }

  /** The paths of the ejected instances. */
  get ejected(): ReadonlySet<string> {
    return this.#ejected;
  }

  /** The paths of the instances that are ejected or on trial. */
  get unhealthy(): ReadonlySet<string> {
    return this.#unhealthy;
  }

  of(path: string): InstanceState {
    if (!this.#unhealthy.has(path)) return "healthy";
    return this.#ejected.has(path) ? "ejected" : "on trial";
  }

  isValid(enabled: readonly string[], now: number): boolean {
    return enabled === this.#enabled && now >= this.#validFrom && now < this.#validUntil;
  }
}

export const allHealthy: InstanceStates = new InstanceStates([], new Map(), 0, 0);
