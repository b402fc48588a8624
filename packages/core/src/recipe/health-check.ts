import { checkOptions, defineOptions, type OptionNames } from "../arguments/arguments.ts";
import { pause } from "../async/abort.ts";
import { withDeadlineSignal } from "../async/deadline.ts";
import { type Logger, silentLogger } from "../diagnostics/logger.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";

/** Decides again and again whether a node may be present. A function alone uses the defaults. */
export type HealthCheck = HealthCheckOptions | HealthCheckOptions["check"];

export interface HealthCheckOptions {
  /** False or an error is a failure. `signal` aborts when the time is up or nobody needs the answer any more. */
  check(signal: AbortSignal): HealthCheckResult | Promise<HealthCheckResult>;
  /** From the end of one check to the beginning of the next, milliseconds. Default 5 000. */
  readonly intervalMs?: number | undefined;
  /** The time limit of a check, milliseconds: a check that takes longer has failed. Default 5 000. */
  readonly timeoutMs?: number | undefined;
}

const checkNames: OptionNames<HealthCheckOptions> = defineOptions({ check: true, intervalMs: true, timeoutMs: true });

/** False is unhealthy; any other answer, even none, is healthy. */
export type HealthCheckResult = boolean | undefined | void;

/** Holds the last answer of a health check. */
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
      throw new InvalidArgumentError("healthCheck.check is not a function", { op: "healthCheck" });
    }
    checkOptions(options, checkNames, { op: "healthCheck" });
    const { intervalMs = 0, timeoutMs = 0 } = options;
    for (const [option, value] of Object.entries({ intervalMs, timeoutMs })) {
      if (typeof value === "number" && value >= 0) continue;
      const message = `healthCheck.${option} ${String(value)} is not a number of milliseconds from 0 up`;
      throw new InvalidArgumentError(message, { op: "healthCheck" });
    }
    this.#options = options;
    this.#logger = logger;
    this.#onChange = onChange;
    void this.#run(this.#stop.signal);
  }

  /** Undefined before the first answer. */
  get isHealthy(): boolean | undefined {
    return this.#isHealthy;
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { intervalMs = 5_000 } = this.#options;
    while (!signal.aborted) {
      const isHealthy = await this.#ask(signal);
      if (signal.aborted) return;
      const isNews = isHealthy !== this.#isHealthy;
      this.#isHealthy = isHealthy;
      if (isNews) this.#onChange();
      await pause(intervalMs, signal);
    }
  }

  async #ask(signal: AbortSignal): Promise<boolean> {
    const { timeoutMs = 5_000 } = this.#options;
    try {
      const ask = async (inner: AbortSignal): Promise<HealthCheckResult> => this.#options.check(inner);
      return (await withDeadlineSignal({ signal, timeoutMs }, { op: "healthCheck" }, ask)) !== false;
    } catch (error) {
      // A check that keeps failing is reported once.
      if (!signal.aborted && this.#isHealthy !== false) this.#logger.warn("a health check failed", { error });
      return false;
    }
  }
}
