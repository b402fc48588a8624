import type { Session } from "../session/session.ts";

/** The contender immediately ahead: one of the same session, none at all, or one that only a listing can tell of. */
export type Predecessor = OwnContender | "none" | "unknown";

/**
 * A contender of this session, linked to its predecessor. Contenders only ever join a wait queue at its end, so a run of own contenders can pass a
 * lock on without listing the directory each time, which would cost quadratic time.
 */
export class OwnContender {
  readonly name: string;
  readonly marker: string;
  readonly sequence: number;
  readonly #queue: OwnContenders;
  #predecessor: Predecessor = "unknown";
  /** The predecessor, or an earlier contender if those in between do not block this one. */
  #nearestBlocker: Predecessor = "unknown";
  #isDeleted = false;
  /** The further znodes that share this contender's position. */
  #sharers = 0;

  constructor(queue: OwnContenders, name: string, marker: string, sequence: number) {
    this.#queue = queue;
    this.name = name;
    this.marker = marker;
    this.sequence = sequence;
  }

  follow(predecessor: Predecessor): void {
    this.#predecessor = predecessor;
    this.#nearestBlocker = predecessor;
  }

  /** @param waitsFor the marker of the contenders that block this one; undefined if all do */
  blocker(waitsFor: string | undefined): Predecessor {
    let ahead = this.#nearestBlocker;
    while (typeof ahead !== "string") {
      if (waitsFor !== undefined && ahead.marker !== waitsFor) ahead = ahead.#nearestBlocker;
      else if (ahead.#isVacant) ahead = ahead.#predecessor;
      else break;
    }
    this.#nearestBlocker = ahead;
    if (waitsFor === undefined) this.#predecessor = ahead;
    return typeof ahead !== "string" && ahead.#isDeleted ? "unknown" : ahead;
  }

  deleted(): void {
    this.#isDeleted = true;
    this.#dropIfVacant();
  }

  /** @returns a function to call once, after the further znode is deleted */
  share(): () => void {
    this.#sharers++;
    return () => {
      this.#sharers--;
      this.#dropIfVacant();
    };
  }

  get #isVacant(): boolean {
    return this.#isDeleted && this.#sharers === 0;
  }

  #dropIfVacant(): void {
    if (!this.#isVacant) return;
    // Without this, a lock that is never idle would retain all its former contenders.
    while (typeof this.#predecessor !== "string" && this.#predecessor.#isVacant) {
      this.#predecessor = this.#predecessor.#predecessor;
    }
    this.#queue.remove(this);
  }
}

const queues = new WeakMap<Session, Map<string, OwnContenders>>();

/** The contenders of one session in one wait queue. */
export class OwnContenders {
  readonly #bySequence = new Map<number, OwnContender>();
  readonly #onEmpty: () => void;

  private constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty;
  }

  /** @param key identifies the wait queue */
  static of(session: Session, key: string): OwnContenders | undefined {
    return queues.get(session)?.get(key);
  }

  static add(
    session: Session,
    key: string,
    { name, marker, sequence }: Pick<OwnContender, "name" | "marker" | "sequence">,
  ): OwnContender {
    const byKey = queues.get(session) ?? new Map<string, OwnContenders>();
    const queue = byKey.get(key) ?? new OwnContenders(() => byKey.delete(key));
    queues.set(session, byKey.set(key, queue));
    const contender = new OwnContender(queue, name, marker, sequence);
    queue.#bySequence.set(sequence, contender);
    return contender;
  }

  /** Whether listing the directory costs enough to avoid it. */
  get isLong(): boolean {
    return this.#bySequence.size > 32;
  }

  at(sequence: number): OwnContender | undefined {
    return this.#bySequence.get(sequence);
  }

  remove(contender: OwnContender): void {
    // Sequence numbers start again in a recreated directory.
    if (this.#bySequence.get(contender.sequence) !== contender) return;
    this.#bySequence.delete(contender.sequence);
    if (this.#bySequence.size === 0) this.#onEmpty();
  }
}
