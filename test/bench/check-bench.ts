/**
 * Compares the CPU time per operation of the current build with that of the last release, in alternating rounds on one
 * embedded server. Fails on a regression of more than 10%. Other load on the machine affects both builds equally. Takes
 * half a minute.
 *
 *     npm run bench:check [-- --base <directory, tag or commit>] [--rounds 15]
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
const lastRelease = "03e80569";
const allowedLoss = 0.1;

const { values } = parseArgs({
  options: { base: { type: "string", default: lastRelease }, rounds: { type: "string", default: "15" } },
});

interface Scenario {
  readonly name: string;
  readonly command: string;
  readonly count: number;
  readonly inFlight: number;
}

const scenarios: readonly Scenario[] = [
  { name: "get, 1 at a time", command: "get", count: 1000, inFlight: 1 },
  { name: "get, 100 at a time", command: "get", count: 5000, inFlight: 100 },
  { name: "set, 100 at a time", command: "set", count: 3000, inFlight: 100 },
  { name: "lock, 1 at a time", command: "lock", count: 300, inFlight: 1 },
  { name: "100 locks at a time", command: "lock", count: 1000, inFlight: 100 },
  { name: "counter, 1 at a time", command: "count", count: 500, inFlight: 1 },
];

interface Result {
  readonly name: string;
  readonly before: number;
  readonly now: number;
  /** The current cost of one operation, divided by its cost in the base build. */
  readonly ratio: number;
}

const here = fileURLToPath(new URL("../..", import.meta.url));
const hostModule = fileURLToPath(new URL("check/build-host.ts", import.meta.url));

/** Compares the medians of the two builds, which alternate in running first. */
async function compare(hosts: readonly Host[], servers: string, scenario: Scenario, rounds: number): Promise<Result> {
  const { name, command, count, inFlight } = scenario;
  const costs = hosts.map((): number[] => []);
  for (let round = -warmUpRounds; round < rounds; round++) {
    const turns = [...hosts.entries()];
    for (const [index, host] of round % 2 === 0 ? turns : turns.toReversed()) {
      const { cpuUsPerOp } = await host.ask<Sample>(command, servers, `/${host.name}`, count, inFlight);
      if (round >= 0) costs[index]?.push(cpuUsPerOp);
    }
  }
  const [before = Number.NaN, now = Number.NaN] = costs.map(median);
  return { name, before, now, ratio: now / before };
}

/** Excludes the JIT compiler's work from the measurement. */
const warmUpRounds = 4;

const rounds = Number(values.rounds);
const base = await buildOf(values.base);
await using server = await EmbeddedServer.start();
await using client = await connect(server.connectString);
await using released = new Host("before", execPath, ["--import", "tsx", hostModule, base]);
await using current = new Host("now", execPath, ["--import", "tsx", hostModule, here]);
for (const { name } of [released, current]) await client.create(`/${name}`);

const results: Result[] = [];
for (const scenario of scenarios) {
  const result = await compare([released, current], server.connectString, scenario, rounds);
  // A regression must appear twice, because other load on the machine can cause one.
  const isLoss = result.ratio > 1 + allowedLoss;
  results.push(isLoss ? await compare([released, current], server.connectString, scenario, 2 * rounds) : result);
}

const rows = results.map(({ name, before, now, ratio }) => {
  const verdict = ratio > 1 + allowedLoss ? "costs too much" : "";
  return [name, before.toFixed(1), now.toFixed(1), ratio.toFixed(2), verdict];
});
const head = ["scenario", `µs in ${values.base}`, "µs now", "ratio", ""];
console.log(markdownTable([head, ...rows], { align: ["l", "r", "r", "r", "l"] }));
if (results.some(({ ratio }) => ratio > 1 + allowedLoss)) process.exitCode = 1;
