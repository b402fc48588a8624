import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect } from "@quorate/core";
import { expect, it } from "vitest";
import { EmbeddedServer } from "../../src/index.ts";

interface Assertion {
  readonly title: string;
  readonly status: string;
  readonly failureMessages: readonly string[];
}

const here = dirname(fileURLToPath(import.meta.url));
const vitest = join(dirname(createRequire(import.meta.url).resolve("vitest/package.json")), "vitest.mjs");

/** Runs the fixture file in a separate vitest process. */
async function run(shared: object): Promise<readonly Assertion[]> {
  const root = join(here, "fixtures");
  const env = { ...process.env, SHARED: JSON.stringify(shared), VITEST: undefined, VITEST_WORKER_ID: undefined };
  const output = await new Promise<string>((resolve) => {
    const args = [vitest, "run", "--root", root, "--reporter", "json"];
    execFile(process.execPath, args, { env, cwd: root }, (_error, stdout) => resolve(stdout));
  });
  const { testResults } = JSON.parse(output.slice(output.indexOf("{"))) as {
    testResults: { assertionResults: Assertion[] }[];
  };
  return testResults.flatMap(({ assertionResults }) => assertionResults);
}

function check(results: readonly Assertion[], hasServer: boolean): void {
  expect(results.map(({ title, status }) => `${title}: ${status}`)).toEqual([
    "leaks nothing: passed",
    "closes its client within the grace period: passed",
    "leaks a session: failed",
    "leaks a watch and an ephemeral znode: failed",
    "runs after tests that leaked: passed",
    "fails an assertion: failed",
    "closes its client in onTestFinished(): passed",
    "leaks without the check: passed",
    "leaks after a test without the check: failed",
    "closes its client in aroundEach(): passed",
    "leaks at the end of aroundEach(): failed",
    `arms a fault that never triggers: ${hasServer ? "failed" : "passed"}`,
    "fails expect() in a handler: failed",
    "fails a custom matcher in a handler: failed",
    "runs after a failed assertion in a handler: passed",
  ]);
  const [, , session, both, , own] = results.map(({ failureMessages }) => failureMessages.join("\n"));
  expect(session).toMatch(/LeakError: left behind on the server:\nsessions still open: 0x[0-9a-f]+\n/);
  expect(both).toMatch(
    /sessions still open: 0x[0-9a-f]+\nwatches left: .*\/watched \(0x[0-9a-f]+\)\nephemeral znodes left: .*\/left \(0x/,
  );
  expect(own).toContain("expected 1 to be 2");
  const [fault, handler, custom] = results.slice(-4).map(({ failureMessages }) => failureMessages.join("\n"));
  if (hasServer) expect(fault).toContain("LeakError: faults that never triggered:");
  expect(handler).toContain("expected 17 to be 18");
  expect(custom).toContain("17 is odd");
}

it("zookeeperTest() gives each file a server, and fails the tests that leak", async () => {
  check(await run({}), true);
});

it("zookeeperTest({ shared }) gives each file a chroot on a server in another process", async () => {
  await using server = await EmbeddedServer.start();
  const other = await connect(server.connectString);
  await other.create("/elsewhere", "", { mode: "ephemeral" });
  check(await run({ shared: server.connectString }), false);
  expect([...(await other.children("/"))].sort()).toEqual(["elsewhere", "zookeeper"]);
  await other.close();
});
