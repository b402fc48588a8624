import type { Service } from "../discovery/service.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";
import { wasGivenUp } from "./failover-connector.ts";

/**
 * Chooses the instances that one request tries to connect to: up to `attempts` different ones. If a slow handshake was
 * given up for instances that then failed quickly, the request finally returns to the slow instance, which gets the
 * whole connect timeout.
 */
export class Failover {
  /** The connection error of the last instance that was tried. */
  error: Error | undefined;
  readonly #service: Service;
  readonly #key: string | undefined;
  readonly #attempts: number;
  readonly #triedPaths = new Set<string>();
  /** The first instance whose handshake was given up. */
  #slowPath: string | undefined;
  /** Whether the request is on its last attempt, at the slow instance. */
  #isReturning = false;

  constructor(service: Service, key: string | undefined, attempts: number) {
    this.#service = service;
    this.#key = key;
    this.#attempts = attempts;
  }

  /** Returns the instance for the next attempt, and counts it as tried. */
  pick(): ServiceInstance | undefined {
    const filter = this.#triedPaths.size === 0 ? undefined : this.#mayTry;
    const instance = this.#service.pick({ key: this.#key, filter });
    if (instance !== undefined) this.#triedPaths.add(instance.path);
    return instance;
  }

  /** Whether an instance that has not been tried could take the request. */
  get hasOther(): boolean {
    return !this.#isReturning && this.#triedPaths.size < this.#attempts && this.#service.eligible.some(this.#mayTry);
  }

  /** @returns whether to pick again */
  recordFailure({ path }: ServiceInstance, error: Error): boolean {
    if (this.#isReturning) return false;
    this.error = error;
    if (wasGivenUp(error)) this.#slowPath ??= path;
    const failedQuickly = error.name !== "ConnectTimeoutError";
    this.#isReturning = !this.hasOther && failedQuickly && this.#slowPath !== undefined;
    return this.#isReturning || this.#triedPaths.size < this.#attempts;
  }

  readonly #mayTry = ({ path }: ServiceInstance): boolean =>
    this.#isReturning ? path === this.#slowPath : !this.#triedPaths.has(path);
}
