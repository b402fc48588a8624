import { checkOptions, defineOptions, type OptionNames } from "../../arguments/arguments.ts";
import { checkNumber, invalidArgument } from "../../arguments/ranges.ts";
import { pause } from "../../async/abort.ts";
import { withDeadlineSignal } from "../../async/deadline.ts";
import { type Logger, silentLogger } from "../../diagnostics/logger.ts";

/** A periodic check that decides whether the node should exist. Pass only a function to use the default options. */
export type HealthCheck = HealthCheckOptions | HealthCheckOptions["check"];

export interface HealthCheckOptions {
  /** Fails by returning false or throwing. `signal` aborts on timeout, or when the result is no longer needed. */
  check(signal: AbortSignal): HealthCheckResult | Promise<HealthCheckResult>;
  /** Milliseconds from the end of one check to the start of the next. Default 5,000. */
  readonly intervalMs?: number | undefined;
  /** Milliseconds after which a check counts as failed. Default 5,000. */
  readonly timeoutMs?: number | undefined;
}

const checkNames: OptionNames<HealthCheckOptions> = defineOptions({ check: true, intervalMs: true, timeoutMs: true });

/** `false` means unhealthy. Any other result, including `undefined`, means healthy. */
export type HealthCheckResult = boolean | undefined | void;

/** Runs a health check periodically and holds its latest result. */
export class HealthGate {
  #isHealthy: boolean | undefined;
  readonly #options: HealthCheckOptions;
  readonly #logger: Logger;
  readonly #onChange: () => void;
  readonly #stop = new AbortController();

  /** @throws InvalidArgumentError */
  constructor(healthCheck: HealthCheck, onChange: () => void, logger: Logger = silentLogger) {
    const options: HealthCheckOptions = typeof healthCheck === "function" ? { check: healthCheck } : healthCheck;
    if (typeof options?.check !== "function") {
      throw invalidArgument("healthCheck.check", "a function", options?.check, { op: "healthCheck" });
    }
    checkOptions(options, checkNames, { op: "healthCheck" });
    const { intervalMs = 0, timeoutMs = 0 } = options;
    for (const [option, value] of Object.entries({ intervalMs, timeoutMs })) {
      checkNumber(`healthCheck.${option}`, value, { min: 0, max: Number.POSITIVE_INFINITY }, { op: "healthCheck" });
    }
    this.#options = options;
    this.#logger = logger;
    this.#onChange = onChange;
    void this.#run(this.#stop.signal);
  }

  /** Undefined until the first check has finished. */
  get isHealthy(): boolean | undefined {
    return this.#isHealthy;
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { intervalMs = 5_000 } = this.#options;
    while (!signal.aborted) {
      const isHealthy = await this.#check(signal);
      if (signal.aborted) return;
      const hasChanged = isHealthy !== this.#isHealthy;
      this.#isHealthy = isHealthy;
      if (hasChanged) this.#onChange();
      await pause(intervalMs, signal);
    }
  }

  async #check(signal: AbortSignal): Promise<boolean> {
    const { timeoutMs = 5_000 } = this.#options;
    try {
      const check = async (inner: AbortSignal): Promise<HealthCheckResult> => this.#options.check(inner);
      return (await withDeadlineSignal({ signal, timeoutMs }, { op: "healthCheck" }, check)) !== false;
    } catch (error) {
      // Log only the first of several consecutive failures.
      if (!signal.aborted && this.#isHealthy !== false) this.#logger.warn("health check failed", { error });
      return false;
    }
  }
}
