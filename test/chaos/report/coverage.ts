import { countSharedHolds } from "../checker/exclusion.ts";
import { countReadsAfterHandover } from "../checker/freshness.ts";
import { holdsOf } from "../checker/spans.ts";
import type { History, Write } from "../history/history.ts";
import { type RecipeName, recipes } from "../history/records.ts";
import type { Fault } from "../schedule/faults.ts";

export type Counts<Name extends string = string> = Readonly<Partial<Record<Name, number>>>;

/** Counts of the events in a round. A round in which nothing happened proves nothing. */
export interface Coverage {
  /** Holds that have at least one known zxid. */
  readonly holds: Counts<RecipeName>;
  /** Holds that began while another was active. */
  readonly shared: Counts<RecipeName>;
  /** Reads that returned under a valid lease. */
  readonly reads: Counts<RecipeName>;
  /** Those of the reads that had to return a write that was applied while the holder waited. */
  readonly handovers: Counts<RecipeName>;
  readonly waits: Counts;
  /** Lost leases, by reason. */
  readonly losses: Counts;
  readonly writes: Counts;
  /** Faults that took effect. */
  readonly faults: Counts<Fault>;
}

export interface Minimums {
  readonly holdsEach?: number;
  readonly sharedEach?: number;
  readonly readsEach?: number;
  readonly handoversEach?: number;
  readonly losses?: Counts;
  readonly writes?: Counts;
  readonly faults?: Counts<Fault>;
}

export function coverageOf(history: History, faults: Counts<Fault>): Coverage {
  const holds = history.contenders.flatMap((contender) => contender.holds);
  const waits = history.contenders.flatMap((contender) => contender.waits);
  return {
    holds: eachRecipe(history, (recipe) => {
      return holdsOf(history, recipe).filter(({ alive }) => alive.some(({ zxid }) => zxid !== undefined)).length;
    }),
    shared: eachRecipe(history, (recipe) => countSharedHolds(history, recipe)),
    reads: eachRecipe(history, (recipe) => {
      return holdsOf(history, recipe).filter(({ readZxid }) => readZxid !== undefined).length;
    }),
    handovers: eachRecipe(history, (recipe) => countReadsAfterHandover(history, recipe)),
    waits: countBy(waits.map(({ asked, outcome }) => `${asked}: ${outcome ?? "killed"}`)),
    losses: countBy(holds.flatMap(({ lost }) => lost?.reason ?? [])),
    writes: countBy(holds.flatMap(({ writes }) => writes.map(nameOfOutcome))),
    faults,
  };
}

/** Describes each minimum that was not met. */
export function lacking(coverage: Coverage, minimums: Minimums): string[] {
  const { holds, shared, reads, handovers, losses, writes, faults } = coverage;
  const found: string[] = [];
  const need = (what: string, count = 0, least = 0): void => {
    if (count < least) found.push(`${what}: ${count} of ${least}`);
  };
  for (const recipe of Object.keys(holds) as RecipeName[]) {
    need(`holds of the ${recipe}`, holds[recipe], minimums.holdsEach);
    need(`reads under the ${recipe}`, reads[recipe], minimums.readsEach);
    // A holder of the semaphore creates its permits after its wait, so that response covers all earlier writes.
    if (recipe !== "semaphore")
      need(`reads after a handover of the ${recipe}`, handovers[recipe], minimums.handoversEach);
    const isShared = recipe === "read-write" || recipe === "semaphore";
    if (isShared) need(`shared holds of the ${recipe}`, shared[recipe], minimums.sharedEach);
  }
  for (const [reason, least] of Object.entries(minimums.losses ?? {})) need(`losses, ${reason}`, losses[reason], least);
  for (const [outcome, least] of Object.entries(minimums.writes ?? {}))
    need(`writes, ${outcome}`, writes[outcome], least);
  for (const [fault, least] of Object.entries(minimums.faults ?? {})) need(fault, faults[fault as Fault], least);
  return found;
}

/** Counts only the recipes that a contender used. */
function eachRecipe(history: History, count: (recipe: RecipeName) => number): Counts<RecipeName> {
  const used = recipes.filter((recipe) => history.contenders.some((contender) => contender.recipes.includes(recipe)));
  return Object.fromEntries(used.map((recipe) => [recipe, count(recipe)]));
}

/** Counts the writes that the servers fenced separately from other rejected writes. */
function nameOfOutcome(write: Write): string {
  return write.outcome === "rejected" && write.code === "fenced" ? "fenced" : write.outcome;
}

function countBy(names: readonly string[]): Counts {
  const counts: Record<string, number> = {};
  for (const name of names.toSorted()) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}
