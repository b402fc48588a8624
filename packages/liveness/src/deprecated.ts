/**
 * Names that earlier releases exported from `@quorate/liveness`.
 *
 * @module
 */

export type {
  /** @deprecated Use `HealthCheckResult`. */
  HealthCheckResult as HealthAnswer,
} from "@quorate/core/internal";
