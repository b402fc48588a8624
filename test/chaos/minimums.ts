import type { Minimums } from "./report/coverage.ts";
import { contenderFaults, memberFaults } from "./schedule/faults.ts";

/** The minimum coverage for this many minutes of faults. Faults continue until it is reached. */
export function minimumsOf(minutes: number): Minimums {
  return {
    holdsEach: 25 * minutes,
    sharedEach: 25 * minutes,
    readsEach: 25 * minutes,
    handoversEach: 5 * minutes,
    losses: { "deadline-passed": 2 * minutes, "node-deleted": minutes, suspended: 2 * minutes },
    writes: { applied: 250 * minutes, fenced: minutes },
    faults: Object.fromEntries([...memberFaults, ...contenderFaults].map((fault) => [fault, minutes])),
  };
}
