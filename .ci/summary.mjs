// @ts-check
/**
 * Prints the summed duration of each project, the skipped tests by reason, and "N passed, N failed, N skipped".
 * Exits non-zero when anything failed or did not run.
 *
 *   node .ci/summary.mjs <directory> <step>=<exit status>...
 *
 * A step that runs tests leaves vitest's JSON report in the directory, as <step>.json, and adds to durations.jsonl.
 * With QUORATE_REQUIRE_ALL=true, a project or a file whose tests were all skipped is a failure too.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { requiresAll } from "../scripts/environment/shell.mjs";

/** @typedef {{ name: string, status: string, assertionResults: { status: string }[] }} TestFile */

const [directory = "", ...args] = process.argv.slice(2);
const steps = args.map((step) => {
  const [name, exitStatus] = step.split("=");
  const report = join(directory, `${name}.json`);
  /** @type {TestFile[]} */
  const files = existsSync(report) ? JSON.parse(readFileSync(report, "utf8")).testResults : [];
  return { name, exitStatus, files };
});

const counts = { passed: 0, failed: 0, skipped: 0 };
for (const step of steps) {
  const failedBefore = counts.failed;
  for (const { name, status, assertionResults } of step.files) {
    for (const { status: outcome } of assertionResults) {
      counts[outcome === "passed" || outcome === "failed" ? outcome : "skipped"] += 1;
    }
    if (status === "failed" && !assertionResults.some((test) => test.status === "failed")) {
      fail(`${relative(".", name)} did not load or its hooks failed`);
    }
  }
  // Failed tests are already counted. A non-zero exit status without a failed test counts as one more failure.
  if (step.exitStatus !== "0" && counts.failed === failedBefore)
    fail(`${step.name} ended with status ${step.exitStatus}`);
}

const ran = new Set(steps.flatMap(({ files }) => files).map(({ name }) => relative(".", name)));
const tracked = execFileSync("git", ["ls-files", "*.test.ts"], { encoding: "utf8" }).split("\n").filter(Boolean);
for (const file of tracked) if (!ran.has(file)) fail(`${file} did not run`);

if (counts.passed === 0) fail("no test passed");

const durations = join(directory, "durations.jsonl");
const lines = existsSync(durations) ? readFileSync(durations, "utf8").split("\n").filter(Boolean) : [];
/** @type {{ project: string, file: string, durationMs: number, executed: number, skipReasons: string[] }[]} */
const records = lines.map((line) => JSON.parse(line));

/** These files run only if a variable asks for them. */
const optIn = ["test/conformance/with-faults.test.ts"];
if (requiresAll) {
  for (const key of /** @type {const} */ (["project", "file"])) {
    for (const [name, executed] of sumBy(key, "executed"))
      if (executed === 0 && !optIn.includes(name)) fail(`every test of the ${key} ${name} was skipped`);
  }
}

// Files run concurrently, so the sums exceed the duration of the run.
for (const [project, sumMs] of [...sumBy("project", "durationMs")].sort(([, a], [, b]) => b - a)) {
  console.log(`${(sumMs / 1000).toFixed(0).padStart(6)} s  ${project}`);
}

/** @type {Map<string, number>} */
const skips = new Map();
for (const reason of records.flatMap(({ skipReasons }) => skipReasons)) skips.set(reason, (skips.get(reason) ?? 0) + 1);
for (const [reason, count] of [...skips].sort(([, a], [, b]) => b - a)) {
  console.log(`${String(count).padStart(6)} x  skipped: ${reason}`);
}
console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
process.exitCode = counts.failed === 0 ? 0 : 1;

/** @param {"project" | "file"} key @param {"durationMs" | "executed"} field */
function sumBy(key, field) {
  /** @type {Map<string, number>} */
  const sums = new Map();
  for (const record of records) sums.set(record[key], (sums.get(record[key]) ?? 0) + record[field]);
  return sums;
}

/** @param {string} reason */
function fail(reason) {
  console.error(`failed: ${reason}`);
  counts.failed += 1;
}
