import { BadVersionError, NodeExistsError, NoNodeError } from "@quorate/core";
import { ErrorCode, hasUnknownOutcome } from "@quorate/core/internal";
import type { Change, ShownParticipant } from "../../view.ts";

/** A change wrote nothing, because the state differs from the one that the user confirmed. */
class ConflictError extends BadVersionError {}

/** The message is only `reason`: the server's description and code mean nothing to the user of the page. */
export function conflict(op: string, path: string, reason: string, cause?: Error): Error {
  const details = { op, path, ...(cause !== undefined && { cause }) };
  return Object.assign(new ConflictError(ErrorCode.BAD_VERSION, details), { message: reason });
}

export const itemGone = "the item was already retried or discarded";

export const configReasons: { readonly gone: string; readonly changed: string } = {
  gone: "the configuration was deleted in the meantime",
  changed: "the configuration has a newer version than the one that was shown",
};

/** What the servers' errors mean for the changes that leave it to the servers to detect a conflict. */
const reasons: { readonly [Kind in Change["do"]]?: { readonly gone: string; readonly changed: string } } = {
  "edit-config": configReasons,
  "roll-back-config": configReasons,
  "retry-failed-item": { gone: itemGone, changed: itemGone },
  "set-enabled": {
    gone: "the instance is no longer registered",
    changed: "the instance or its service kept changing during the write",
  },
};

/** Replaces a server's error with one that says what has happened. Returns any other error as it is. */
export function explained(error: unknown, { do: op, path }: Change): unknown {
  const reason = reasons[op];
  if (reason === undefined || error instanceof ConflictError || hasUnknownOutcome(error)) return error;
  if (error instanceof NoNodeError) return conflict(op, path, reason.gone, error);
  if (error instanceof BadVersionError) return conflict(op, path, reason.changed, error);
  if (op !== "retry-failed-item" || !(error instanceof NodeExistsError)) return error;
  const message = "the queue has another item with the same key, so this one was not moved";
  return Object.assign(new NodeExistsError(error.serverCode, { op, path, cause: error }), { message });
}

export function isSameParticipant(a: ShownParticipant, b: ShownParticipant): boolean {
  return a.session === b.session && a.sinceMs === b.sinceMs;
}
