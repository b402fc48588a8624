import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { JsonTestResults } from "vitest/node";
import { RunningProcess } from "../support/process/running-process.ts";
import { folderOf, runOn } from "./support/runtimes.ts";

/** Selections of the dispatcher's tests, by their full names. */
const selections = {
  // The limits on open views need thousands of requests, and do not depend on undici.
  "the dispatcher's tests": /^(?!.*views are limited to)/,
  "the dispatcher's tests of the global fetch": /global (fetch|dispatcher)|legacy handler/,
};

/**
 * Each Node.js version bundles a different undici for its global `fetch`: 6 in Node.js 22, 7 in 24, and 8 in 26. Other
 * projects cover the repository's own versions, which include undici 7.
 */
test.for([
  ["the dispatcher's tests", "node-22", "undici-6"],
  ["the dispatcher's tests", "node-26", "undici-8"],
  ["the dispatcher's tests of the global fetch", "node-24", "undici-8"],
  ["the dispatcher's tests of the global fetch", "node-26", "undici-7"],
] as const)("%s pass on %s with %s", async ([selection, node, undici]) => {
  const pattern = selections[selection];
  const options = [
    "--config",
    "test/runtimes/support/dispatcher.config.ts",
    "--reporter",
    "json",
    "-t",
    pattern.source,
  ];
  const env = { UNDICI: join(folderOf(undici), "index.js") };
  const output = await runOn(node, ["node_modules/vitest/vitest.mjs", "run", ...options], env);
  const report = JSON.parse(output) as JsonTestResults;
  const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
  const selected = tests.filter(({ fullName }) => pattern.test(fullName));
  expect(selected).not.toEqual([]);
  expect(report).toMatchObject({ success: true, numPassedTests: selected.length });
});

test.for(["undici-6", "undici-7", "undici-8"] as const)(
  "the dispatcher's declarations compile against the types of %s",
  async (undici) => {
    const root = process.cwd();
    const directory = await mkdtemp(join(tmpdir(), "quorate-types-"));
    const compilerOptions = {
      customConditions: [], // the declarations as they are published, not the sources
      skipLibCheck: false,
      exactOptionalPropertyTypes: false, // Node.js' own declarations do not compile with it
      typeRoots: [join(root, "node_modules/@types")],
      paths: { undici: [join(folderOf(undici), "index.d.ts")] },
    };
    const files = [join(root, "test/runtimes/programs/typed-call.ts")];
    const project = { extends: join(root, "tsconfig.test.json"), compilerOptions, include: [], files };
    await writeFile(join(directory, "tsconfig.json"), JSON.stringify(project));
    await using compiler = new RunningProcess("npx", ["tsc", "-p", directory]);
    const result = await compiler.result;
    await rm(directory, { recursive: true });
    expect(result).toMatchObject({ status: 0, stdout: "" });
  },
);

const callByName = "test/runtimes/programs/call-by-name.mjs";

test("createDispatcher() throws UNSUPPORTED on Bun, where discover() works", async () => {
  const responses = JSON.parse(await runOn("bun", [callByName]));
  expect(responses).toEqual(["orders", expect.stringMatching(/^UNSUPPORTED: .* on Bun: discover\(\) the service/)]);
});

test("createDispatcher() throws UNSUPPORTED on Deno unless undici's fetch is the global fetch", async () => {
  const responses = JSON.parse(await runOn("deno", [callByName]));
  expect(responses).toEqual([
    "orders",
    expect.stringMatching(/^UNSUPPORTED: .*set globalThis.fetch to undici's fetch/),
  ]);
  expect(JSON.parse(await runOn("deno", [callByName, "undici"]))).toEqual(["orders", "orders", "orders"]);
});
