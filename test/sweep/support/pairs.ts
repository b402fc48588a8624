import type { Operation } from "@quorate/protocol";
import { type Fault, type FaultName, faults } from "./faults.ts";
import type { Injection } from "./run-case.ts";
import type { Scenario } from "./scenario.ts";
import { seededRandom } from "./virtual-time.ts";

/** A run with one fault. */
export interface Recovery {
  readonly first: Injection;
  readonly requests: readonly Operation[];
}

const firstFaults: readonly FaultName[] = [
  "request-lost",
  "response-lost",
  "expired-after",
  "throttled-briefly",
  "timeout-after",
  "abort",
  "abort-and-retry",
  "buffer-full",
  "abandoned-after",
  "restore",
];

const secondFaults: readonly FaultName[] = [
  "request-lost",
  "response-lost",
  "expired-after",
  "throttled-long",
  "abort",
  "close",
  "throttled-and-retry",
  "buffer-full",
];

/** The number of requests after a fault that count as the recovery from it. */
const recoveryRequests = 4;

/** Every pair of one of `firsts`, and one of `seconds` during the recovery from it. */
function pairsOf(
  recoveries: readonly Recovery[],
  firsts: readonly FaultName[],
  seconds: readonly FaultName[],
): (readonly Injection[])[] {
  const pairs: (readonly Injection[])[] = [];
  for (const { first, requests } of recoveries.filter((recovery) => firsts.includes(recovery.first.name))) {
    for (const [index, request] of requests.slice(first.at, first.at + recoveryRequests).entries()) {
      const names = seconds.filter((name) => (faults[name] as Fault).appliesTo?.(request) !== false);
      pairs.push(...names.map((name) => [first, { name, at: first.at + 1 + index }]));
    }
  }
  return pairs;
}

/** Every case of the pairs that a scenario names. */
export function namedPairs(recoveries: readonly Recovery[], { pairs = [] }: Scenario): (readonly Injection[])[] {
  return pairs.flatMap((pair) => {
    const [first, second] = pair.split("+") as [FaultName, FaultName];
    return pairsOf(recoveries, [first], [second]);
  });
}

/** Picks pairs at random. `SWEEP_SEED` selects another sample. */
export function samplePairs(recoveries: readonly Recovery[], count: number): (readonly Injection[])[] {
  const pairs = pairsOf(recoveries, firstFaults, secondFaults);
  const random = seededRandom(Number(process.env["SWEEP_SEED"] ?? 1));
  return Array.from({ length: count }, () => pairs.splice(Math.floor(random.float() * pairs.length), 1)).flat();
}
