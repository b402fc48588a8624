import { appendFileSync, mkdirSync } from "node:fs";
import type { Reporter } from "vitest/node";

/**
 * Records each file's project, duration, number of executed tests, and the reason for each skipped test, for
 * .ci/summary.mjs. Vitest's JSON report omits projects, hooks and reasons.
 */
export const durationReporter: Reporter = {
  onTestModuleEnd(file) {
    const { setupDuration, collectDuration, duration } = file.diagnostic();
    const durationMs = Math.round(setupDuration + collectDuration + duration);
    const executed = [...file.children.allTests("passed"), ...file.children.allTests("failed")].length;
    const skipReasons = [...file.children.allTests()]
      .map((test) => test.result())
      .filter((result) => result.state === "skipped")
      .map(({ note }) => note ?? `see ${file.relativeModuleId}`);
    const record = { project: file.project.name, file: file.relativeModuleId, durationMs, executed, skipReasons };
    mkdirSync("test-results", { recursive: true });
    appendFileSync("test-results/durations.jsonl", `${JSON.stringify(record)}\n`);
  },
};
