import type { Service } from "../discovery/service.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { wasGivenUp } from "./failover-connector.ts";
import { originsOf, type Targets, type UsableTarget } from "./targets.ts";

/** After these errors the port is open, so only one of its workers may have died. */
const resets: ReadonlySet<unknown> = new Set(["ECONNRESET", "EPIPE", "UND_ERR_SOCKET"]);

/**
 * Chooses the instances that one request tries to connect to: up to `attempts`, with different origins, because workers
 * that share a port have an entry each. If a slow handshake was given up for instances that then failed quickly, the
 * request finally returns to the slow instance, which gets the whole connect timeout.
 */
export class Failover {
  /** Why the last instance that was picked could not take the request. */
  error: Error | undefined;
  readonly #service: Service;
  readonly #key: string | undefined;
  readonly #attempts: number;
  readonly #targets: Targets;
  readonly #failed: { path: string; origin: string | undefined; wasReset: boolean }[] = [];
  /** The first instance whose handshake was given up. */
  #slowPath: string | undefined;
  /** Whether the request is on its last attempt, at the slow instance. */
  #isReturning = false;

  constructor(service: Service, key: string | undefined, attempts: number, targets: Targets) {
    this.#service = service;
    this.#key = key;
    this.#attempts = attempts;
    this.#targets = targets;
  }

  /** Returns the instance for the next attempt. Skipping one without a usable URL is not an attempt. */
  pick(): ServiceInstance | undefined {
    if (this.#failed.length === 0 || this.#isReturning) {
      const instance = this.#pick(this.#isReturning ? ({ path }) => path === this.#slowPath : undefined);
      if (instance === undefined) return undefined;
      const target = this.#targets.of(instance);
      if (target.origin !== undefined) return instance;
      this.error = target.error;
      // An ejection would also apply to requests with the other scheme.
      this.#service.report(instance, originsOf(instance).length > 0 ? "cancelled" : "failure");
    }
    return this.#pick((each) => this.#mayTry(each)) ?? this.#pick((each) => this.#mayTry(each, true));
  }

  /** @param picked a result of `pick()` */
  targetOf(picked: ServiceInstance): UsableTarget {
    return this.#targets.of(picked) as UsableTarget;
  }

  /** Whether an origin that has not been tried could take the request if the attempt at `origin` fails. */
  hasOther(origin: string | undefined): boolean {
    if (this.#isReturning || this.#failed.length + 1 >= this.#attempts) return false;
    if (this.#failed.length === 0) return this.#targets.hasSeveralOrigins(this.#service.eligible);
    return this.#service.eligible.some((each) => this.#mayTry(each) && this.#targets.of(each).origin !== origin);
  }

  /** @returns whether to pick again */
  recordFailure(instance: ServiceInstance, error: NodeJS.ErrnoException): boolean {
    if (this.#isReturning) return false;
    this.error = error;
    if (wasGivenUp(error)) this.#slowPath ??= instance.path;
    const { origin } = this.#targets.of(instance);
    const failedQuickly = error.name !== "ConnectTimeoutError";
    this.#isReturning = failedQuickly && this.#slowPath !== undefined && !this.hasOther(origin);
    this.#failed.push({ path: instance.path, origin, wasReset: resets.has(error.code) });
    return this.#isReturning || this.#failed.length < this.#attempts;
  }

  #pick(filter?: (instance: ServiceInstance) => boolean): ServiceInstance | undefined {
    return this.#service.pick({ key: this.#key, filter });
  }

  #mayTry(instance: ServiceInstance, allowsReset = false): boolean {
    const { origin } = this.#targets.of(instance);
    if (origin === undefined || this.#failed.some(({ path }) => path === instance.path)) return false;
    return this.#failed.every((failed) => failed.origin !== origin || (allowsReset && failed.wasReset));
  }
}
