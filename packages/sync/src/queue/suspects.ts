import { LinkedQueue, type MaybePromise, Notifier, onAbort, pause, timers } from "@quorate/core/internal";
import type { ReadItem } from "./claim.ts";
import type { ConsumerParts } from "./consumer.ts";
import { attemptsSoFar, type ItemName, itemId } from "./item-name.ts";
import type { QueueItem } from "./queue-item.ts";

/** An item whose last claim ended without an ack or a release. Its job may have killed the consumer. */
export interface Suspect {
  readonly item: ItemName;
  /** The item is dead-lettered instead of claimed if it has had this many attempts. */
  readonly maxAttempts: number;
}

/** The suspects' turn lasts at least this long if there are enough of them, in milliseconds. */
const minTurnMs = 1_000;
/** The first limit on the wait for the items in flight, in milliseconds. It doubles each time that it is reached. */
const firstDrainLimitMs = 30_000;
const pollMs = 100;
const maxRemembered = 20_000;

/**
 * Keeps suspects apart from all other items of one `run()`. The two kinds take turns: while the gate is open, the slots
 * process ordinary items concurrently; while it is closed, the suspects are processed one at a time. The gate then stays
 * open for as long as it was closed, so ordinary items get at least half of the time.
 */
export class SuspectGate {
  readonly #parts: Pick<ConsumerParts<unknown>, "client" | "layout" | "view" | "settings">;
  readonly #stop: AbortSignal;
  /** Reserved in the view, but not claimed: other processes may take them. */
  readonly #suspects = new LinkedQueue<Suspect>();
  /** The attempt of each delivery in this loop that may leave its item in place, by item id, the oldest first. */
  readonly #deliveries = new Map<string, number>();
  readonly #changed = new Notifier();
  /** The slots that wait for the gate to open. Undefined while it is open. */
  #waiters: (() => void)[] | undefined;
  #openUntil = 0;
  #drainLimitMs = firstDrainLimitMs;
  /** The claims and callbacks in flight. */
  #active = 0;
  #wasEntered = false;

  constructor(parts: Pick<ConsumerParts<unknown>, "client" | "layout" | "view" | "settings">, stop: AbortSignal) {
    this.#parts = parts;
    this.#stop = stop;
  }

  /** The slots' `ClaimGate`. It takes over suspects, and makes other items wait while the gate is closed. */
  readonly admit = (read: ReadItem): MaybePromise<(() => void) | undefined> => {
    const suspect = this.#asSuspect(read);
    if (suspect !== undefined) {
      this.#add(suspect);
      return undefined;
    }
    const waiters = this.#waiters;
    if (waiters === undefined) return this.enter();
    return new Promise((resolve) => waiters.push(() => resolve(this.enter())));
  };

  /** Keeps suspects from starting until the returned function is called, once. */
  enter(): () => void {
    this.#active++;
    this.#wasEntered = true;
    return this.#leave;
  }

  /** Records a delivery. If this loop reads the item again, the delivery did not kill the process. */
  remember({ id, attempts }: QueueItem<unknown>): void {
    this.#deliveries.set(id, attempts);
    if (this.#deliveries.size <= maxRemembered) return;
    const [oldest = id] = this.#deliveries.keys();
    this.#deliveries.delete(oldest);
  }

  forget({ id }: QueueItem<unknown>): void {
    this.#deliveries.delete(id);
  }

  /**
   * Passes each suspect to `process` while nothing else is in flight, until the loop stops.
   *
   * @param process must end the suspect's reservation, and must not reject
   */
  async run(process: (suspect: Suspect) => Promise<void>): Promise<void> {
    onAbort(this.#stop, () => this.#changed.notify());
    while (!this.#stop.aborted) {
      if (this.#suspects.size === 0) await this.#changed.wait();
      else {
        if (this.#waiters === undefined) await this.#awaitTurn();
        await this.#takeTurn(process);
      }
    }
    this.#open();
    for (const { item } of this.#suspects) this.#parts.view.unreserve(item.name);
  }

  readonly #leave = (): void => {
    this.#active--;
    if (this.#waiters !== undefined) this.#changed.notify();
  };

  #asSuspect({ item, znode: { stat } }: ReadItem): Suspect | undefined {
    const attempts = attemptsSoFar(item, stat);
    // `run()` renames an item whose callback failed, so these attempts ended in another way.
    const inPlace = attempts - item.attempts;
    if (inPlace === 0) return undefined;
    const { maxAttempts } = this.#parts.settings;
    // A release in place writes the item and its children in one transaction.
    const wasReleased = stat.pzxid === stat.mzxid;
    if (attempts >= maxAttempts) {
      // The item did not have its last attempt alone, so another job may have ended that attempt.
      const isUnproven = attempts === maxAttempts && inPlace === 1 && !wasReleased;
      return isUnproven ? { item, maxAttempts: maxAttempts + 1 } : undefined;
    }
    // Only once, because a job that blocks the event loop ends the session each time without killing the process.
    const hasSurvived = inPlace === 1 && this.#deliveries.get(itemId(item, stat)) === attempts;
    const isLast = attempts + 1 === maxAttempts;
    return (wasReleased || hasSurvived) && !isLast ? undefined : { item, maxAttempts };
  }

  #add(suspect: Suspect): void {
    const { view } = this.#parts;
    // An item that another consumer holds right now looks the same.
    if (this.#stop.aborted || !view.isUnclaimed(suspect.item.name)) return view.unreserve(suspect.item.name);
    this.#suspects.add(suspect);
    // Immediately, so that later items do not pass the suspect.
    if (timers.performance.now() >= this.#openUntil) this.#waiters ??= [];
    this.#changed.notify();
  }

  /** The first suspect that no other process has taken. */
  #first(): Suspect | undefined {
    const { view } = this.#parts;
    for (const suspect of this.#suspects) {
      if (view.isUnclaimed(suspect.item.name)) return suspect;
      this.#suspects.delete(suspect);
      view.unreserve(suspect.item.name);
    }
    return undefined;
  }

  /** Waits until the ordinary items have had their time, or there are none. */
  async #awaitTurn(): Promise<void> {
    while (this.#waiters === undefined && !this.#stop.aborted) {
      const remainingMs = this.#openUntil - timers.performance.now();
      if (remainingMs <= 0) return;
      this.#wasEntered = this.#active > 0;
      await pause(Math.min(Math.ceil(remainingMs), pollMs), this.#stop);
      if (!this.#wasEntered) return;
    }
  }

  async #takeTurn(process: (suspect: Suspect) => Promise<void>): Promise<void> {
    this.#waiters ??= [];
    const closedAt = timers.performance.now();
    await this.#drain(closedAt);
    const drainedAt = timers.performance.now();
    const endsAt = drainedAt + Math.max(minTurnMs, drainedAt - closedAt);
    while (this.#active === 0 && !this.#stop.aborted && timers.performance.now() < endsAt) {
      const suspect = this.#first();
      if (suspect === undefined) break;
      this.#suspects.delete(suspect);
      await process(suspect);
    }
    const now = timers.performance.now();
    this.#openUntil = now + (now - closedAt);
    this.#open();
  }

  /** Waits for the items in flight. The wait is limited, because one hung callback would otherwise stop all slots. */
  async #drain(closedAt: number): Promise<void> {
    while (this.#active > 0 && !this.#stop.aborted && this.#first() !== undefined) {
      if (timers.performance.now() - closedAt >= this.#drainLimitMs) {
        const { client, layout } = this.#parts;
        const message = `postponing an item that must be retried alone: other callbacks still run after ${this.#drainLimitMs} ms`;
        client.logger.warn(`queue ${layout.root}: ${message}`);
        this.#drainLimitMs *= 2;
        return;
      }
      const timer = timers.setTimeout(() => this.#changed.notify(), pollMs);
      await this.#changed.wait();
      timers.clearTimeout(timer);
    }
    this.#drainLimitMs = firstDrainLimitMs;
  }

  #open(): void {
    const waiters = this.#waiters ?? [];
    this.#waiters = undefined;
    for (const admit of waiters) admit();
  }
}
