import { type SpawnSyncReturns, spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const records = [
  { project: "integration", file: "lock.test.ts", durationMs: 1, executed: 1, skipReasons: ["needs /proc"] },
  { project: "integration", file: "kerberos.test.ts", durationMs: 1, executed: 0, skipReasons: ["needs sasl"] },
  { project: "zookeeper-3.4", file: "lock.test.ts", durationMs: 1, executed: 0, skipReasons: ["needs sasl"] },
];
const skipped = ["project zookeeper-3.4", "file kerberos.test.ts"];

async function summarize(requireAll: string): Promise<SpawnSyncReturns<string>> {
  const cwd = await mkdtemp(join(tmpdir(), "quorate-summary-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  spawnSync("git", ["init"], { cwd });
  const assertionResults = ["passed", "skipped", "skipped", "skipped"].map((status) => ({ status }));
  const testResults = [{ name: "lock.test.ts", status: "passed", assertionResults }];
  await writeFile(join(cwd, "step.json"), JSON.stringify({ testResults }));
  await writeFile(join(cwd, "durations.jsonl"), records.map((record) => JSON.stringify(record)).join("\n"));
  const env = { ...process.env, QUORATE_REQUIRE_ALL: requireAll };
  const args = [resolve(".ci/summary.mjs"), ".", "step=0"];
  return spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" });
}

test("the summary counts skipped tests by reason, the most frequent first, and ends with the totals", async () => {
  const { stdout } = await summarize("");
  expect(stdout.trimEnd().split("\n").slice(-3)).toEqual([
    "     2 x  skipped: needs sasl",
    "     1 x  skipped: needs /proc",
    "1 passed, 0 failed, 3 skipped",
  ]);
});

test.each([
  ["true", skipped.map((name) => `failed: every test of the ${name} was skipped\n`).join(""), 1],
  ["", "", 0],
])(
  "with QUORATE_REQUIRE_ALL=%j, the summary of skipped projects and files prints %j",
  async (value, stderr, status) => {
    expect(await summarize(value)).toMatchObject({ stderr, status });
  },
);
