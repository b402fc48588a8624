/**
 * The long chaos run: `npm run chaos -- --minutes 30 --seed 7`. Runs two-minute rounds with consecutive seeds until the
 * given time is used, and exits with status 1 after the first round with a violation. See test/chaos/README.md.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { numberOption } from "../support/process/number-option.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { check, type Violation } from "./checker/check.ts";
import { runRound } from "./harness/round.ts";
import { minimumsOf } from "./minimums.ts";
import type { Coverage } from "./report/coverage.ts";
import { report, totalOf } from "./report/report.ts";
import { scheduleOf } from "./schedule/schedule.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    seed: { type: "string", default: String(Math.floor(Math.random() * 1_000_000_000)) },
    processes: { type: "string", default: "8" },
    verbose: { type: "boolean", default: false },
  },
});
const roundMinutes = 2;
const faultMs = roundMinutes * 60_000;
const firstSeed = numberOption("seed", values.seed, 0);
const rounds = Math.ceil((numberOption("minutes", values.minutes, 1) * 60_000) / faultMs);
const processes = numberOption("processes", values.processes, 1);

const interrupted = new AbortController();
// Keep the listeners installed: a dependency's signal handler kills the process if it is the only listener.
for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => interrupted.abort(new Error(name)));

const directory = await mkdtemp(join(tmpdir(), "quorate-chaos-"));
await using ensemble = await startEnsemble({ signal: interrupted.signal });
const done: Coverage[] = [];
const found: Violation[] = [];
for (let round = 0; round < rounds && process.exitCode === undefined; round++) {
  const seed = firstSeed + round;
  console.log(`\nround ${round + 1} of ${rounds}: seed ${seed}`);
  const { history, coverage, lacking } = await runRound({
    ensemble,
    seed,
    schedule: scheduleOf(seed),
    faultMs,
    minimums: minimumsOf(roundMinutes),
    processes,
    directory: join(directory, String(seed)),
    signal: interrupted.signal,
    log: values.verbose ? console.log : () => {},
  });
  const violations = check(history);
  console.log(report(coverage, violations));
  done.push(coverage);
  found.push(...violations);
  if (violations.length > 0 || lacking.length > 0) {
    console.log(`unmet minimums: ${lacking.join(", ") || "none"}`);
    console.log(`the logs are in ${join(directory, String(seed))}`);
    console.log(`replay: npm run chaos -- --minutes 2 --seed ${seed} --processes ${processes}`);
    process.exitCode = 1;
  }
}
console.log(`\nall ${done.length} rounds, seeds ${firstSeed} to ${firstSeed + done.length - 1}`);
console.log(report(totalOf(done), found));
if (process.exitCode === undefined) await rm(directory, { recursive: true, force: true });
