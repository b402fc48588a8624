import { cp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { provider } from "../support/servers/ensembles.ts";
import { Consumer } from "./consumer.ts";

/** The optional peers that the specs use. */
const peers = { "@opentelemetry/api": "1.9.1", "dot-properties": "1", "smol-toml": "1", undici: "7.30.2", yaml: "2" };
/** The packages that no spec imports. */
const unused = ["quorate", "@quorate/kerberos", "@quorate/native", "@quorate/nestjs"];

/**
 * Creates a CommonJS project with the specs, and with tests that only the leak check can fail.
 *
 * @param configuration JSON files by name. Each is the one that the tool's own guide gives, and none mentions Quorate.
 */
async function install(
  devDependencies: Readonly<Record<string, string>>,
  configuration: Readonly<Record<string, object>>,
): Promise<Consumer> {
  const tarballs = inject("tarballs").filter(({ name }) => !unused.includes(name));
  const dependencies = { ...peers, ...devDependencies };
  const consumer = await Consumer.unpack(tarballs, dependencies, { npm_config_ignore_scripts: "true" }, "commonjs");
  for (const [file, content] of Object.entries(configuration)) await consumer.write(file, JSON.stringify(content));
  await cp("test/packaging/jest", consumer.directory, { recursive: true });
  await cp("test/packaging/failing-tests", consumer.directory, { recursive: true });
  return consumer;
}

async function expectSpecsToPass(consumer: Consumer, ...args: readonly string[]): Promise<void> {
  const labels = { "org.quorate.run": process.env["QUORATE_TEST_RUN"] ?? "none" };
  const environment = { ENSEMBLE_OPTIONS: JSON.stringify({ provider, labels }) };
  // Jest runs in one process, so that a leaked handle keeps it from exiting.
  const options = ["--json", "--runInBand", "--testTimeout=240000", "--cacheDirectory=.cache", ...args];
  const report = await consumer.runWith(environment, process.execPath, "node_modules/jest/bin/jest.js", ...options);
  expect(JSON.parse(report)).toMatchObject({ success: true, numPendingTests: 0 });
}

async function expectLeakCheckToFailTests(consumer: Consumer): Promise<void> {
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
}

describe("in a project with babel-jest", () => {
  let consumer: Consumer;

  beforeAll(async () => {
    consumer = await install(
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
    );
  });

  afterAll(() => consumer?.[Symbol.asyncDispose]());

  test("Jest 29 runs the recipes, the embedded server, simulate() and three real servers", () =>
    expectSpecsToPass(consumer));

  test("Jest 29 fails a test for an untriggered fault or a handler's expect()", () =>
    expectLeakCheckToFailTests(consumer));
});

describe("in a project with ts-jest", () => {
  let consumer: Consumer;

  beforeAll(async () => {
    consumer = await install(
      { "@types/node": "20.19.9", jest: "30.5.2", "ts-jest": "29.4.15", typescript: "5.9.3" },
      {
        "jest.config.json": { preset: "ts-jest" },
        "tsconfig.json": {
          compilerOptions: { module: "commonjs", target: "es2021", strict: true, esModuleInterop: true },
        },
      },
    );
  });

  afterAll(() => consumer?.[Symbol.asyncDispose]());

  test("Jest 30 runs the recipes, the embedded server and simulate()", () =>
    expectSpecsToPass(consumer, "--testPathIgnorePatterns=node_modules|ensemble.spec"));

  test("Jest 30 fails a test for an untriggered fault or a handler's expect()", () =>
    expectLeakCheckToFailTests(consumer));

  test("node:test fails a test for an untriggered fault or a handler's assertion", async () => {
    const args = ["--test", "--test-reporter=tap", "node-test.cjs"];
    const report = await consumer.run(process.execPath, ...args).catch(String);
    expect(report.match(/^(not )?ok \d.*/gm)).toEqual([
      "ok 1 - a fault triggers",
      "not ok 2 - a fault never triggers",
      "ok 3 - a handler throws",
      "not ok 4 - a handler fails an assertion",
    ]);
    expect(report).toContain("faults that never triggered");
    expect(report).toContain("17 !== 18");
  });
});
