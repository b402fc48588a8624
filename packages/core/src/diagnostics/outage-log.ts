import type { ConnectAttempt } from "../errors/client-errors.ts";
import { AuthFailedError } from "../errors/server-errors.ts";
import { timers } from "../time/timers.ts";
import { routine } from "./default-logger.ts";
import { formatReason } from "./log-format.ts";
import type { Logger } from "./logger.ts";
import { type WarningKind, warnWithKind } from "./logger-adapters.ts";

/** Failed attempts are routine for this long after a disconnect: a server restarts, or the ensemble elects a leader. */
const routineMs = 2_000;
const summaryIntervalMs = 60_000;
/** A reason may differ each time, for example by a timestamp. */
const maxReasonsPerInterval = 5;
/** A message may name a server, and the servers can change. */
const maxWarningsPerInterval = 100;

/**
 * Logs one period without a connection, which may span several sessions: its first failed attempt, a summary each
 * minute, and its end. The other attempts go to `debug`.
 */
export class OutageLog {
  readonly #logger: Logger;
  readonly #startedAt = timers.performance.now();
  #failures = 0;
  #warnedAt: number | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** @param latest the latest failure of each server */
  attemptFailed({ server, cause }: ConnectAttempt, latest: Iterable<ConnectAttempt>): void {
    const now = timers.performance.now();
    const message = `failed to connect to ${server}`;
    this.#failures++;
    this.#logger.debug(message, { cause });
    if (this.#warnedAt === undefined) {
      // A rejected login has its own warning, whose limit spans outages.
      if (cause instanceof AuthFailedError && cause.op === "sasl") return;
      if (this.#isRoutine && routine(this.#logger) !== this.#logger) return;
      this.#warnedAt = now;
      this.#logger.warn(message, { cause });
    } else if (now - this.#warnedAt >= summaryIntervalMs) {
      this.#warnedAt = now;
      const others = [...latest].filter((other) => other.server !== server);
      const otherServers = others.map((other) => `${other.server} (${other.cause.message})`);
      this.#logger.warn(`still disconnected ${this.#progress}; ${message}`, {
        cause,
        ...(others.length > 0 && { otherServers }),
      });
    }
  }

  /** The recovery is a warning, so that every log that shows the start also shows the end. */
  connected(server: string): void {
    if (this.#warnedAt === undefined || this.#isRoutine) return;
    warnWithKind(this.#logger, "outage-ended", `connected to ${server} ${this.#progress}`);
  }

  get #isRoutine(): boolean {
    return timers.performance.now() - this.#startedAt < routineMs;
  }

  get #progress(): string {
    const seconds = Math.round((timers.performance.now() - this.#startedAt) / 1000);
    return `after ${seconds} s and ${this.#failures} failed ${this.#failures === 1 ? "attempt" : "attempts"}`;
  }
}

const recentWarnings = new WeakMap<Logger, readonly { at: number; message: string; reason: string }[]>();

/** Logs a warning that every connection attempt may cause. Its repetitions within a minute go to `debug`. */
export function warnPerAttempt(logger: Logger, message: string, details: object, kind?: WarningKind): void {
  const now = timers.performance.now();
  const recent = (recentWarnings.get(logger) ?? []).filter(({ at }) => now - at < summaryIntervalMs);
  const reasons = recent.filter((other) => other.message === message).map((other) => other.reason);
  const reason = formatReason(message, details);
  const isFull = reasons.length >= maxReasonsPerInterval || recent.length >= maxWarningsPerInterval;
  if (isFull || reasons.includes(reason)) return logger.debug(message, details);
  recentWarnings.set(logger, [...recent, { at: now, message, reason }]);
  if (kind === undefined) logger.warn(message, details);
  else warnWithKind(logger, kind, message, details);
}
