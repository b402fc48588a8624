import { cp } from "node:fs/promises";
import { expect, inject, test } from "vitest";
import { provider } from "../support/servers/ensembles.ts";
import { Consumer } from "./consumer.ts";

/** The optional peers that the specs use. */
const peers = { "@opentelemetry/api": "1.9.1", "dot-properties": "1", "smol-toml": "1", undici: "7.30.2", yaml: "2" };

/**
 * Runs the specs in a CommonJS project with every package, and expects all of them to pass.
 *
 * @param configuration JSON files by name. Each is the one that the tool's own guide gives, and none mentions Quorate.
 */
async function expectSpecsToPass(
  devDependencies: Readonly<Record<string, string>>,
  configuration: Readonly<Record<string, object>>,
  ...args: readonly string[]
): Promise<void> {
  const quorate = Object.fromEntries(inject("tarballs").map(({ name, file }) => [name, `file:${file}`]));
  const dependencies = { ...quorate, ...peers, ...devDependencies };
  await using consumer = await Consumer.install(dependencies, { npm_config_ignore_scripts: "true" }, "commonjs");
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
