import { QuorateError } from "@quorate/core";

/** The clients disagree on a latch's `count` or a double barrier's `members`. The call did not count down or enter. */
export class CountMismatchError extends QuorateError {
  static override readonly name: string = "CountMismatchError";
  readonly code = "COUNT_MISMATCH";
}
