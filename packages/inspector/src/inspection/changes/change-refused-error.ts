import { QuorateError } from "@quorate/core";
import type { InvalidText } from "../../view.ts";

/** Changes are disabled, or the change does not apply to a znode. That znode was not written. */
export class ChangeRefusedError extends QuorateError {
  static override readonly name: string = "ChangeRefusedError";
  readonly code = "CHANGE_REFUSED";
}

/** A change of several znodes was applied to only some of them. The message has the numbers. */
export class PartialChangeError extends ChangeRefusedError {}

/** The text of a configuration has failed validation. */
export class InvalidTextError extends ChangeRefusedError {
  readonly invalidText: InvalidText;

  constructor(invalidText: InvalidText, { op, path }: { readonly op: string; readonly path: string }) {
    super(`${op} ${path}: ${invalidText.message}`, { op, path });
    this.invalidText = invalidText;
  }
}
