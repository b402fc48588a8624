/**
 * Compares the CPU time per operation of the current build with that of the last release, on an embedded server. Fails
 * on a regression of more than 10%. The noise is about 5%.
 *
 * Each build runs in its own process, without V8's helper threads. In each round, both run each scenario for a few
 * milliseconds, so other load affects them almost equally. A scenario's ratio is the median of its rounds' ratios. While
 * one is above 1.05, the check adds the rounds of two new processes, at most twice.
 *
 * A median omits rare costs, such as a full garbage collection, and CPU time omits waiting. The processes have a small
 * young generation, so do not compare their microseconds with those of the other benchmarks.
 *
 *     npm run bench:check [-- --base <directory, tag or commit>] [--rounds 80]
 */
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { markdownTable } from "markdown-table";
import { buildOf } from "./check/release.ts";
import { median, type Sample } from "./measure.ts";
import { Host } from "./recipes/host.ts";

/** The commit of the last release. */
const lastRelease = "21041996";
const allowedLoss = 0.1;
/** Excludes most of the JIT compiler's work from the measurement. */
const warmUpRounds = 25;

const { values } = parseArgs({
  options: { base: { type: "string", default: lastRelease }, rounds: { type: "string", default: "80" } },
});
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1) {
  throw new RangeError(`--rounds must be a positive integer, got ${values.rounds}`);
}

/** `count` operations take a few milliseconds, so the machine's speed is nearly the same for both builds in a round. */
const scenarios = [
  { name: "get, 1 at a time", command: "get", count: 40, inFlight: 1 },
  { name: "get, 100 at a time", command: "get", count: 1000, inFlight: 100 },
  { name: "set, 100 at a time", command: "set", count: 700, inFlight: 100 },
  { name: "lock, 1 at a time", command: "lock", count: 15, inFlight: 1 },
  { name: "100 locks at a time", command: "lock", count: 100, inFlight: 100 },
  { name: "lock with 500 nested calls", command: "nest", count: 1, inFlight: 1 },
  { name: "counter, 1 at a time", command: "count", count: 20, inFlight: 1 },
  { name: "queue, 1 item at a time", command: "queue", count: 10, inFlight: 1 },
];

/** The CPU time of one operation in each build, in microseconds, in one round. */
interface Costs {
  readonly name: string;
  before: number;
  now: number;
}

const here = fileURLToPath(new URL("../..", import.meta.url));
const hostArguments = [
  // The CPU time of V8's compiler and garbage collector threads depends on how the kernel schedules them.
  "--single-threaded",
  // V8 otherwise resizes the young generation differently in each process, and collects too rarely to affect a median.
  "--max-semi-space-size=1",
  "--import=tsx",
  fileURLToPath(new URL("check/build-host.ts", import.meta.url)),
];

/** Measures each build in a new process. The builds alternate in running first. */
async function measureBuilds(base: string): Promise<Costs[]> {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await using released = new Host("before", execPath, [...hostArguments, base]);
  await using current = new Host("now", execPath, [...hostArguments, here]);
  const paths = { before: "/old", now: "/new" };
  for (const path of Object.values(paths)) await client.create(path);
  const measured: Costs[] = [];
  for (let round = -warmUpRounds; round < rounds; round++) {
    for (const { name, command, count, inFlight } of scenarios) {
      const costs = { name, before: 0, now: 0 };
      for (const host of round % 2 === 0 ? [released, current] : [current, released]) {
        const sample = await host.ask<Sample>(command, server.connectString, paths[host.name], count, inFlight);
        costs[host.name] = sample.cpuUsPerOp;
      }
      if (round >= 0) measured.push(costs);
    }
  }
  return measured;
}

function summarize(measured: readonly Costs[]): (Costs & { readonly ratio: number })[] {
  return scenarios.map(({ name }) => {
    const costs = measured.filter((round) => round.name === name);
    return {
      name,
      before: median(costs.map(({ before }) => before)),
      now: median(costs.map(({ now }) => now)),
      ratio: median(costs.map(({ before, now }) => now / before)),
    };
  });
}

const base = await buildOf(values.base);
const measured = await measureBuilds(base);
// Two processes of one build can differ by a few percent for as long as they run, which more rounds cannot correct.
const isNearLimit = ({ ratio }: { readonly ratio: number }): boolean => ratio > 1 + allowedLoss / 2;
for (let pairs = 1; pairs < 3 && summarize(measured).some(isNearLimit); pairs++) {
  console.error("a scenario is near or above the limit; measuring again in new processes");
  measured.push(...(await measureBuilds(base)));
}

const results = summarize(measured);
const rows = results.map(({ name, before, now, ratio }) => {
  const verdict = ratio > 1 + allowedLoss ? "costs too much" : "";
  return [name, before.toFixed(1), now.toFixed(1), ratio.toFixed(2), verdict];
});
const head = ["scenario", `µs in ${values.base}`, "µs now", "ratio", ""];
console.log(markdownTable([head, ...rows], { align: ["l", "r", "r", "r", "l"] }));
if (results.some(({ ratio }) => ratio > 1 + allowedLoss)) process.exitCode = 1;
