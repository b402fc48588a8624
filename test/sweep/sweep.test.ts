import { CreateMode, type Operation } from "@quorate/protocol";
import { describe, expect, test } from "vitest";
import { scenarios } from "./scenarios/index.ts";
import { type Fault, type FaultName, faults } from "./support/faults.ts";
import { changesZnodes } from "./support/late-write.ts";
import { describeOperation } from "./support/link.ts";
import { namedPairs, type Recovery, samplePairs } from "./support/pairs.ts";
import { type CaseResult, type Injection, runCase } from "./support/run-case.ts";
import type { Scenario } from "./support/scenario.ts";
import { allFaults, lateWrites, type VariantName, variants } from "./support/variants.ts";

/** Runs each scenario once for every fault at every request that it sends. README.md describes the variables. */

const extent = process.env["SWEEP"];
const [onlyScenario, onlyVariant, onlyFault, onlyRequest] = process.env["SWEEP_CASE"]?.split("/") ?? [];

/** An empty or missing part of `SWEEP_CASE` selects everything. */
function isSelected(only: string | undefined, name: string): boolean {
  return !only || only === name;
}

function faultsOf({ holdsLeases, keeps }: Scenario, name: VariantName): readonly FaultName[] {
  const { faults: usual, impossible = [] } = variants[name];
  const possible = allFaults.filter((fault) => !impossible.includes(fault));
  if (onlyFault === "withheld") return possible.filter((fault) => lateWrites.includes(fault));
  if (onlyFault) return possible.filter((fault) => fault === onlyFault);
  if (extent === "quick") return holdsLeases === true ? ["throttled-long"] : [];
  if (extent === "full") return possible;
  if (name !== "default") return usual;
  if (keeps !== undefined) return [...usual, "abandoned-before", "abandoned-after"];
  return holdsLeases === true ? [...usual, "partition"] : usual;
}

/** The late writes of the default run: all of a few scenarios, and each ephemeral create of the others. */
function isInSample({ samplesLateWrites }: Scenario, { moment }: Fault, request: Operation): boolean {
  if (moment === undefined || samplesLateWrites === true) return true;
  const parts = "operations" in request ? request.operations : [request];
  const modes: readonly number[] = [CreateMode.ephemeral, CreateMode.ephemeralSequential];
  return moment === "idle" && parts.some((part) => "flags" in part && modes.includes(part.flags));
}

/** Whether the client retries the write before the fault's request. The other moments cover that. */
function isPastRetry({ moment }: Fault, following: readonly Operation[] | undefined): boolean {
  if (typeof moment !== "number") return false;
  const next = following?.slice(0, moment);
  return next !== undefined && (next.length < moment || next.some(changesZnodes));
}

/** The pair of faults that `SWEEP_CASE` names, as in `response-lost+abort/3+5`. */
function selectedPair(): Injection[] | undefined {
  if (onlyFault?.includes("+") !== true) return undefined;
  const numbers = onlyRequest?.split("+") ?? [];
  return onlyFault.split("+").map((name, index) => ({ name: name as FaultName, at: Number(numbers[index]) }));
}

/** @returns one line for each case that fails */
async function sweep(scenario: Scenario, variant: VariantName): Promise<string[]> {
  const failures: string[] = [];
  const run = async (...injections: Injection[]): Promise<CaseResult> => {
    const result = await runCase({ scenario, variant, injections });
    const [first] = result.violations;
    // Runs are deterministic, so each one reaches its faults.
    const requests = injections.map(({ at }) => result.requests[at - 1] ?? expect.unreachable(`no request ${at}`));
    if (first !== undefined) {
      const names = injections.map(({ name }) => name).join("+") || "none";
      const where = requests.map((request) => ` at ${describeOperation(request).slice(0, 80)}`).join(" and");
      const numbers = injections.map(({ at }) => at).join("+");
      failures.push(`SWEEP_CASE='${scenario.name}/${variant}/${names}/${numbers}'${where}: ${first}`);
    }
    const isShown = injections.length === 0 ? onlyFault === "none" : Boolean(onlyRequest);
    if (isShown) console.log([result.timeline(), ...result.violations].join("\n"));
    return result;
  };
  const { requests, violations } = await run();
  if (violations.length > 0) return failures;
  expect(requests).not.toEqual([]);
  const matters = extent === "full" || onlyRequest ? undefined : variants[variant].requests;
  const recoveries: Recovery[] = [];
  /** The requests after each withheld write, by its number. */
  const following = new Map<number, readonly Operation[]>();
  for (const name of faultsOf(scenario, variant).filter(scenario.suffers ?? (() => true))) {
    const fault: Fault = faults[name];
    for (const [index, request] of requests.entries()) {
      const first = { name, at: index + 1 };
      if (fault.appliesTo?.(request) === false || matters?.(request, index) === false) continue;
      if (extent !== "full" && !onlyFault && !isInSample(scenario, fault, request)) continue;
      if (!isSelected(onlyRequest, String(first.at)) || isPastRetry(fault, following.get(first.at))) continue;
      const result = await run(first);
      expect(result.requests[index]?.op, `${name}/${first.at}`).toBe(request.op);
      if (fault.moment === "retry") following.set(first.at, result.requests.slice(first.at));
      if (result.violations.length === 0) recoveries.push({ first, requests: result.requests });
    }
  }
  const pair = selectedPair();
  if (pair !== undefined) await run(...pair);
  if (onlyFault || onlyRequest || extent === "quick" || variant !== "default") return failures;
  for (const named of namedPairs(recoveries, scenario)) await run(...named);
  for (const sampled of samplePairs(recoveries, extent === "full" ? 300 : 12)) await run(...sampled);
  return failures;
}

for (const scenario of scenarios.filter(({ name }) => name.startsWith(onlyScenario ?? ""))) {
  const names = (Object.keys(variants) as VariantName[]).filter(
    (name) =>
      isSelected(extent === "quick" ? "default" : onlyVariant, name) && scenario.unsupported?.includes(name) !== true,
  );
  if (names.length === 0) continue;
  describe(scenario.name, () => {
    test.each(names)("keeps the contract with a fault at each request, in the variant %s", async (variant) => {
      // Capturing the stack traces of the injected errors would take much of the time.
      const { stackTraceLimit } = Error;
      Error.stackTraceLimit = 0;
      const failures = await sweep(scenario, variant).finally(() => {
        Error.stackTraceLimit = stackTraceLimit;
      });
      if (failures.length > 0) expect.fail(`${failures.length} cases fail:\n${failures.join("\n")}`);
    });
  });
}
