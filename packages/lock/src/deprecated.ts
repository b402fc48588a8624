/**
 * Names that earlier releases exported.
 *
 * @module
 */

export type {
  /** @deprecated Use `ExclusiveLockOptions`. */
  ExclusiveLockOptions as LineOptions,
} from "./mutex/options.ts";
export type {
  /** @deprecated Use `ReadWriteAcquireOptions`. */
  ReadWriteAcquireOptions as SideOptions,
} from "./read-write-lock.ts";
