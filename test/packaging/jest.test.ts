import { cp } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { provider } from "../support/ensembles.ts";
import { Consumer } from "./consumer.ts";

/** What a project has installed next to Quorate, apart from Jest. */
const devDependencies = {
  "@babel/core": "7",
  "@babel/preset-env": "7",
  "@babel/preset-typescript": "7",
  "@opentelemetry/api": "1.9.1",
  "@types/node": "20.19.9",
  "dot-properties": "1",
  "smol-toml": "1",
  testcontainers: "12.0.1",
  "ts-jest": "29.4.15",
  typescript: "5.9.3",
  undici: "7.30.2",
  yaml: "2",
};

/** Each file is the one that the tool's own guide gives, and none mentions Quorate. */
const configuration = {
  "tsconfig.json": { compilerOptions: { module: "commonjs", target: "es2021", strict: true, esModuleInterop: true } },
  "babel.config.json": {
    presets: [["@babel/preset-env", { targets: { node: "current" } }], "@babel/preset-typescript"],
  },
  "ts-jest.json": { preset: "ts-jest" },
  "babel-jest.json": {},
};

describe.for(["29.7.0", "30.5.2"])("in a CommonJS project with Jest %s", (version) => {
  let consumer: Consumer;

  beforeAll(async () => {
    const quorate = Object.fromEntries(inject("tarballs").map(({ name, file }) => [name, `file:${file}`]));
    const dependencies = { ...quorate, ...devDependencies, jest: version };
    consumer = await Consumer.install(dependencies, { npm_config_ignore_scripts: "true" }, "commonjs");
    for (const [file, content] of Object.entries(configuration)) await consumer.write(file, JSON.stringify(content));
    await cp("test/packaging/jest", consumer.directory, { recursive: true });
  });

  afterAll(() => consumer?.[Symbol.asyncDispose]());

  /** Jest runs in one process, so that a leaked handle keeps it from exiting. */
  async function runJest(transformer: string, ...args: readonly string[]): Promise<unknown> {
    const labels = { "org.quorate.run": process.env["QUORATE_TEST_RUN"] ?? "none" };
    const environment = { ENSEMBLE_OPTIONS: JSON.stringify({ provider, labels }) };
    const options = ["--json", "--runInBand", "--testTimeout=240000", "--cacheDirectory=.cache"];
    const jest = ["node_modules/jest/bin/jest.js", `--config=${transformer}.json`, ...options, ...args];
    return JSON.parse(await consumer.runWith(environment, process.execPath, ...jest));
  }

  test.for(["ts-jest", "babel-jest"])(
    "%s runs the recipes, the embedded server and simulate()",
    async (transformer) => {
      const result = await runJest(transformer, "--testPathIgnorePatterns=node_modules|ensemble.spec");
      expect(result).toMatchObject({ success: true, numPendingTests: 0 });
    },
  );

  test("ZooKeeperEnsemble starts three real servers", async () => {
    expect(await runJest("babel-jest", "ensemble.spec")).toMatchObject({ success: true, numPassedTests: 1 });
  });
});
