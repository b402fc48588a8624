/**
 * Names that earlier releases exported from `@quorate/core`.
 *
 * @module
 */

export type {
  /** @deprecated Use `CallOptions`. */
  CallOptions as Bounds,
} from "./async/deadline.ts";
