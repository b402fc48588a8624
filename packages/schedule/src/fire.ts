import type { Lease } from "@quorate/core";
import { type NodeLease, onAbort, timers } from "@quorate/core/internal";

/** One run of a scheduled job, with the lease that entitles this process to execute it. */
export interface Fire extends Pick<Lease, "fencingToken" | "signal" | "validUntil" | "assertHeld" | "transaction"> {
  /** The scheduled time. It stays the same if the run is late or is repeated. */
  readonly at: Date;
}

/** If the loss of a lease is reported this long after its deadline, the event loop was blocked. */
const blockedMs = 100;

/** How a callback ended. */
export interface CallbackResult {
  /** Undefined if the callback returned. */
  readonly failure: { readonly error: unknown } | undefined;
  /** Undefined if the lease was still held. */
  readonly loss:
    | {
        /** Whether the callback could have noticed the loss, and so may have stopped early. */
        readonly isVisible: boolean;
        /** Whether the event loop was blocked when the deadline passed. */
        readonly isBlocked: boolean;
      }
    | undefined;
}

/** Calls the callback for one scheduled time. Never rejects. */
export async function invoke(callback: (fire: Fire) => unknown, turn: NodeLease, at: Date): Promise<CallbackResult> {
  const overdueMs = (): number => timers.performance.now() - turn.validUntil;
  let reportedAfterMs: number | undefined;
  let isFollowed = false;
  let isChecked = false;
  const check = (): void => {
    isChecked ||= overdueMs() >= 0;
  };
  const follow = (): void => {
    isFollowed = true;
    check();
  };
  const fire: Fire = {
    at,
    fencingToken: turn.fencingToken,
    get signal() {
      isFollowed = true;
      return turn.signal;
    },
    get validUntil() {
      follow();
      return turn.validUntil;
    },
    assertHeld() {
      check();
      turn.assertHeld();
    },
    transaction() {
      follow();
      return turn.transaction();
    },
  };
  const unfollow = onAbort(turn.signal, () => {
    reportedAfterMs = overdueMs();
  });
  let failure: CallbackResult["failure"];
  try {
    await callback(fire);
  } catch (error) {
    failure = { error };
  }
  unfollow();
  if (!turn.signal.aborted && overdueMs() < 0) return { failure, loss: undefined };
  const isVisible = isChecked || (isFollowed && turn.signal.aborted);
  return { failure, loss: { isVisible, isBlocked: (reportedAfterMs ?? overdueMs()) >= blockedMs } };
}
