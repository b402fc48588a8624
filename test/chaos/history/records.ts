/** The four recipes under test, by the names of their directories in ZooKeeper. */
export const recipes = ["mutex", "read-write", "semaphore", "latch"] as const;
export type RecipeName = (typeof recipes)[number];

/** How a contender tried to acquire: waiting forever, without waiting, with a timeout, or until its signal aborted. */
export type WaitKind = "wait" | "try" | "timeout" | "abort";

/**
 * One line of a contender's log. `at` is the machine's monotonic clock in microseconds, which all processes share.
 * Zxids and tokens are decimal strings.
 */
export type LogRecord = { readonly at: number } & (
  | { readonly kind: "started"; readonly pid: number }
  | { readonly kind: "session"; readonly of: "contender" | "witness"; readonly id: string }
  | { readonly kind: "session-ended"; readonly of: "contender" | "witness"; readonly id: string; readonly why: string }
  | { readonly kind: "wait"; readonly wait: number; readonly recipe: RecipeName; readonly asked: WaitKind }
  /** `outcome` is `held`, `not-held` if the lock was unavailable, or the error's code. */
  | { readonly kind: "waited"; readonly wait: number; readonly outcome: string }
  /** `hold` is the number of the wait that acquired it. */
  | {
      readonly kind: "begin";
      readonly hold: number;
      readonly recipe: RecipeName;
      readonly isShared: boolean;
      readonly permits: number;
      readonly token: string;
      readonly isAlive: boolean;
      /** Whether this is meant to be a long hold. */
      readonly isLong: boolean;
    }
  /** The lease was valid at this time, and when the servers applied the unfenced write with this zxid. */
  | { readonly kind: "alive"; readonly hold: number; readonly zxid: string }
  /** A plain `get()` returned the register with this `mzxid`, and the lease was still valid. */
  | { readonly kind: "read"; readonly hold: number; readonly zxid: string }
  | { readonly kind: "writing"; readonly hold: number; readonly write: number }
  | {
      readonly kind: "written";
      readonly hold: number;
      readonly write: number;
      readonly zxid: string;
      readonly version: number;
    }
  /**
   * `isRejected` means that the error proves the write was not applied; otherwise the outcome is unknown. `code` is the
   * error's code, or `fenced` if the lease looked valid when the write was sent and the servers rejected it.
   */
  | {
      readonly kind: "not-written";
      readonly hold: number;
      readonly write: number;
      readonly isRejected: boolean;
      readonly code: string;
    }
  /** The lease's signal aborted. */
  | { readonly kind: "lost"; readonly hold: number; readonly reason: string }
  | { readonly kind: "release"; readonly hold: number }
  | { readonly kind: "released"; readonly hold: number }
  /** An unexpected error. */
  | { readonly kind: "failure"; readonly what: string }
  /** The process was asked to finish. Every later wait must succeed. */
  | { readonly kind: "finishing" }
  | { readonly kind: "bye" }
);
