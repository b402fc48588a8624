import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const records = [
  { project: "integration", file: "lock.test.ts", durationMs: 1, executed: 1 },
  { project: "integration", file: "kerberos.test.ts", durationMs: 1, executed: 0 },
  { project: "zookeeper-3.4", file: "lock.test.ts", durationMs: 1, executed: 0 },
];
const skipped = ["project zookeeper-3.4", "file kerberos.test.ts"];

test.each([
  ["true", skipped.map((name) => `failed: every test of the ${name} was skipped\n`).join(""), 1],
  ["", "", 0],
])(
  "with QUORATE_REQUIRE_ALL=%j, the summary of skipped projects and files prints %j",
  async (value, stderr, status) => {
    const cwd = await mkdtemp(join(tmpdir(), "quorate-summary-"));
    onTestFinished(() => rm(cwd, { recursive: true }));
    spawnSync("git", ["init"], { cwd });
    const testResults = [{ name: "lock.test.ts", status: "passed", assertionResults: [{ status: "passed" }] }];
    await writeFile(join(cwd, "step.json"), JSON.stringify({ testResults }));
    await writeFile(join(cwd, "durations.jsonl"), records.map((record) => JSON.stringify(record)).join("\n"));
    const env = { ...process.env, QUORATE_REQUIRE_ALL: value };
    const args = [resolve(".ci/summary.mjs"), ".", "step=0"];
    expect(spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" })).toMatchObject({ stderr, status });
  },
);
