import { onAbort } from "../async/abort.ts";
import { LinkedQueue } from "../async/linked-queue.ts";
import type { EphemeralLedger } from "../session/ephemeral-ledger.ts";
import { coreOf, type Session } from "../session/session.ts";
import { timers } from "../time/timers.ts";

/** The shares of the session's limit on ephemeral paths up to which contenders get a znode. The rest is for other creates. */
export const admissionShares: Readonly<Record<"follower" | "contender" | "reserve", number>> = {
  /** A contender that would wait for another one of this session in any case. */
  follower: 0.5,
  contender: 0.8,
  /** A contender that may be the nested lock of a holder. */
  reserve: 0.95,
};

/** How long the local queue may stall before new contenders get the reserve, milliseconds. */
const stallMs = 500;

export interface AdmissionRequest {
  /** Identifies the wait queue. */
  readonly key: string;
  /** The bytes of the contender's path. */
  readonly bytes: number;
  /** Whether the contender may hold together with earlier ones, as a reader does. */
  readonly isShared: boolean;
}

/** The permission to create one contender. */
export interface Slot {
  /** Call it once, after the create has succeeded or failed. */
  settled(): void;
  /** Call it once, after the znode is deleted or the create has failed. */
  release(): void;
}

/** This session's contenders for one wait queue. */
interface Lane {
  readonly key: string;
  slots: number;
  readonly waiters: LinkedQueue<Waiter>;
}

interface Waiter {
  readonly lane: Lane;
  readonly request: AdmissionRequest;
  settle(slot: Slot | undefined): void;
}

const admissions = new WeakMap<Session, Admission>();

export function admissionOf(session: Session): Admission {
  let admission = admissions.get(session);
  if (admission === undefined) admissions.set(session, (admission = new Admission(session)));
  return admission;
}

/**
 * Makes contenders wait locally while the session's ephemeral paths are near their limit. The contenders of one lock are admitted in order, and
 * different locks take turns. Three rules keep holders from waiting for contenders that wait for them:
 *
 * - Many waiters for few locks use only half of the limit.
 * - The last znode of a lock passes its capacity to the next waiter for that lock.
 * - If the local queue stalls, the newest contenders get half of the remaining reserve: a nested lock is requested after the outer one.
 */
class Admission {
  readonly #session: Session;
  readonly #ledger: EphemeralLedger;
  readonly #lanes = new Map<string, Lane>();
  /** The lanes with local waiters, by the share that applies to the first waiter. */
  readonly #queues = { follower: new LinkedQueue<Lane>(), contender: new LinkedQueue<Lane>() };
  /** The waiters that have arrived since the reserve was last opened. */
  readonly #arrivals = new Set<Waiter>();
  /** The bytes of admitted contenders whose creates have not settled. */
  #admittedBytes = 0;
  /** The least use since the reserve was last opened. A lower one is progress. */
  #lowestBytes = 0;
  #progressAt = Number.NEGATIVE_INFINITY;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session) {
    this.#session = session;
    this.#ledger = coreOf(session).ephemerals;
    this.#ledger.onFreed = () => this.#drain();
    onAbort(session.signal, () => {
      timers.clearTimeout(this.#timer);
      for (const { waiters } of [...this.#lanes.values()]) for (const waiter of [...waiters]) waiter.settle(undefined);
    });
  }

  /** For a contender that does not wait. Undefined if contenders for the same lock wait locally. */
  tryEnter(request: AdmissionRequest): Slot | undefined {
    const lane = this.#laneOf(request.key);
    return lane.waiters.size > 0 ? undefined : this.#slot(lane, request.bytes);
  }

  /** @throws the signal's reason, or the session's end */
  enter(request: AdmissionRequest, signal: AbortSignal | undefined): Slot | Promise<Slot> {
    const lane = this.#laneOf(request.key);
    const kind = kindOf(lane, request);
    const isNext = lane.waiters.size === 0 && this.#queues[kind].size === 0;
    // The create itself fails in the last two cases.
    const isHopeless = request.bytes > this.#bytesFor("contender") || this.#session.signal.aborted;
    if ((isNext && this.#fits(request, this.#bytesFor(kind))) || isHopeless) return this.#slot(lane, request.bytes);
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        lane,
        request,
        settle: (slot) => {
          offAbort();
          lane.waiters.delete(waiter);
          this.#arrivals.delete(waiter);
          this.#requeue(lane);
          if (slot !== undefined) resolve(slot);
          else reject(signal?.aborted === true ? signal.reason : this.#session.signal.reason);
        },
      };
      const offAbort = onAbort(signal, () => waiter.settle(undefined));
      if (signal?.aborted === true) return waiter.settle(undefined);
      if (this.#queues[kind].size === 0 || kind === "contender") this.#ledger.poll();
      lane.waiters.add(waiter);
      this.#requeue(lane);
      if (kind === "follower") return;
      this.#arrivals.add(waiter);
      if (this.#timer === undefined) this.#awaitStall();
    });
  }

  /** Admitted creates that were sent are in the ledger too. */
  get #usedBytes(): number {
    return this.#ledger.settledBytes + Math.max(this.#ledger.inFlightBytes, this.#admittedBytes);
  }

  #bytesFor(share: keyof typeof admissionShares): number {
    return this.#ledger.limitBytes * admissionShares[share];
  }

  #fits({ bytes }: AdmissionRequest, maxBytes: number): boolean {
    return this.#usedBytes + bytes <= maxBytes;
  }

  #laneOf(key: string): Lane {
    let lane = this.#lanes.get(key);
    if (lane === undefined) this.#lanes.set(key, (lane = { key, slots: 0, waiters: new LinkedQueue() }));
    return lane;
  }

  #slot(lane: Lane, bytes: number): Slot {
    lane.slots++;
    this.#admittedBytes += bytes;
    return {
      settled: () => {
        this.#admittedBytes -= bytes;
        this.#drain();
      },
      release: () => {
        if (--lane.slots > 0 || !this.#admit(lane, this.#bytesFor("reserve"))) this.#requeue(lane);
      },
    };
  }

  /** Admits the first waiter of a lane if the session then uses at most `maxBytes`. The lane goes to the end of its queue. */
  #admit(lane: Lane, maxBytes: number): boolean {
    const waiter = lane.waiters.first;
    if (waiter === undefined || !this.#fits(waiter.request, maxBytes)) return false;
    this.#queues.contender.delete(lane);
    this.#queues.follower.delete(lane);
    waiter.settle(this.#slot(lane, waiter.request.bytes));
    return true;
  }

  #requeue(lane: Lane): void {
    const { follower, contender } = this.#queues;
    const waiter = lane.waiters.first;
    const kind = waiter && kindOf(lane, waiter.request);
    if (kind !== "follower") follower.delete(lane);
    if (kind !== "contender") contender.delete(lane);
    if (kind !== undefined) this.#queues[kind].add(lane);
    else if (lane.slots === 0) this.#lanes.delete(lane.key);
  }

  #drain(): void {
    const { follower, contender } = this.#queues;
    if (contender.size > 0) {
      const isLower = this.#usedBytes < this.#lowestBytes;
      if (isLower) this.#lowestBytes = this.#usedBytes;
      if (this.#admitFrom(contender, this.#bytesFor("contender")) || isLower)
        this.#progressAt = timers.performance.now();
    }
    this.#admitFrom(follower, this.#bytesFor("follower"));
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
      const waiter = lane.waiters.first;
      const isContender = waiter !== undefined && kindOf(lane, waiter.request) === "contender";
      if (isContender) this.#admit(lane, index === 0 ? reserveBytes : halfBytes);
    }
  }
}

function kindOf({ slots }: Lane, { isShared }: AdmissionRequest): "follower" | "contender" {
  return slots > 0 && !isShared ? "follower" : "contender";
}
