import { cp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, inject, test } from "vitest";
import { provider } from "../support/servers/ensembles.ts";
import { Consumer } from "./consumer.ts";

/** The optional peers that the specs use. */
const peers = { "@opentelemetry/api": "1.9.1", "dot-properties": "1", "smol-toml": "1", undici: "7.30.2", yaml: "2" };

/** Creates a CommonJS project with every package. */
function install(devDependencies: Readonly<Record<string, string>>): Promise<Consumer> {
  const quorate = Object.fromEntries(inject("tarballs").map(({ name, file }) => [name, `file:${file}`]));
  const dependencies = { ...quorate, ...peers, ...devDependencies };
  return Consumer.install(dependencies, { npm_config_ignore_scripts: "true" }, "commonjs");
}

/**
 * Runs the specs in a new project, and expects all of them to pass.
 *
 * @param configuration JSON files by name. Each is the one that the tool's own guide gives, and none mentions Quorate.
 */
async function expectSpecsToPass(
  devDependencies: Readonly<Record<string, string>>,
  configuration: Readonly<Record<string, object>>,
  ...args: readonly string[]
): Promise<void> {
  await using consumer = await install(devDependencies);
  for (const [file, content] of Object.entries(configuration)) await consumer.write(file, JSON.stringify(content));
  await cp("test/packaging/jest", consumer.directory, { recursive: true });

  const labels = { "org.quorate.run": process.env["QUORATE_TEST_RUN"] ?? "none" };
  const environment = { ENSEMBLE_OPTIONS: JSON.stringify({ provider, labels }) };
  // Jest runs in one process, so that a leaked handle keeps it from exiting.
  const options = ["--json", "--runInBand", "--testTimeout=240000", "--cacheDirectory=.cache", ...args];
  const report = await consumer.runWith(environment, process.execPath, "node_modules/jest/bin/jest.js", ...options);
  expect(JSON.parse(report)).toMatchObject({ success: true, numPendingTests: 0 });
}

test("Jest 29 with babel-jest runs the recipes, the embedded server, simulate() and three real servers", () =>
  expectSpecsToPass(
    {
      "@babel/core": "7",
      "@babel/preset-env": "7",
      "@babel/preset-typescript": "7",
      jest: "29.7.0",
      testcontainers: "12.0.1",
    },
    {
      "babel.config.json": {
        presets: [["@babel/preset-env", { targets: { node: "current" } }], "@babel/preset-typescript"],
      },
    },
  ));

test("Jest 30 with ts-jest runs the recipes, the embedded server and simulate()", () =>
  expectSpecsToPass(
    { "@types/node": "20.19.9", jest: "30.5.2", "ts-jest": "29.4.15", typescript: "5.9.3" },
    {
      "jest.config.json": { preset: "ts-jest" },
      "tsconfig.json": {
        compilerOptions: { module: "commonjs", target: "es2021", strict: true, esModuleInterop: true },
      },
    },
    "--testPathIgnorePatterns=node_modules|ensemble.spec",
  ));

/** Creates a project with tests that only the leak check can fail. */
async function installFailingTests(devDependencies: Readonly<Record<string, string>>): Promise<Consumer> {
  const consumer = await install(devDependencies);
  await cp("test/packaging/failing-tests", consumer.directory, { recursive: true });
  return consumer;
}

test.for(["29.7.0", "30.5.2"])(
  "Jest %s fails a test for an untriggered fault or a handler's expect()",
  async (jest) => {
    await using consumer = await installFailingTests({ jest });
    const options = ["--json", "--outputFile=report.json", "--testTimeout=240000", "--cacheDirectory=.cache"];
    const config = JSON.stringify({ testMatch: ["**/jest.cjs"], moduleFileExtensions: ["js", "cjs", "json"] });
    const running = consumer.run(process.execPath, "node_modules/jest/bin/jest.js", ...options, `--config=${config}`);
    await expect(running).rejects.toThrow("2 failed");
    const report: unknown = JSON.parse(await readFile(join(consumer.directory, "report.json"), "utf8"));
    const assertionResults = [
      { title: "a fault triggers", status: "passed" },
      { title: "a fault never triggers", failureMessages: [expect.stringContaining("faults that never triggered")] },
      { title: "a handler throws", status: "passed" },
      { title: "a handler fails an assertion", failureMessages: [expect.stringMatching(/Expected: .*18/)] },
    ];
    expect(report).toMatchObject({ testResults: [{ assertionResults }] });
  },
);

test("node:test fails a test for an untriggered fault or a handler's assertion", async () => {
  await using consumer = await installFailingTests({});
  const report = await consumer.run(process.execPath, "--test", "--test-reporter=tap", "node-test.cjs").catch(String);
  expect(report.match(/^(not )?ok \d.*/gm)).toEqual([
    "ok 1 - a fault triggers",
    "not ok 2 - a fault never triggers",
    "ok 3 - a handler throws",
    "not ok 4 - a handler fails an assertion",
  ]);
  expect(report).toContain("faults that never triggered");
  expect(report).toContain("17 !== 18");
});
