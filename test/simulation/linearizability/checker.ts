/** A linearizability checker: Wing and Gong's search, with Lowe's memoization. */

/** One call of a history. `State` is the state of the sequential model, and must survive `JSON.stringify()`. */
export interface Call<State> {
  /** The caller, the call and its result, for the report. */
  readonly text: string;
  /** The positions of the call's start and end among all events of the history. */
  readonly start: number;
  readonly end: number;
  /** If true, the call may have taken effect at any time after its start, even after its end, or never. */
  readonly isUnknown: boolean;
  /** Whether the call has certainly changed nothing, so that a report can omit it. */
  readonly isReadOnly: boolean;
  /** The states that can follow if the call takes effect in `state`; none if its result is impossible there. */
  readonly step: (state: State) => readonly State[];
}

/** Whether some order of the calls explains their results, and keeps each call after those that ended before it. */
export function isLinearizable<State>(initial: State, calls: readonly Call<State>[]): boolean {
  const visited = new Set<string>();
  const search = (state: State, remaining: readonly Call<State>[]): boolean => {
    const firstEnd = Math.min(...remaining.map((call) => (call.isUnknown ? Infinity : call.end)));
    if (firstEnd === Infinity) return true;
    const key = JSON.stringify([state, remaining.map((call) => call.start)]);
    if (visited.has(key)) return false;
    visited.add(key);
    return remaining.some((call, index) => {
      if (call.start > firstEnd) return false;
      return call.step(state).some((next) => search(next, remaining.toSpliced(index, 1)));
    });
  };
  return search(initial, calls);
}

/**
 * Describes a short part of the history that is not linearizable, or returns undefined if the history is. The part is
 * the shortest such prefix, without the read-only calls that do not matter. Writes stay, because later results depend
 * on them.
 */
export function findViolation<State>(initial: State, calls: readonly Call<State>[]): string | undefined {
  if (isLinearizable(initial, calls)) return undefined;
  const prefix = (cut: number): Call<State>[] =>
    calls.filter(({ start }) => start < cut).map((call) => (call.end > cut ? { ...call, isUnknown: true } : call));
  const ends = calls.map(({ end }) => end).toSorted((a, b) => a - b);
  const cut = ends.find((end) => !isLinearizable(initial, prefix(end))) ?? Infinity;
  let least = prefix(cut);
  for (const call of least.filter(({ isReadOnly }) => isReadOnly)) {
    const smaller = least.filter((other) => other !== call);
    if (!isLinearizable(initial, smaller)) least = smaller;
  }
  const lines = least
    .toSorted((a, b) => a.start - b.start)
    .map(({ start, end, text }) => `${end === cut ? ">" : " "} ${`${start}..${end}`.padEnd(8)} ${text}`);
  return ["the history is not linearizable: no order explains the marked result", "  events   call", ...lines].join(
    "\n",
  );
}
