/** Runs scheduled callbacks. Implemented by `Host`. */
export interface Executor {
  /** True if its callbacks leave no asynchronous work, such as promise reactions. */
  readonly isSynchronous: boolean;
  enter(run: () => void): void;
}

/** A scheduled event. */
export interface ScheduledEvent {
  /** Simulated time, in milliseconds. */
  readonly dueAt: number;
  /** Breaks ties between events that are due at the same time. */
  readonly rank: number;
  readonly sequence: number;
  readonly executor: Executor;
  /** Undefined once the event is cancelled. */
  run: (() => void) | undefined;
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  if (a.dueAt !== b.dueAt) return a.dueAt < b.dueAt;
  return a.rank === b.rank ? a.sequence < b.sequence : a.rank < b.rank;
}

/** A min-heap of events, ordered by time, then by rank, then by insertion. */
export class Schedule {
  readonly #heap: ScheduledEvent[] = [];
  #sequence = 0;

  add(dueAt: number, rank: number, executor: Executor, run: () => void): ScheduledEvent {
    const event: ScheduledEvent = { dueAt, rank, sequence: this.#sequence++, executor, run };
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const above = (at - 1) >> 1;
      const parent = heap[above] as ScheduledEvent;
      if (!isBefore(event, parent)) break;
      heap[at] = parent;
      at = above;
    }
    heap[at] = event;
    return event;
  }

  /** Removes and returns the next event that is not cancelled. */
  take(): ScheduledEvent | undefined {
    for (;;) {
      const first = this.#shift();
      if (first === undefined || first.run !== undefined) return first;
    }
  }

  #shift(): ScheduledEvent | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let below = 2 * at + 1;
      if (below >= heap.length) break;
      if (below + 1 < heap.length && isBefore(heap[below + 1] as ScheduledEvent, heap[below] as ScheduledEvent))
        below++;
      const child = heap[below] as ScheduledEvent;
      if (!isBefore(child, last)) break;
      heap[at] = child;
      at = below;
    }
    heap[at] = last;
    return first;
  }
}
