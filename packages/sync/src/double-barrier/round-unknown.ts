import { QuorateError } from "@quorate/core";

/**
 * A double barrier's round has ended, but its record is gone, so members may have died. This member has left.
 *
 * Usually the servers have deleted the empty directory before a slow member has read the record. This member can enter
 * again.
 */
export class RoundUnknownError extends QuorateError {
  static override readonly name: string = "RoundUnknownError";
  readonly code = "ROUND_UNKNOWN";
  /** The ids of the members that may have died. */
  readonly members: readonly string[];

  constructor(path: string, members: readonly string[]) {
    super(
      `leave ${path}: the record of the round is gone, so these members may have died: ${members.join(", ")}; treat the round as failed`,
      { op: "leave", path },
    );
    this.members = members;
  }
}
