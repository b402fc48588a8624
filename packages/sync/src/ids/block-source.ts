import { type Client, QuorateError, ZnodeReplacedError } from "@quorate/core";
import { throwNotApplied } from "@quorate/core/internal";
import type { AtomicCounter, BlockOptions } from "../atomic-counter.ts";
import { type CounterChange } from "../counter/change-batcher.ts";
import { CounterDataError, CounterDigitsError } from "../counter/number-layout.ts";

/**
 * The counter of an `IdGenerator` was deleted, restored or set back, so its ids may have been handed out before.
 *
 * Set the counter above every id in use, and create a new generator.
 */
export class CounterResetError extends QuorateError {
  static override readonly name: string = "CounterResetError";
  readonly code = "COUNTER_RESET";
}

/** The ids from `next` to `last`, inclusive. */
export interface Block {
  next: bigint;
  readonly last: bigint;
}

/** Reserves blocks of ids from a counter, and checks that each block continues the history of the previous one. */
export class BlockSource {
  readonly #client: Client;
  readonly #counter: AtomicCounter;
  readonly #hasFloor: boolean;
  #previous: CounterChange | undefined;
  #czxid: bigint | undefined;

  /** With `hasFloor`, the first block starts above the counter's `initial`, even if the stored value is lower. */
  constructor(client: Client, counter: AtomicCounter, { hasFloor }: { readonly hasFloor: boolean }) {
    this.#hasFloor = hasFloor;
    this.#client = client;
    this.#counter = counter;
  }

  /**
   * Reserves `size` ids. After any error, no id of the attempt is used. Calls must not overlap.
   *
   * @throws CounterResetError; the errors of `AtomicCounter.add()`
   */
  async reserve(size: number, { signal, isWanted }: Omit<BlockOptions, "raisesToInitial">): Promise<Block> {
    const raisesToInitial = this.#hasFloor && this.#previous === undefined;
    const change = await this.#counter.addBlock(size, { signal, isWanted, raisesToInitial }).catch((error: unknown) => {
      if (error instanceof CounterDigitsError) throw this.#holdsDigits();
      throw error instanceof ZnodeReplacedError ? this.#reset("was recreated", error) : error;
    });
    const previous = this.#previous;
    this.#previous = change;
    // The version is an int32 that wraps.
    if (previous !== undefined && (change.before < previous.after || ((change.version - previous.version) | 0) <= 0)) {
      throw this.#reset("was deleted, restored or set back");
    }
    // Other generators may have advanced a recreated counter past the previous block.
    const stat = await this.#client.exists(this.#counter.path, { signal }).catch(throwNotApplied);
    const czxid = stat?.czxid;
    this.#czxid ??= czxid;
    if (czxid !== undefined && czxid !== this.#czxid) throw this.#reset("was recreated");
    return { next: change.after - BigInt(size) + 1n, last: change.after };
  }

  /** Replaces the counter's error, whose remedy is an option that a generator does not have. */
  #holdsDigits(): CounterDataError {
    const { path } = this.#counter;
    const message = `next ${path}: expected a binary counter, got decimal digits; if this is a text counter, use another path, with an "initial" above its value; if the ids are above 3 * 10^18, pass initial: 3n * 10n ** 18n`;
    return new CounterDataError(message, { op: "next", path });
  }

  #reset(what: string, cause?: unknown): CounterResetError {
    const { path } = this.#counter;
    const message = `next ${path}: the counter ${what}, so ids could repeat; set it above every id in use and create a new IdGenerator`;
    return new CounterResetError(message, { op: "next", path, cause });
  }
}
