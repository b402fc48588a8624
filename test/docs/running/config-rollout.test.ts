import { symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { RunningProcess } from "../../support/process/running-process.ts";
import { codeBlock } from "../documents.ts";
import { Stage } from "./stage.ts";

const block = (heading: string, language: string): string =>
  codeBlock(`docs/recipes/config-rollout.md#${heading}`, language).code;

const quorate = `"${process.execPath}" "${resolve("packages/quorate/bin/quorate.js")}"`;

/** The exit status that the page states for a line, and the key that its output names. */
type Failures = Record<number, [status: number, key: string]>;

/** Runs each line, and expects status 0 unless `failures` has the line's index. */
async function runLines(heading: string, cwd: string, connectString: string, failures: Failures = {}): Promise<string> {
  let output = "";
  for (const [index, line] of block(heading, "sh").trimEnd().split("\n").entries()) {
    const [status, key] = failures[index] ?? [0, ""];
    const script = line.replace("npx quorate", quorate);
    await using running = new RunningProcess("sh", ["-c", script], { cwd, env: { QUORATE_CONNECT: connectString } });
    const result = await running.result;
    const printed = result.stdout + result.stderr;
    expect({ line, status: result.status, printed }).toEqual({
      line,
      status,
      printed: expect.stringContaining(key),
    });
    output += printed;
  }
  return output;
}

test("the commands of config-rollout.md exit with the stated statuses while its application runs", async () => {
  await using stage = await Stage.open();
  const { client, server, directory } = stage;
  await symlink(resolve("node_modules"), join(directory, "node_modules"));
  await writeFile(join(directory, "schema.mjs"), block("share-the-schema", "js"));
  await writeFile(join(directory, "application.mjs"), block("share-the-schema 2", "js"));
  await writeFile(join(directory, "checkout.json"), block("validate-in-ci", "json"));
  await writeFile(join(directory, "strict.mjs"), block("validate-in-ci", "js"));
  const stored = async (): Promise<unknown> => {
    const { data, stat } = await client.get("/config/checkout");
    return [stat.version, JSON.parse(Buffer.from(data ?? []).toString())];
  };
  await runLines("share-the-schema", directory, server.connectString);
  const env = { QUORATE_CONNECT: server.connectString };
  await using application = new RunningProcess(process.execPath, ["application.mjs"], { cwd: directory, env });
  await stage.hasEphemerals("/config/.history/checkout@instances/");

  await runLines("validate-in-ci", directory, server.connectString, { 1: [2, "poolSize"], 2: [2, "tiemout"] });
  expect(await stored()).toEqual([0, { poolSize: 4 }]);

  expect(await runLines("write-and-wait", directory, server.connectString)).toMatch(/:\d+ +1 +applied/);
  expect(await stored()).toEqual([1, { poolSize: 8 }]);
  await application.waitForOutput("{ poolSize: 8 }");

  expect(
    await runLines("roll-back", directory, server.connectString, { 0: [1, "poolSize"], 1: [1, "poolSize"] }),
  ).toContain("quorate config rollback /config/checkout 1");
  expect(await stored()).toEqual([3, { poolSize: 8 }]);
  expect(application.stdout).not.toContain("poolSize: 0");
});
