import { appendFileSync, mkdirSync } from "node:fs";
import type { Reporter } from "vitest/node";

/** Records the project, the duration and the number of executed tests of each file for .ci/summary.mjs. Vitest's JSON report omits projects and hooks. */
export const durationReporter: Reporter = {
  onTestModuleEnd(file) {
    const { setupDuration, collectDuration, duration } = file.diagnostic();
    const durationMs = Math.round(setupDuration + collectDuration + duration);
    const executed = [...file.children.allTests("passed"), ...file.children.allTests("failed")].length;
    const record = { project: file.project.name, file: file.relativeModuleId, durationMs, executed };
    mkdirSync("test-results", { recursive: true });
    appendFileSync("test-results/durations.jsonl", `${JSON.stringify(record)}\n`);
  },
};
