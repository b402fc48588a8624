import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Client, connect } from "@quorate/core";
import { afterAll, beforeAll, expect, it } from "vitest";
import { EmbeddedServer } from "../../src/index.ts";

interface Assertion {
  readonly title: string;
  readonly status: string;
  readonly failureMessages: readonly string[];
}

const here = dirname(fileURLToPath(import.meta.url));
const vitest = join(dirname(createRequire(import.meta.url).resolve("vitest/package.json")), "vitest.mjs");

interface FileResult {
  readonly name: string;
  readonly assertionResults: readonly Assertion[];
}

let server: EmbeddedServer;
let other: Client;
let files: readonly FileResult[];

// One vitest process runs both fixture files, so that it compiles the sources only once.
beforeAll(async () => {
  server = await EmbeddedServer.start();
  other = await connect(server.connectString, { sessionTimeoutMs: 40_000 });
  await other.create("/elsewhere", "", { mode: "ephemeral" });
  const root = join(here, "fixtures");
  const env = { ...process.env, SHARED: server.connectString, VITEST: undefined, VITEST_WORKER_ID: undefined };
  const output = await new Promise<string>((resolve) => {
    const args = [vitest, "run", "--root", root, "--reporter", "json"];
    execFile(process.execPath, args, { env, cwd: root }, (_error, stdout) => resolve(stdout));
  });
  files = (JSON.parse(output.slice(output.indexOf("{"))) as { testResults: FileResult[] }).testResults;
}, 300_000);

afterAll(async () => {
  await other.close();
  await server.close();
});

function resultsOf(file: string): readonly Assertion[] {
  return files.find(({ name }) => name.endsWith(file))?.assertionResults ?? [];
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

it("zookeeperTest() gives each file a server, and fails the tests that leak", () => {
  check(resultsOf("own-server.spec.ts"), true);
});

it("zookeeperTest({ shared }) gives each file a chroot on a server in another process", async () => {
  check(resultsOf("shared-server.spec.ts"), false);
  expect([...(await other.children("/"))].sort()).toEqual(["elsewhere", "zookeeper"]);
});
