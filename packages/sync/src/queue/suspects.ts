import type { Client } from "@quorate/core";
import { clientLocal, forgetOldest, isClosed, isSimulated, pause, settledSignal, timers } from "@quorate/core/internal";
import type { Claim, ReadItem } from "./claim.ts";
import type { ClaimGate, ConsumerParts } from "./consumer.ts";
import { attemptsSoFar, compareItems, type ItemName, itemId } from "./item-name.ts";
import type { QueueItem } from "./queue-item.ts";

/**
 * How a suspect runs: an item whose last claim ended without an ack or a release, so its job may have killed the
 * consumer. `shared` runs together with others of its kind, and `single` and `last` with no other suspect.
 */
type Kind = "shared" | "single" | "last";

/** A delivery, from before its claim until both the claim and the callback have ended. */
interface QueueJob {
  readonly kind: Kind | undefined;
  readonly client: Client;
  readonly startedAt: number;
  /** When the claim ended. The callback can outlive it. */
  endedAt: number;
  /** Only for a last attempt that started alone, so for the first job of the set. Idempotent. */
  refund?: () => Promise<void>;
}

/** A retry is shared only if this many attempts remain after it. */
const spareAttempts = 2;
/** An item gets at most `maxAttempts` refunds plus this number, so that a poison job also ends in a busy process. */
const spareRefunds = 5;
/** How long a retry excludes others that it may be waiting for, in milliseconds. Last attempts have no limit. */
const patienceMs = 30_000;
const pollMs = 1_000;
const maxRemembered = 20_000;

/** A crash ends all loops of a process, so they share one set. */
const jobsOfProcess = new Set<QueueJob>();
/** In a simulation, each client counts as a process. */
const simulatedJobsOf = clientLocal("simulated-queue-jobs", () => new Set<QueueJob>());

/**
 * Keeps suspects apart, and lets a last attempt count only while it is the only job. Other items are not postponed.
 *
 * A job runs at most 2 × `maxAttempts` + 6 times: once for each attempt, once for each refund, and once more if its
 * first crash came in its last attempt. After a refund, a value of `item.attempts` repeats, so only `item.fencingToken`
 * identifies a delivery. A release without a delay uses up a refund, but does not make the item a suspect. At a hard
 * quota there are no refunds.
 *
 * The gate covers all `run()` loops of a process, but not those of other worker threads. `consume()` and `take()`
 * neither separate suspects nor exceed `maxAttempts`.
 */
export class SuspectGate {
  readonly #parts: ConsumerParts<unknown>;
  readonly #jobs: Set<QueueJob>;
  /** Reserved in the view, but not claimed: they take no slot, and other processes may take them. */
  readonly #postponed = new Map<ItemName, Kind>();
  /** The attempt of each delivery in this loop that may leave its item in place, by item id, the oldest first. */
  readonly #deliveries = new Map<string, number>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(parts: ConsumerParts<unknown>) {
    this.#parts = parts;
    this.#jobs = isSimulated() ? simulatedJobsOf(parts.client) : jobsOfProcess;
  }

  /** A `ClaimGate`. `callback` returns the promise of the slot's latest callback. */
  admit(read: ReadItem, callback: () => Promise<unknown> | undefined): ReturnType<ClaimGate> {
    const { client, settings } = this.#parts;
    const attempts = attemptsSoFar(read.item, read.znode.stat);
    const remaining = settings.maxAttempts - attempts - 1;
    const kind = this.#kindOf(read, attempts, remaining);
    if (kind === undefined && remaining < 0) return undefined;
    if (kind !== undefined && !this.#canStart(kind)) {
      this.#postponed.set(read.item, kind);
      this.#timer ??= timers.setTimeout(() => this.#resume(), pollMs);
      return "postponed";
    }
    const hasRefunds = read.znode.stat.cversion / 2 < settings.maxAttempts + spareRefunds;
    const isRefundable = remaining <= 0 && attempts > read.item.attempts && hasRefunds;
    const job: QueueJob = { kind, client, startedAt: timers.performance.now(), endedAt: Number.POSITIVE_INFINITY };
    if (isRefundable) for (const other of this.#jobs) if (isClosed(other.client)) this.#jobs.delete(other);
    const [first] = this.#jobs;
    // A job may kill the process in its first tick, so it waits until the last attempt beside it no longer counts.
    const onClaimed = isRefundable && first === undefined ? refundOnDemand(job) : () => first?.refund?.();
    this.#jobs.add(job);
    const earlierCallback = callback();
    const leave = (): void => {
      this.#jobs.delete(job);
      if (kind !== undefined) this.#resume();
    };
    const onEnd = (): void => {
      job.endedAt = timers.performance.now();
      if (callback() === earlierCallback) leave();
      else void callback()?.then(leave);
    };
    return { isRefunded: isRefundable && first !== undefined, onClaimed, onEnd };
  }

  /** Records a delivery. If this loop reads the item again, the delivery did not kill the process. */
  remember({ id, attempts }: QueueItem<unknown>): void {
    this.#deliveries.set(id, attempts);
    forgetOldest(this.#deliveries, maxRemembered);
  }

  forget({ id }: QueueItem<unknown>): void {
    this.#deliveries.delete(id);
  }

  close(): void {
    timers.clearTimeout(this.#timer);
    for (const { name } of this.#postponed.keys()) this.#parts.view.unreserve(name);
    this.#postponed.clear();
  }

  #kindOf({ item, znode: { stat } }: ReadItem, attempts: number, remaining: number): Kind | undefined {
    // `run()` renames an item whose callback failed, so these attempts ended in another way.
    const inPlace = attempts - item.attempts;
    // A release in place writes the item and its children in one transaction.
    if (inPlace === 0 || stat.pzxid === stat.mzxid) return undefined;
    // The first attempt under a name is not refunded, so a crash in it proves nothing even if it was the last one.
    if (remaining <= 0) return remaining === 0 || (remaining === -1 && inPlace === 1) ? "last" : undefined;
    // Only once, because a job that blocks the event loop ends the session each time without killing the process.
    if (inPlace === 1 && this.#deliveries.get(itemId(item, stat)) === attempts) return undefined;
    return inPlace === 1 && remaining >= spareAttempts ? "shared" : "single";
  }

  #canStart(kind: Kind): boolean {
    const longAgo = timers.performance.now() - patienceMs;
    for (const other of this.#jobs) {
      if (other.kind === undefined || other.endedAt <= longAgo || isClosed(other.client)) continue;
      if (kind === "last" || other.kind === "last") return false;
      if ((kind === "single" || other.kind === "single") && other.startedAt > longAgo) return false;
    }
    return true;
  }

  /** Offers the slots the suspects that can start. The timer covers other loops, and suspects taken elsewhere. */
  #resume(): void {
    const { view } = this.#parts;
    let first: Kind | undefined;
    for (const [item, kind] of [...this.#postponed].sort(([a], [b]) => compareItems(a, b))) {
      if (view.isUnclaimed(item.name)) {
        const isTogether = first === undefined || (first === "shared" && kind === "shared");
        if (!isTogether || !this.#canStart(kind)) continue;
        first = kind;
      }
      this.#postponed.delete(item);
      view.unreserve(item.name);
    }
    timers.clearTimeout(this.#timer);
    this.#timer = this.#postponed.size > 0 ? timers.setTimeout(() => this.#resume(), pollMs) : undefined;
  }
}

/** Sets `job.refund`, which waits only briefly. Call the returned function once the item is claimed. */
function refundOnDemand(job: QueueJob): (claim: Claim) => void {
  let onClaimed: ((claim: Claim) => void) | undefined;
  let refunded: Promise<void> | undefined;
  const claimed = new Promise<Claim>((resolve) => (onClaimed = resolve));
  job.refund = () => (refunded ??= pause(pollMs, settledSignal(claimed.then((claim) => claim.refundWhileHeld?.()))));
  return (claim) => onClaimed?.(claim);
}
