/**
 * The long search: `npm run simulate -- --runs 10000 --seed 1`. Runs every scenario with consecutive seeds until each
 * has had that many runs, or until Ctrl-C. A scenario stops at its first violation, and the exit status is then 1. See
 * test/README.md.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { numberOption } from "../support/process/number-option.ts";
import { loadScenarios } from "./search/scenarios.ts";
import type { Result, Task } from "./search/worker.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "Infinity" },
    seed: { type: "string", default: String(Math.floor(Math.random() * 1_000_000_000)) },
    workers: { type: "string", default: String(availableParallelism()) },
    only: { type: "string", default: "" },
  },
});
const runs = values.runs === "Infinity" ? Number.POSITIVE_INFINITY : numberOption("runs", values.runs, 1);
const firstSeed = numberOption("seed", values.seed, 0);
const workers = numberOption("workers", values.workers, 1);

/**
 * The size of a worker's task: large enough to hide the messaging overhead, and small enough to wait for at the end.
 */
const runsOfTask = 100;
const reportEveryMs = 30_000;

const searches = (await loadScenarios())
  .filter(({ title }) => title.includes(values.only))
  .map(({ title }) => ({ title, begun: 0, passed: 0, spentMs: 0, hasFailed: false }));
if (searches.length === 0) {
  console.error(`no scenario's title has "${values.only}" in it`);
  process.exit(64);
}

let isInterrupted = false;
process.on("SIGINT", () => {
  // A second Ctrl-C exits without waiting for the runs in progress.
  if (isInterrupted) process.exit(130);
  isInterrupted = true;
});

/** Picks the scenario that has used the least time, so fast scenarios get more runs. */
function nextTask(): { readonly search: (typeof searches)[number]; readonly task: Task } | undefined {
  const open = searches.filter(({ begun, hasFailed }) => begun < runs && !hasFailed);
  if (isInterrupted || open.length === 0) return undefined;
  const search = open.reduce((least, one) => (one.spentMs < least.spentMs ? one : least));
  const task = { title: search.title, seed: firstSeed + search.begun, runs: Math.min(runsOfTask, runs - search.begun) };
  search.begun += task.runs;
  return { search, task };
}

async function resultOf(worker: ChildProcess, task: Task): Promise<Result> {
  worker.send(task);
  const ended = new AbortController();
  const { signal } = ended;
  try {
    return await Promise.race([
      once(worker, "message", { signal }).then(([result]) => result as Result),
      once(worker, "exit", { signal }).then(() => ({
        violation: `the process ended in one of the ${task.runs} runs from seed ${task.seed} on`,
      })),
    ]);
  } finally {
    ended.abort();
  }
}

async function work(): Promise<void> {
  let worker: ChildProcess | undefined;
  for (let next = nextTask(); next !== undefined; next = nextTask()) {
    const { search, task } = next;
    if (worker?.connected !== true) worker = fork(new URL("search/worker.ts", import.meta.url));
    const startedAt = performance.now();
    const { violation } = await resultOf(worker, task);
    search.spentMs += performance.now() - startedAt;
    if (violation === undefined) {
      search.passed += task.runs;
    } else if (!search.hasFailed) {
      search.hasFailed = true;
      process.exitCode = 1;
      console.log(`\nVIOLATION: ${search.title}\n${violation}\n`);
    }
  }
  worker?.kill();
}

function report(): void {
  const seconds = Math.round(performance.now() / 1000);
  console.log(`\nafter ${seconds} s, from seed ${firstSeed} on:`);
  for (const { title, passed, hasFailed } of searches) {
    console.log(`${String(passed).padStart(9)} runs, ${hasFailed ? "1 violation " : "0 violations"}  ${title}`);
  }
  const sum = searches.reduce((all, { passed }) => all + passed, 0);
  console.log(
    `${String(sum).padStart(9)} runs, ${searches.filter(({ hasFailed }) => hasFailed).length} violations in all`,
  );
}

const reports = setInterval(report, reportEveryMs);
await Promise.all(Array.from({ length: workers }, work));
clearInterval(reports);
report();
