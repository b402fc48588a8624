import { backoffMs } from "@quorate/core/internal";

/** Ejecting up to this fraction of the instances adds little to the load of the others. */
const harmlessFraction = 0.25;
/** A shorter run of failures may be one bad request and its retries. */
const minFailingMs = 1_000;
/** After this time, one success ends a run of failures, so that an earlier outage does not count. */
const maxFailingMs = 10_000;
/** An instance keeps failing if its excess reaches this multiple of the policy's `failures`. */
const excessFactor = 2;
/** The whole service is down if this multiple of the policy's `failures` fail in a row. */
const outageFactor = 4;
/** A pause was too short if the next one begins within this multiple of `ejectionMs` after it. */
const relapseFactor = 2;

type Policy = Readonly<Record<"failures" | "ejectionMs" | "maxEjectionMs", number>>;

/** The recent outcomes of one instance. */
export interface Trend {
  /** Failures minus successes since `failingSince`: an overloaded instance still completes some calls. */
  excess: number;
  failingSince: number;
  succeededAt?: number;
}

/**
 * Decides when to use all instances for a while. If the limit of ejections is reached and another instance keeps
 * failing, the cause is probably a common one, or the load that the ejections have moved. Further ejections would then
 * keep the remaining instances overloaded forever.
 */
export class EjectionPause {
  /** The number of failures since the last success of any instance. */
  #failures = 0;
  #last = { from: Number.NEGATIVE_INFINITY, until: Number.NEGATIVE_INFINITY, relapses: 0 };

  isActive(now: number): boolean {
    return now < this.#last.until;
  }

  succeeded(trend: Trend, now: number): void {
    trend.excess = now - trend.failingSince > maxFailingMs ? 0 : Math.max(0, trend.excess - 1);
    trend.succeededAt = now;
    this.#failures = 0;
  }

  failed(trend: Trend, now: number): void {
    if (trend.excess++ === 0) trend.failingSince = now;
    this.#failures++;
  }

  /** Called for an instance that only the limit keeps from being ejected. Returns whether a pause has begun. */
  tryBegin(
    trend: Trend,
    ejected: { readonly fraction: number; trends(): readonly Trend[] },
    { failures, ejectionMs, maxEjectionMs }: Policy,
    now: number,
  ): boolean {
    const keepsFailing = trend.excess >= excessFactor * failures && now - trend.failingSince >= minFailingMs;
    if (!keepsFailing || ejected.fraction <= harmlessFraction) return false;
    // If the last pause did not help this instance, or none of the ejected ones, they are broken and not overloaded.
    const wasHelped = ({ succeededAt = Number.NEGATIVE_INFINITY }: Trend): boolean => succeededAt >= this.#last.from;
    const hasWorked = trend.succeededAt !== undefined && wasHelped(trend) && ejected.trends().some(wasHelped);
    if (!hasWorked && this.#failures < outageFactor * failures) return false;
    const relapses = hasWorked && now < this.#last.until + relapseFactor * ejectionMs ? this.#last.relapses + 1 : 0;
    const pauseMs = backoffMs(relapses, { initialMs: ejectionMs, maxMs: maxEjectionMs, jitter: 0 });
    this.#last = { from: now, until: now + pauseMs, relapses };
    return true;
  }
}
