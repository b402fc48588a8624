import { onAbort } from "../../../async/abort.ts";
import { LinkedQueue } from "../../../async/linked-queue.ts";
import { type EphemeralLedger, ephemeralBytes } from "../../../session/ephemeral-ledger.ts";
import { coreOf, type Session } from "../../../session/session.ts";
import { sessionLocal } from "../../../session/session-local.ts";
import { timers } from "../../../time/timers.ts";
import { queueKey, type WaitQueue } from "../wait-queue.ts";
import { CreateOrder } from "./create-order.ts";

/**
 * The fractions of the session's limit on ephemeral paths up to which contenders are admitted. The rest is left for
 * other creates.
 */
const shares = {
  /** For a contender that would have to wait for another contender of this session anyway. */
  extraWaiter: 0.5,
  /** For znodes that a contender could also create later, in its turn. */
  outOfTurn: 0.65,
  contender: 0.8,
  /** For a contender that may be a holder's nested lock. */
  reserve: 0.95,
};

/** A timeout names the limit above this fraction. It is below `shares.contender`, which the usage may never quite reach. */
const reportedShare = 0.75;

/** How long the local queue may stall before new contenders may use the reserve, in milliseconds. */
const stallMs = 500;

/**
 * Admits a contender, immediately unless the session is near its limit on ephemeral paths.
 *
 * @returns undefined if `waits` is false and other contenders for this queue are waiting locally
 * @throws the signal's reason; the error that ended the session
 */
export function admit(
  session: Session,
  queue: WaitQueue,
  options: {
    readonly name?: string | undefined;
    readonly waits?: boolean | undefined;
    readonly signal?: AbortSignal | undefined;
  },
): Slot | Promise<Slot> | undefined {
  const admission = admissionOf(session);
  const bytes = contenderBytes(session, queue.directory, options.name ?? queue.marker);
  if (options.waits === false) return admission.tryEnter(queueKey(queue), bytes);
  const isShared = queue.waitsFor !== undefined || queue.blocker !== undefined;
  return admission.enter(queueKey(queue), bytes, isShared, options.signal);
}

/**
 * For recipes that need a contender in each of these queues at the same time.
 *
 * @throws EphemeralLimitError if they could never all be admitted
 */
export function assertContendersFit(session: Session, queues: readonly WaitQueue[]): void {
  const { ephemerals } = coreOf(session);
  const bytes = queues.reduce((sum, { directory, marker }) => sum + contenderBytes(session, directory, marker), 0);
  const maxBytes = Math.floor(ephemerals.limitBytes * shares.reserve);
  if (bytes > maxBytes) throw ephemerals.limitError(bytes, "acquire", queues[0]?.directory, maxBytes);
}

/** Whether the session can create this many znodes in a queue ahead of time, without delaying its other contenders. */
export function fitsOutOfTurn(session: Session, { directory, marker }: WaitQueue, count: number): boolean {
  const { settledBytes, inFlightBytes, limitBytes } = coreOf(session).ephemerals;
  const bytes = count * contenderBytes(session, directory, marker);
  return settledBytes + inFlightBytes + bytes <= limitBytes * shares.outOfTurn;
}

/** Describes the limit on ephemeral paths, for the message of a timeout. Undefined unless the session is near it. */
export function describeEphemeralLimit(session: Session): string | undefined {
  const { ephemerals } = coreOf(session);
  return ephemerals.settledBytes > ephemerals.limitBytes * reportedShare ? ephemerals.describeLimit() : undefined;
}

const protectionBytes = "/_c_00000000-0000-0000-0000-000000000000-".length;

function contenderBytes({ chroot }: Session, directory: string, name: string): number {
  const chrootBytes = chroot.prefix === "" ? 0 : Buffer.byteLength(chroot.prefix);
  return ephemeralBytes(directory, true) + chrootBytes + protectionBytes + Buffer.byteLength(name);
}

/** The permission to create one contender's znode. */
export class Slot {
  readonly #admission: Admission;
  readonly #lane: Lane;
  readonly #bytes: number;
  /** Set by `order`. */
  mayBatch = true;

  constructor(admission: Admission, lane: Lane, bytes: number) {
    this.#admission = admission;
    this.#lane = lane;
    this.#bytes = bytes;
  }

  get order(): CreateOrder {
    return this.#lane.order;
  }

  /** Call it once, after the create has succeeded. */
  created(): void {
    this.#admission.settle(this.#bytes);
    this.order.settle(false);
  }

  /** Call it once, after the create has failed. */
  failed(isAborted: boolean): void {
    this.#admission.settle(this.#bytes);
    this.order.settle(isAborted);
    this.release();
  }

  /** Call it once, after the znode is deleted. */
  release(): void {
    this.#admission.release(this.#lane);
  }
}

/** This session's contenders for one wait queue. */
interface Lane {
  readonly key: string;
  slots: number;
  /** Allocated on demand: most lanes never have a local waiter. */
  waiters: LinkedQueue<Waiter> | undefined;
  readonly order: CreateOrder;
}

interface Waiter {
  readonly lane: Lane;
  /** The size of the contender's path. */
  readonly bytes: number;
  /** Whether the contender may hold the lock together with earlier ones, as a reader does. */
  readonly isShared: boolean;
  settle(slot: Slot | undefined): void;
}

const admissionOf = sessionLocal((session) => new Admission(session));

/**
 * Makes contenders wait locally while the session's ephemeral paths are near their limit. The contenders of one lock
 * are admitted in order, and different locks are served round-robin. Three rules prevent a deadlock between a holder
 * that needs a nested lock and the contenders waiting for it:
 *
 * - Additional waiters for a lock may use only half of the limit.
 * - When the session's last znode for a lock is deleted, its capacity goes to the next waiter for that lock.
 * - If the local queue stalls, the newest contenders get half of the remaining reserve, because a nested lock is
 *   requested after the outer one.
 */
class Admission {
  readonly #session: Session;
  readonly #ledger: EphemeralLedger;
  readonly #lanes = new Map<string, Lane>();
  /** The lanes with local waiters, by the share that applies to the first waiter. */
  readonly #queues = { extraWaiter: new LinkedQueue<Lane>(), contender: new LinkedQueue<Lane>() };
  /** The waiters that have arrived since the reserve was last opened. */
  readonly #arrivals = new Set<Waiter>();
  /** The bytes of admitted contenders whose creates have not settled. */
  #admittedBytes = 0;
  /** The lowest usage since the reserve was last opened. A new low counts as progress. */
  #lowestBytes = 0;
  #progressAt = Number.NEGATIVE_INFINITY;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session) {
    this.#session = session;
    this.#ledger = coreOf(session).ephemerals;
    this.#ledger.onFreed = () => this.#drain();
    onAbort(session.signal, () => {
      timers.clearTimeout(this.#timer);
      for (const { waiters = [] } of [...this.#lanes.values()])
        for (const waiter of [...waiters]) waiter.settle(undefined);
    });
  }

  tryEnter(key: string, bytes: number): Slot | undefined {
    const lane = this.#laneOf(key);
    return lane.waiters?.first === undefined ? this.#slot(lane, bytes) : undefined;
  }

  enter(key: string, bytes: number, isShared: boolean, signal: AbortSignal | undefined): Slot | Promise<Slot> {
    const lane = this.#laneOf(key);
    const share = shareOf(lane, isShared);
    const isNext = lane.waiters?.first === undefined && this.#queues[share].size === 0;
    if (isNext && this.#fits(bytes, this.#bytesFor(share))) return this.#slot(lane, bytes);
    // Waiting cannot help in these two cases, so let the create report the error.
    if (bytes > this.#bytesFor("contender") || this.#session.signal.aborted) return this.#slot(lane, bytes);
    return this.#wait(lane, bytes, isShared, signal);
  }

  /** Reports that the create of an admitted contender has succeeded or failed. */
  settle(bytes: number): void {
    this.#admittedBytes -= bytes;
    this.#drain();
  }

  /** Frees one of a lane's slots. */
  release(lane: Lane): void {
    lane.slots--;
    if (lane.waiters === undefined && lane.slots === 0) this.#lanes.delete(lane.key);
    else if (lane.slots > 0 || !this.#admit(lane, this.#bytesFor("reserve"))) this.#requeue(lane);
  }

  #wait(lane: Lane, bytes: number, isShared: boolean, signal: AbortSignal | undefined): Promise<Slot> {
    const share = shareOf(lane, isShared);
    const waiters = (lane.waiters ??= new LinkedQueue());
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        lane,
        bytes,
        isShared,
        settle: (slot) => {
          offAbort();
          waiters.delete(waiter);
          this.#arrivals.delete(waiter);
          this.#requeue(lane);
          if (slot !== undefined) resolve(slot);
          else reject(signal?.aborted === true ? signal.reason : this.#session.signal.reason);
        },
      };
      const offAbort = onAbort(signal, () => waiter.settle(undefined));
      if (signal?.aborted === true) return waiter.settle(undefined);
      if (this.#queues[share].size === 0 || share === "contender") this.#ledger.poll();
      waiters.add(waiter);
      this.#requeue(lane);
      if (share === "extraWaiter") return;
      this.#ledger.warnOfLimit();
      this.#arrivals.add(waiter);
      if (this.#timer === undefined) this.#awaitStall();
    });
  }

  /** The ledger also counts admitted creates after they are sent, so the two figures overlap. */
  get #usedBytes(): number {
    return this.#ledger.settledBytes + Math.max(this.#ledger.inFlightBytes, this.#admittedBytes);
  }

  #bytesFor(share: keyof typeof shares): number {
    return this.#ledger.limitBytes * shares[share];
  }

  #fits(bytes: number, maxBytes: number): boolean {
    return this.#usedBytes + bytes <= maxBytes;
  }

  #laneOf(key: string): Lane {
    let lane = this.#lanes.get(key);
    if (lane === undefined)
      this.#lanes.set(key, (lane = { key, slots: 0, waiters: undefined, order: new CreateOrder() }));
    return lane;
  }

  #slot(lane: Lane, bytes: number): Slot {
    lane.slots++;
    this.#admittedBytes += bytes;
    return new Slot(this, lane, bytes);
  }

  /**
   * Admits the first waiter of a lane if the session then uses at most `maxBytes`. The lane goes to the end of its
   * queue.
   */
  #admit(lane: Lane, maxBytes: number): boolean {
    const waiter = lane.waiters?.first;
    if (waiter === undefined || !this.#fits(waiter.bytes, maxBytes)) return false;
    this.#queues.contender.delete(lane);
    this.#queues.extraWaiter.delete(lane);
    waiter.settle(this.#slot(lane, waiter.bytes));
    return true;
  }

  #requeue(lane: Lane): void {
    const { extraWaiter, contender } = this.#queues;
    const waiter = lane.waiters?.first;
    const share = waiter && shareOf(lane, waiter.isShared);
    if (share !== "extraWaiter") extraWaiter.delete(lane);
    if (share !== "contender") contender.delete(lane);
    if (share !== undefined) this.#queues[share].add(lane);
    else if (lane.slots === 0) this.#lanes.delete(lane.key);
  }

  #drain(): void {
    const { extraWaiter, contender } = this.#queues;
    if (contender.size > 0) {
      const isLower = this.#usedBytes < this.#lowestBytes;
      if (isLower) this.#lowestBytes = this.#usedBytes;
      if (this.#admitFrom(contender, this.#bytesFor("contender")) || isLower)
        this.#progressAt = timers.performance.now();
    }
    if (extraWaiter.size > 0) this.#admitFrom(extraWaiter, this.#bytesFor("extraWaiter"));
  }

  /** @returns whether it admitted any waiter */
  #admitFrom(lanes: LinkedQueue<Lane>, maxBytes: number): boolean {
    let count = 0;
    while (lanes.first !== undefined && this.#admit(lanes.first, maxBytes)) count++;
    return count > 0;
  }

  #awaitStall(): void {
    const progressAt = this.#progressAt;
    this.#timer = timers.setTimeout(
      () => {
        this.#timer = undefined;
        this.#drain();
        if (this.#arrivals.size === 0) return;
        if (this.#progressAt === progressAt) this.#openReserve();
        else this.#awaitStall();
      },
      Math.max(0, progressAt + stallMs - timers.performance.now()),
    );
  }

  #openReserve(): void {
    const newest = [...this.#arrivals].toReversed();
    this.#arrivals.clear();
    this.#lowestBytes = this.#usedBytes;
    const reserveBytes = this.#bytesFor("reserve");
    const halfBytes = (this.#usedBytes + reserveBytes) / 2;
    for (const [index, { lane }] of newest.entries()) {
      const waiter = lane.waiters?.first;
      const isContender = waiter !== undefined && shareOf(lane, waiter.isShared) === "contender";
      if (isContender) this.#admit(lane, index === 0 ? reserveBytes : halfBytes);
    }
  }
}

function shareOf({ slots }: Lane, isShared: boolean): "extraWaiter" | "contender" {
  return slots > 0 && !isShared ? "extraWaiter" : "contender";
}
