import { Seeded } from "../../faults/support/seeded.ts";
import { recipes } from "../history/records.ts";
import {
  type ContenderFault,
  type ContenderStep,
  contenderFaults,
  droppedRequests,
  type MemberStep,
  memberFaults,
} from "./faults.ts";

/**
 * Member faults run in sequence, and contender faults in several concurrent lanes. Each lane is infinite and
 * deterministic.
 */
export interface Schedule {
  readonly members: Iterable<MemberStep>;
  readonly contenders: readonly Iterable<ContenderStep>[];
}

const contenderLanes = 2;

/** The same seed always produces the same steps. */
export function scheduleOf(seed: number): Schedule {
  return {
    members: { [Symbol.iterator]: () => memberSteps(laneOf(seed, 0)) },
    contenders: Array.from({ length: contenderLanes }, (_, lane) => ({
      [Symbol.iterator]: () => contenderSteps(laneOf(seed, lane + 1), contenderFaults),
    })),
  };
}

/** Steps that use only these faults and always target the holder of the recipe. */
export function* aimedAt(
  holderOf: ContenderStep["holderOf"],
  faults: readonly ContenderFault[],
  seed: number,
): Generator<ContenderStep, never, undefined> {
  for (const step of contenderSteps(laneOf(seed, 1), faults)) yield { ...step, holderOf };
  throw new Error("lanes are endless");
}

function* memberSteps(random: Seeded): Generator<MemberStep, never, undefined> {
  for (;;) {
    for (const fault of shuffled(memberFaults, random)) {
      yield { fault, afterMs: random.between(500, 3_000), forMs: random.between(0, 2_500), choice: random.float() };
    }
  }
}

function* contenderSteps(
  random: Seeded,
  faults: readonly ContenderFault[],
): Generator<ContenderStep, never, undefined> {
  for (;;) {
    for (const fault of shuffled(faults, random)) {
      yield {
        fault,
        afterMs: random.between(100, 1_200),
        forMs: random.between(100, 1_500),
        // Faults on holders are the most likely to expose a bug.
        holderOf: random.float() < 0.7 ? random.pick(recipes) : undefined,
        choice: random.float(),
        delayMs: random.between(20, 300),
        request: random.pick(droppedRequests),
      };
    }
  }
}

/** Mixes the seed, so that the lanes of one seed and of adjacent seeds are uncorrelated. */
function laneOf(seed: number, lane: number): Seeded {
  return new Seeded(Math.imul(seed, 0x9e3779b1) ^ Math.imul(lane + 1, 0x85ebca6b));
}

/** A random permutation of the items. */
function shuffled<T>(items: readonly T[], random: Seeded): T[] {
  const rest = [...items];
  const drawn: T[] = [];
  while (rest.length > 0) drawn.push(...rest.splice(Math.floor(random.float() * rest.length), 1));
  return drawn;
}
