import { QuorateError } from "@quorate/core";

/** Changes are disabled, or the change does not apply to a znode. That znode was not written. */
export class ChangeRefusedError extends QuorateError {
  static override readonly name: string = "ChangeRefusedError";
  readonly code = "CHANGE_REFUSED";
}

/** A change of several znodes was applied to only some of them. The message has the numbers. */
export class PartialChangeError extends ChangeRefusedError {}
