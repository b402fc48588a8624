import type { MultiOperation, Operation } from "@quorate/protocol";
import { timers } from "../time/timers.ts";
import { sendBufferFullError } from "./connection-errors.ts";

const maxQueuedBytes = 64 * 1024 * 1024;
const reserveBytes = 8 * 1024 * 1024;
/** About the size of a delete without its path. */
const overheadBytes = 32;
const rejectionDelayMs = 20;

/**
 * Bounds the memory of unsent requests. A full buffer still has a reserve for deletes and `closeSession`, because they
 * release what other processes wait for. They stay in order: a release must not overtake the writes of its holder.
 */
export class SendBufferLimit {
  #usedReserveBytes = 0;
  readonly #rejections: (() => void)[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Whether the request may join a buffer that holds `queuedBytes`. */
  admit(operation: Operation, queuedBytes: number): boolean {
    if (queuedBytes <= maxQueuedBytes) {
      this.#usedReserveBytes = 0;
      return true;
    }
    if (operation.op === "closeSession") return true;
    const parts = operation.op === "multi" ? operation.operations : [operation];
    const usedBytes = parts.reduce((sum, part) => sum + releaseBytes(part), this.#usedReserveBytes);
    if (usedBytes > reserveBytes) return false;
    this.#usedReserveBytes = usedBytes;
    return true;
  }

  /**
   * Rejects a request that was not admitted, after a delay. Retry loops and watches retry a ConnectionLossError as soon
   * as the client is connected, which it still is. Without the delay they would spin in microtasks, and the buffer would
   * never drain.
   */
  reject(operation: Operation): Promise<never> {
    this.#timer ??= timers.setTimeout(() => this.rejectNow(), rejectionDelayMs);
    return new Promise((_, reject) => this.#rejections.push(() => reject(sendBufferFullError(operation))));
  }

  /** Ends the delay. Call when the connection ends. */
  rejectNow(): void {
    timers.clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const reject of this.#rejections.splice(0)) reject();
  }
}

/** Infinite for an operation that is not part of a release. */
function releaseBytes(operation: Operation | MultiOperation): number {
  if (operation.op !== "delete" && operation.op !== "check") return Number.POSITIVE_INFINITY;
  return overheadBytes + Buffer.byteLength(operation.path);
}
