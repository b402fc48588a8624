import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { commandGroups } from "../../src/cli/command-table.ts";
import { moveOptionsAfterCommand } from "../../src/cli/common-options.ts";
import { programFor } from "../../src/cli/program.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  await using client = await connect(server.connectString);
  await client.create("/config/app", '{"limit":10}', { parents: true });
});

async function reordered(line: string): Promise<string> {
  const words = line.split(" ");
  return moveOptionsAfterCommand(await programFor(words, { groups: commandGroups }), words).join(" ");
}

test.each([
  ["--connect zk:2181 ls /", "ls --connect zk:2181 /"],
  ["-c zk:2181 ls /", "ls -c zk:2181 /"],
  ["-czk:2181 -q ls /", "ls -czk:2181 -q /"],
  ["-qc zk:2181 ls /", "ls -qc zk:2181 /"],
  ["--connect=zk:2181 --tls --tls-ca ca.pem ls /", "ls --connect=zk:2181 --tls --tls-ca ca.pem /"],
  ["--json config get /x", "config get --json /x"],
  ["--auth-file ids config --json get /x", "config get --auth-file ids --json /x"],
  ["--help ls", "ls --help"],
  // An option value may look like a command, and words after the command name stay in place.
  ["--connect get ls /", "ls --connect get /"],
  ["lock /x --json -- ls -l", "lock /x --json -- ls -l"],
  ["--version set /x 1", "--version set /x 1"],
])("%s is reordered to %s", async (typed, read) => {
  expect(await reordered(typed)).toBe(read);
});

test("common options work before the command name, and the last occurrence wins", async () => {
  await using closedPort = await refusingPort();
  const { connectString } = server;
  expect(await call(["--connect", connectString, "ls", "/config"], closedPort)).toMatchObject({ stdout: "app\n" });
  expect(await call(["--json", "-c", connectString, "ls", "/config"], closedPort)).toMatchObject({
    stdout: '[\n  "app"\n]\n',
  });
  expect(await call(["--connect", connectString, "config", "get", "/config/app"], closedPort)).toMatchObject({
    status: 0,
  });
  const twice = await call(
    ["--connect", closedPort.connectString, "ls", "/config", "--connect", connectString],
    closedPort,
  );
  expect(twice).toMatchObject({ status: 0, stdout: "app\n" });
  // The option overrides the environment.
  expect(await call(["--connect", "a b", "ls"], server)).toMatchObject({ status: 2 });
});

test.each([
  [
    ["--timeout", "5s", "lock", "/x", "--", "true"],
    "unknown option '--timeout': put command options after the command name",
  ],
  [["--connect", "zk:2181", "ensemble", "status"], "unknown option '--connect'"],
  [["lock", "/x", "bash", "--norc"], "an option or -- follows the command to run"],
  [["lock", "/x"], "missing required argument 'command': put the command to run after --\n"],
  [["lock", "/x", "--bogus", "--", "true"], "unknown option '--bogus'\n"],
  [["--connect", "zk:2181", "bogus"], "unknown command 'bogus'"],
  [["--connect", "zk:2181", "config", "bogus"], "unknown command 'bogus'"],
  [["config", "set", "/x", "--file app.json"], "unknown option '--file ...'"],
  [["ls", "--quiet\r"], "unknown option '--quiet\\x0d'"],
  [["--connect"], "option '-c, --connect <servers>' argument missing"],
  [["--connect-timeout", "10", "ls"], "a number with a unit"],
])("%j is a usage error", async (args, message) => {
  const { status, stdout, stderr } = await call(args, server);
  expect({ status, stdout }).toEqual({ status: 2, stdout: "" });
  expect(stderr).toContain(message);
});

test("--help shows the command's help before or after the command name", async () => {
  const after = await call(["ls", "--help"], server);
  expect(after).toMatchObject({ status: 0, stdout: expect.stringMatching(/^Usage: quorate ls /) });
  expect(await call(["--help", "ls"], server)).toEqual(after);
  expect(await call(["--connect", "zk:2181", "help", "ls"], server)).toEqual(after);
  expect(await call(["--connect", "zk:2181", "--help"], server)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^Usage: quorate \[options\] \[command\]/),
  });
});
