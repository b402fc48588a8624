/**
 * Measures how many virtual minutes the simulation completes per CPU second. Three clients contend for a lock on three
 * servers, with a fault every six seconds.
 *
 *     npm run bench:simulation [-- rounds]
 */
import { argv } from "node:process";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { median } from "./measure.ts";

const coldRuns = 300;
const roundRuns = 20;
const runs = roundRuns * Number(argv[2] ?? 25);
const cpuMs = (): number => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
};

let holds = 0;

async function contention(world: World): Promise<void> {
  const zookeeper = world.ensemble({ members: 3 });
  for (const name of ["a", "b", "c"]) {
    world.process(name, async () => {
      const client = await connect(zookeeper.connectString, { connectTimeoutMs: 120_000, operationTimeoutMs: 120_000 });
      const mutex = new Mutex(client, "/lock");
      for (;;) {
        await using _lease = await mutex.acquire();
        holds++;
        await new Promise((resolve) => setTimeout(resolve, 1_000 * Math.random()));
      }
    });
  }
  world.faults();
  await world.run("1m");
}

/** @returns the CPU milliseconds per run */
async function measured(seed: number): Promise<number> {
  const startMs = cpuMs();
  await simulate({ runs: roundRuns, seed }, contention);
  return (cpuMs() - startMs) / roundRuns;
}

// The JIT compiler is busy during the first few hundred runs, and its threads count as CPU time.
const coldStartMs = cpuMs();
await simulate({ runs: coldRuns, seed: 1_000_001 }, contention);
const coldRate = (1000 * coldRuns) / (cpuMs() - coldStartMs);
console.log(`${coldRate.toFixed(1)} runs a second of one core in the first ${coldRuns} runs`);
holds = 0;
const perRunMs: number[] = [];
for (let seed = 1; seed <= runs; seed += roundRuns) perRunMs.push(await measured(seed));
const figures = [median(perRunMs), Math.min(...perRunMs)].map((ms) => (1000 / ms).toFixed(1));
console.log(
  `${figures[0]} runs a second of one core after these (median of rounds; best ${figures[1]}), ${(holds / runs).toFixed(0)} holds each`,
);
