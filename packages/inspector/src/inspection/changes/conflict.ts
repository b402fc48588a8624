import { ErrorCode, errorFromServer } from "@quorate/core/internal";
import type { ShownParticipant } from "../../view.ts";

/** The error of a change that wrote nothing, because the state differs from the one that the user confirmed. */
export function conflict(op: string, path: string, reason: string): Error {
  return errorFromServer(ErrorCode.BAD_VERSION, { op, path, reason });
}

export function isSameParticipant(a: ShownParticipant, b: ShownParticipant): boolean {
  return a.session === b.session && a.sinceMs === b.sinceMs;
}
