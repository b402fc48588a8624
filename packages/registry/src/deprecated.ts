/**
 * Names that earlier releases exported from `@quorate/registry`.
 *
 * @module
 */

export type {
  /** @deprecated Use `HealthCheckResult`. */
  HealthCheckResult as HealthAnswer,
} from "@quorate/core/internal";
