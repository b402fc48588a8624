import { AsyncLocalStorage } from "node:async_hooks";
import type { Logger } from "@quorate/core";
import type { SimulationScope } from "@quorate/core/internal";
import type { Host } from "./host.ts";

/**
 * Finds the owner of the calling code by its async context: a host, the simulation itself, or the real clients, servers
 * and timers that run concurrently. Code therefore keeps its owner after any `await`.
 */
export class SimulationContext implements SimulationScope {
  readonly #storage = new AsyncLocalStorage<Host | "simulation" | "real">();
  readonly #default: "simulation" | "real";
  /** The host that runs the test in the current world. It owns all simulated code that no other host has started. */
  testHost: Host | undefined;
  /** The default logger of the current world's clients. */
  logger: Logger | undefined;
  observeLogger: ((logger: Logger) => Logger) | undefined;
  /** Whether a world has printed the error of a callback. The other worlds would repeat it. */
  hasPrintedError = false;

  /**
   * @param owner the owner of code without a context. Pass `"simulation"` for a suite that runs entirely inside a
   *   world, because the test runner calls its hooks.
   */
  constructor(owner: "simulation" | "real") {
    this.#default = owner;
  }

  isInside(): boolean {
    return (this.#storage.getStore() ?? this.#default) !== "real";
  }

  currentHost(): Host | undefined {
    const owner = this.#storage.getStore() ?? this.#default;
    if (owner === "real") return undefined;
    return owner === "simulation" ? this.testHost : owner;
  }

  enter<T>(owner: Host | "simulation", run: () => T): T {
    return this.#storage.run(owner, run);
  }

  exit<T>(run: () => T): T {
    return this.#default === "simulation" ? run() : this.#storage.run("real", run);
  }

  /** Before Node.js 24, an enabled AsyncLocalStorage slows every promise of the process. */
  close(): void {
    this.#storage.disable();
  }
}
