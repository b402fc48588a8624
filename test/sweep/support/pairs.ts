import type { Operation } from "@quorate/protocol";
import { type Fault, type FaultName, faults } from "./faults.ts";
import type { Injection } from "./run-case.ts";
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

/** Picks pairs of a fault and a second fault during the recovery from it. `SWEEP_SEED` selects another sample. */
export function samplePairs(recoveries: readonly Recovery[], count: number): (readonly Injection[])[] {
  const pairs: (readonly Injection[])[] = [];
  for (const { first, requests } of recoveries.filter((recovery) => firstFaults.includes(recovery.first.name))) {
    for (const [index, request] of requests.slice(first.at, first.at + recoveryRequests).entries()) {
      const names = secondFaults.filter((name) => (faults[name] as Fault).appliesTo?.(request) !== false);
      pairs.push(...names.map((name) => [first, { name, at: first.at + 1 + index }]));
    }
  }
  const random = seededRandom(Number(process.env["SWEEP_SEED"] ?? 1));
  return Array.from({ length: count }, () => pairs.splice(Math.floor(random.float() * pairs.length), 1)).flat();
}
