import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findPromtool } from "../../../../scripts/environment/promtool.mjs";

export const promtool: string | undefined = findPromtool();
export const monitoring: string = join(import.meta.dirname, "../../monitoring");

/**
 * Runs one test group of `promtool test rules`, and resolves with its report if it fails.
 *
 * @param rules a YAML list of rules to test instead of the shipped ones
 */
export async function testRules(
  group: object,
  evaluationInterval: string,
  rules?: string,
): Promise<string | undefined> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-alerts-"));
  const file = join(directory, "test.json");
  const ruleFile = join(rules === undefined ? monitoring : directory, "alerts.yaml");
  try {
    if (rules !== undefined) await writeFile(ruleFile, `groups:\n- name: own\n  rules:\n${rules.replace(/^/gm, "  ")}`);
    await writeFile(
      file,
      JSON.stringify({ rule_files: [ruleFile], evaluation_interval: evaluationInterval, tests: [group] }),
    );
    return await new Promise((resolve) =>
      execFile(promtool as string, ["test", "rules", file], (error, stdout) =>
        resolve(error ? `${error.message}${stdout}` : undefined),
      ),
    );
  } finally {
    await rm(directory, { recursive: true });
  }
}
