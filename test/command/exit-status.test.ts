import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { waitForContenders } from "../support/recipes/lock-queue.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { QuorateProcess, quorate } from "./support/quorate.ts";

let server: EmbeddedServer;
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

beforeAll(async () => {
  await writeFile(join(directory, "not-executable"), "#!/bin/sh\n", { mode: 0o600 });
});

test.each([
  ["SIGINT", 130],
  ["SIGTERM", 143],
  ["SIGHUP", 129],
] as const)("watch exits on %s with status %i", async (signal, status) => {
  await using watching = new QuorateProcess(["watch", "/"], options);
  await watching.waitForOutput("watching /");
  watching.kill(signal);
  expect(await watching.result).toMatchObject({ status });
});

test("a second signal exits immediately if the shutdown hangs", async () => {
  const stubborn = "trap 'echo asked' TERM; echo up; while kill -0 $PPID; do sleep 0.05; done";
  await using holding = new QuorateProcess(["lock", "/stubborn", "--", "sh", "-c", stubborn], options);
  let hasEnded = false;
  void holding.result.then(() => {
    hasEnded = true;
  });
  await holding.waitForOutput("up\n");
  holding.kill("SIGTERM");
  await holding.waitForOutput("asked");
  expect(hasEnded).toBe(false);
  holding.kill("SIGHUP");
  await eventually(() => hasEnded);
  expect(await holding.result).toMatchObject({ status: 129 });
});

test("create --ephemeral exits with status 6 when its session expires", async () => {
  await using creating = new QuorateProcess(["create", "/lost", "--ephemeral", "--json"], options);
  await eventually(() => creating.stdout.includes('"session"') && creating.stdout.trimEnd().endsWith("}"));
  const { session } = JSON.parse(creating.stdout) as { readonly session: string };
  server.expireSession(BigInt(session));
  expect(await creating.result).toMatchObject({ status: 6, stderr: expect.stringContaining("session was lost") });
});

test.each(["lock", "lead", "register"])(
  "%s exits with status 125, 126 or 127 if its command cannot be started",
  async (command) => {
    const run = (args: readonly string[], connectString = server.connectString) =>
      quorate([command, command === "register" ? "svc" : `/${command}`, ...args], { connect: connectString });
    expect(await run(["--", join(directory, "not-executable")])).toMatchObject({ status: 126 });
    expect(await run(["--", join(directory, "missing")])).toMatchObject({
      status: 127,
      stderr: expect.stringContaining("command not found"),
    });
    await using closedPort = await refusingPort();
    expect(await run(["--connect-timeout", "300ms", "--", "true"], closedPort.connectString)).toMatchObject({
      status: 125,
    });
    expect(await run(["--auth-file", join(directory, "missing"), "--", "true"])).toMatchObject({ status: 125 });
    // Usage errors keep status 2.
    expect(await run(["--bogus", "--", "true"])).toMatchObject({ status: 2 });
  },
);

test.each(["lock", "lead"])("%s exits with status 2 on a relative path or a missing command", async (command) => {
  expect(await quorate([command, "relative", "--", "true"], options)).toMatchObject({ status: 2 });
  expect(await quorate([command, "/x"], options)).toMatchObject({ status: 2 });
});

test("lock exits with the signal's status if it is interrupted while waiting", async () => {
  await using client = await connect(options.connect);
  await using holding = new QuorateProcess(["lock", "/busy", "--", "sleep", "600"], options);
  await waitForContenders(client, "/busy", 1);
  await using waiting = new QuorateProcess(["lock", "/busy", "--", "true"], options);
  await waitForContenders(client, "/busy", 2);
  waiting.kill("SIGHUP");
  expect(await waiting.result).toMatchObject({ status: 129 });
  holding.kill("SIGTERM");
  await holding.result;
});

test.skipIf(!existsSync("/dev/full"))("commands exit with status 8 if stdout cannot be written", async () => {
  const program = "packages/quorate/bin/quorate.js";
  for (const args of ["ls", "alive /", "services"]) {
    const line = `exec ${process.execPath} ${program} ${args} --quiet --connect ${server.connectString} > /dev/full`;
    expect(await new RunningProcess("sh", ["-c", line]).result).toEqual({
      status: 8,
      stdout: "",
      stderr: "quorate: cannot write to stdout: ENOSPC\n",
    });
  }
});
