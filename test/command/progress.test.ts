import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { isInstalled } from "../../scripts/environment/packages.mjs";
import { RunningProcess } from "../support/process/running-process.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { QuorateProcess, quorate } from "./support/quorate.ts";

let server: EmbeddedServer;
let client: Client;
let options: { readonly connect: string };
let directory: string;

zookeeperForFile(
  async (zookeeper) => {
    server = zookeeper.server;
    options = { connect: zookeeper.server.connectString };
    directory = await zookeeper.temporaryDirectory();
  },
  { checkLeaks: false },
);

/** Makes every request take longer than a second. */
const delayMs = 1300;

beforeAll(async () => {
  client = await connect(server.connectString);
  await client.create("/config/app", "{}", { parents: true });
  await client.create("/services");
  const tree = { format: "quorate-tree-1", root: "/imported", nodes: [{ path: "", data: "x" }] };
  await writeFile(join(directory, "tree.json"), JSON.stringify(tree));
});

afterEach(() => server.delay(0));

afterAll(() => client.close());

/** The default progress line of commands that only read. */
const waitingForResponse = /^waiting for a response from 127\.0\.0\.1:\d+ \.\.\.$/m;

const slow: readonly (readonly [line: string, expected: RegExp])[] = [
  ["ls /", waitingForResponse],
  ["services", waitingForResponse],
  ["config get /config/app", waitingForResponse],
  ["watch /", waitingForResponse],
  ["tree /", /^reading \/ \.\.\.$/m],
  ["export /config", /^reading \/config \.\.\.$/m],
  ["import tree.json", /^importing 1 znodes \.\.\.$/m],
  ["delete /gone --recursive --if-exists", /^deleting \/gone recursively \.\.\.$/m],
  ["lock /locks/free -- true", /^waiting for \/locks\/free \.\.\.$/m],
  ["lock /locks/free --try -- true", /^trying to acquire \/locks\/free \.\.\.$/m],
  ["lead /leaders/free -- true", /^waiting to lead \/leaders\/free \.\.\.$/m],
  ["register slow --port 1 -- true", /^registering slow \.\.\.$/m],
  ["status", /^querying the servers \.\.\.$/m],
  ["doctor --max-nodes 1", /^measuring latency \.\.\.$/m],
];

test.each(slow)("%s prints progress while the server is slow", async (line, expected) => {
  server.delay(delayMs);
  await using running = new QuorateProcess(line.split(" "), { ...options, cwd: directory });
  if (!/^(status|doctor)/.test(line)) await running.waitForOutput(/^connecting to 127\.0\.0\.1:\d+ \.\.\.$/m);
  await running.waitForOutput(expected);
  server.delay(0);
});

test("closing the session prints progress while the server is slow", async () => {
  await using running = new QuorateProcess(["create", "/kept", "--ephemeral"], options);
  await running.waitForOutput("kept until Ctrl-C");
  server.delay(delayMs);
  running.kill("SIGINT");
  await running.waitForOutput("closing the session ...");
  expect(await running.result).toMatchObject({ status: 130 });
});

test("waiting for a held lock and reading stdin print progress", async () => {
  const mutex = new Mutex(client, "/locks/taken");
  await mutex.run(async () => {
    await using waiting = new QuorateProcess(["lock", "/locks/taken", "--", "echo", "mine"], options);
    await waiting.waitForOutput("waiting for /locks/taken ...");
  });
  // The FIFO is opened read-write, so it has no data and never reaches EOF.
  const command = `${process.execPath} packages/quorate/bin/quorate.js set /x --connect ${server.connectString}`;
  const fifo = join(directory, "fifo");
  await using reading = new RunningProcess("sh", ["-c", `mkfifo ${fifo} && exec ${command} 0<> ${fifo}`]);
  await reading.waitForOutput("reading stdin ...");
});

test("--json and --quiet suppress progress on stderr", async () => {
  server.delay(delayMs);
  const [json, failed, quiet] = await Promise.all([
    quorate(["get", "/config/app", "--json"], options),
    quorate(["get", "/none", "--json"], options),
    quorate(["get", "/config/app", "--quiet"], options),
  ]);
  expect({ ...json, stdout: JSON.parse(json.stdout) }).toMatchObject({ status: 0, stdout: { data: "{}" }, stderr: "" });
  expect(failed).toMatchObject({ status: 3, stdout: "" });
  expect(JSON.parse(failed.stderr)).toMatchObject({ error: { code: "NO_NODE" } });
  expect(quiet).toEqual({ status: 0, stdout: "{}", stderr: "" });
});

test.skipIf(!isInstalled("script"))(
  "progress on a terminal is one line that is erased before other output",
  async () => {
    server.delay(delayMs);
    const line = `${process.execPath} packages/quorate/bin/quorate.js ls /config --json --connect ${server.connectString}`;
    await using running = new RunningProcess("script", ["-qec", line, "/dev/null"], { env: { TERM: "xterm" } });
    const { status, stdout } = await running.result;
    expect(status).toBe(0);
    expect(stdout).toMatch(/\r\x1b\[2Kconnecting to 127\.0\.0\.1:\d+ \(1 s\)\r\x1b\[2K/);
    expect(stdout).toMatch(/\r\x1b\[2Kwaiting for a response from 127\.0\.0\.1:\d+ \(\d+ s\)\r\x1b\[2K\[\r?\n/);
  },
);
