/**
 * Two ways for a waiter to detect an opening that was reset before the waiter read the latch. The marker's event covers
 * any number of resets, but reaches only a connected waiter. The stat also covers a disconnect, and a reset without a
 * marker.
 *
 * @module
 */
import type { Session, Stat } from "@quorate/core";
import { joinPath, type OneShot, watchOnce } from "@quorate/core/internal";

/**
 * The child that the reset of an open latch creates and deletes in its transaction. No read ever finds it. A child that
 * stayed would count as a count-down.
 */
export const markerName = "_quorate_opened_";

/** Watches for the marker. It uses a one-shot watch, whose event every driver reports even if the znode is gone again. */
export class MarkerWatch {
  readonly #path: string;
  readonly #onMarker: () => void;
  #armed: { readonly session: Session; readonly shot: OneShot } | undefined;

  constructor(latch: string, onMarker: () => void) {
    this.#path = joinPath(latch, markerName);
    this.#onMarker = onMarker;
  }

  /** Sets the watch, unless this session has it. */
  async arm(session: Session): Promise<void> {
    if (this.#armed?.session === session) return;
    this.cancel();
    const shot = watchOnce(session, { kind: "exists", path: this.#path }, this.#onMarker);
    this.#armed = { session, shot };
    try {
      await shot.reply;
    } catch (error) {
      this.cancel();
      throw error;
    }
  }

  cancel(): void {
    this.#armed?.shot.cancel();
    this.#armed = undefined;
  }
}

/** Whether the resets between two stats of a latch deleted more count-downs than resets of a closed latch can. */
export function wasResetWhileOpen(before: Stat, after: Stat, count: number): boolean {
  const resets = after.version - before.version;
  if (after.czxid !== before.czxid || resets <= 0) return false;
  // `cversion` counts creations and deletions, and `numChildren` is their difference.
  const deletions = (after.cversion - before.cversion - (after.numChildren - before.numChildren)) / 2;
  return deletions > resets * (count - 1);
}
