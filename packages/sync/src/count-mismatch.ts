import { QuorateError } from "@quorate/core";

/**
 * The clients disagree on a latch's `count` or a double barrier's `members`. The call did not count down or enter.
 *
 * The latch's znode may also contain other data. `latch.reset()` overwrites the stored count.
 */
export class CountMismatchError extends QuorateError {
  static override readonly name: string = "CountMismatchError";
  readonly code = "COUNT_MISMATCH";
}
