import { type Client, type Session, systemRandom } from "@quorate/core";
import { type Format, type MaybePromise } from "@quorate/core/internal";
import { retryAcrossSessions } from "@quorate/core/recipe";
import { type Claim, EphemeralClaim, type ReadItem } from "./claim.ts";
import type { ClaimBatchers } from "./claim-batcher.ts";
import { isQuotaExceeded } from "./errors.ts";
import { attemptsSoFar, type ItemName } from "./item-name.ts";
import type { ItemPicker, PickedItem } from "./item-picker.ts";
import type { ItemsView } from "./items-view.ts";
import type { Layout } from "./layout.ts";
import { encodeClaim } from "./listed-item.ts";
import type { QueueSettings } from "./options.ts";
import { LeasedItem } from "./queue-item.ts";
import { type RenewalObserver, RenewedClaim } from "./renewed-claim.ts";
import { isUnmovable, type Requeuer, unmovableMs } from "./requeuer.ts";

/** The objects that all consumers of one Queue share. */
export interface ConsumerParts<Value> {
  readonly client: Client;
  readonly layout: Layout;
  readonly view: ItemsView;
  readonly picker: ItemPicker;
  readonly batchers: ClaimBatchers;
  readonly renewals: RenewalObserver;
  readonly requeuer: Requeuer;
  readonly format: Format<Value>;
  readonly settings: QueueSettings;
}

/**
 * Called before each claim, which waits for it. The returned function is called once: when the claim has failed, or when
 * this process no longer holds the item. An item is a suspect if an earlier delivery ended without moving it: its
 * consumer died, or released it without a delay.
 */
type ClaimGate = (isSuspect: boolean, signal: AbortSignal) => MaybePromise<() => void>;

/** Takes items, one at a time. The reads and writes of all consumers with the same parts are batched. */
export class Consumer<Value> {
  readonly #parts: ConsumerParts<Value>;
  readonly #gate: ClaimGate | undefined;

  constructor(parts: ConsumerParts<Value>, gate?: ClaimGate) {
    this.#parts = parts;
    this.#gate = gate;
  }

  /**
   * Waits for an item and claims it. The caller must have entered the view.
   *
   * @throws the signal's reason; a permanent server error; ClosedError
   */
  next(signal: AbortSignal): Promise<LeasedItem<Value>> {
    const { client, view } = this.#parts;
    return retryAcrossSessions(client, signal, async (session) => {
      const picked = await view.reserve(signal);
      const reservation = new Reservation(view, picked.item, session);
      let taken: LeasedItem<Value> | undefined;
      try {
        if (picked.session === session) taken = await this.#take(picked, signal, reservation);
        return taken;
      } finally {
        if (taken === undefined) reservation.end();
      }
    });
  }

  async #take(
    picked: PickedItem,
    signal: AbortSignal,
    reservation: Reservation,
  ): Promise<LeasedItem<Value> | undefined> {
    const { view, picker, renewals, settings } = this.#parts;
    const { session, item, path } = picked;
    const znode = await picked.znode;
    if (znode === undefined || !view.isUnclaimed(item.name)) return undefined;
    const read = { session, item, path, znode };
    const waitMs = await renewals.waitMs(read);
    signal.throwIfAborted();
    if (waitMs > 0 || attemptsSoFar(item, znode.stat) >= settings.maxAttempts) {
      reservation.end(waitMs > 0 ? waitMs : await this.#deadLetter(read));
      return undefined;
    }

    if (this.#gate !== undefined) {
      reservation.onEnd = await this.#gate(attemptsSoFar(item, znode.stat) > item.attempts, signal);
      signal.throwIfAborted();
    }

    // The servers report a winning claim before the failure of ours, so one retry drops all the losers of a batch.
    const claim = await this.#claim(read, () => !signal.aborted && view.isUnclaimed(item.name));
    if (!signal.aborted) picker.recordClaim(claim !== undefined);
    if (claim === undefined) return undefined;
    const taken = await this.#lease(read, claim, reservation.end);
    if (taken === undefined || !(signal.aborted || taken.signal.aborted)) return taken;
    await taken[Symbol.asyncDispose]();
    return undefined;
  }

  /** @returns undefined if another consumer has the item, or the item has changed or is gone */
  async #claim(read: ReadItem, isWanted: () => boolean): Promise<Claim | undefined> {
    const claim = this.#ephemeralClaim(read);
    try {
      if (await claim.acquire(true, isWanted)) return claim;
      return claim.hasBrokenMarker ? await this.#claim(read, isWanted) : undefined;
    } catch (error) {
      if (!isQuotaExceeded(error)) throw error;
      return await RenewedClaim.acquire(read, this.#parts.layout, this.#parts.renewals);
    }
  }

  #ephemeralClaim(read: ReadItem): EphemeralClaim {
    const { layout, batchers, settings } = this.#parts;
    return new EphemeralClaim(read, layout, batchers, encodeClaim(systemRandom.uuid(), settings.consumerId));
  }

  /** Dead-letters the item, and returns undefined, if it cannot be decoded or fails validation. */
  async #lease(read: ReadItem, claim: Claim, onEnd: (skipMs?: number) => void): Promise<LeasedItem<Value> | undefined> {
    const { client, layout, format, settings, requeuer } = this.#parts;
    const decoded = await format.read(read.znode.data);
    const value = (decoded.kind === "value" ? decoded.value : undefined) as Value;
    const { logger } = client;
    const item = new LeasedItem({ ...settings, read, claim, value, queue: layout.root, logger, requeuer, onEnd });
    if (decoded.kind === "value") return item;
    const issues = decoded.kind === "invalid" ? decoded.issues : [{ message: "is empty", path: [] }];
    logger.warn(`queue ${layout.root}: dead-lettering item ${item.id}, which is invalid`, { issues });
    await LeasedItem.deadLetterInvalid(item);
    return undefined;
  }

  /**
   * Dead-letters an item that has used up its attempts. This needs a claim, which fails while a consumer still has the item on its last attempt.
   *
   * @returns how long to skip the item, milliseconds, if it could not be moved
   */
  async #deadLetter(read: ReadItem): Promise<number | undefined> {
    const { client, layout, settings, requeuer } = this.#parts;
    const logPrefix = `queue ${layout.root}: item ${read.item.name}`;
    const claim = this.#ephemeralClaim(read);
    const attempts = attemptsSoFar(read.item, read.znode.stat);
    try {
      if (!(await claim.acquire(false))) return undefined;
      const { kind } = await requeuer.move(read, claim, { directory: "failed", attempts });
      const { maxAttempts } = settings;
      if (kind === "applied")
        client.logger.warn(`${logPrefix} is dead-lettered after ${attempts} attempts`, { maxAttempts });
      return undefined;
    } catch (error) {
      if (!isUnmovable(error)) throw error;
      client.logger.warn(`${logPrefix} cannot be dead-lettered and stays in the queue`, { error });
      return unmovableMs;
    } finally {
      await claim.release();
    }
  }
}

/** Keeps the other loops of this process away from an item. */
class Reservation {
  onEnd: (() => void) | undefined;
  /** Ends the reservation, after `skipMs` if given. Only the first call counts: by the second, another loop may have reserved the item. */
  readonly end: (skipMs?: number) => void;

  constructor(view: ItemsView, { name }: ItemName, session: Session) {
    let hasEnded = false;
    this.end = (skipMs) => {
      if (hasEnded) return;
      hasEnded = true;
      this.onEnd?.();
      if (skipMs === undefined) view.unreserve(name);
      else view.skip(name, skipMs, session);
    };
  }
}
