import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
});

test.each([
  ["lock", ["/of-lock"], "/of-lock"],
  ["lead", ["/of-lead"], "/of-lead"],
  ["register", ["svc", "--port", "1", "--id", "one"], "/services/svc/one"],
])("%s sets QUORATE_PATH for its command", async (command, args, path) => {
  skipWithout("POSIX commands");
  const file = join(directory, command);
  const script = `printf %s "$QUORATE_PATH" > ${file}`;
  expect(await call([command, ...args, "--", "sh", "-c", script], server)).toMatchObject({ status: 0 });
  expect(await readFile(file, "utf8")).toBe(path);
});

test.each(["lock", "lead"])("%s releases its lease explicitly when the command exits", async (command) => {
  skipWithout("POSIX commands");
  const deletion = server.failNext({ op: ["delete", "multi"], path: /^\/given-back\/.*\d{10}$/, when: "after" });
  expect(await call([command, "/given-back", "--", "true"], server)).toMatchObject({ status: 0 });
  expect(deletion.state).toBe("dropped");
});

test.each([
  ["lock", "lock"],
  ["lead", "latch"],
])("%s --json reports a timeout with code TIMEOUT", async (command, kind) => {
  await using client = await connect(server.connectString);
  const path = `/taken-${command}`;
  await client.create(`${path}/x-${kind}-0000000000`, null, { mode: "ephemeral", parents: true });
  const { status, stderr } = await call([command, path, "--timeout", "50ms", "--json", "--", "true"], server);
  expect(status).toBe(124);
  expect(JSON.parse(stderr)).toMatchObject({ error: { code: "TIMEOUT", path } });
});

test.each([
  [[], { "@class": "java.lang.Void", zone: "a" }],
  [["--spring-cloud"], { "@class": expect.stringContaining("springframework"), metadata: { zone: "a" } }],
])("register %j writes the payload in the format that its JVM clients expect", async (flags, payload) => {
  const args = ["register", "jvm", "--port", "1", "--id", "one", "--payload", '{"zone":"a"}', ...flags];
  const registering = new Call(args, server);
  await registering.says("registered");
  const entry = server.snapshot().znodes.find(({ path }) => path === "/services/jvm/one");
  registering.interrupt("SIGINT");
  await registering.result;
  expect(JSON.parse(Buffer.from(entry?.data ?? "", "base64").toString())).toMatchObject({ payload });
});

test("register stores the digits of long integers in --payload", async () => {
  const fields = '"a":9007199254740993,"b":1234567890123456800';
  const registering = new Call(["register", "long", "--port", "1", "--id", "one", "--payload", `{${fields}}`], server);
  await registering.says("registered");
  const entry = server.snapshot().znodes.find(({ path }) => path === "/services/long/one");
  registering.interrupt("SIGINT");
  await registering.result;
  expect(Buffer.from(entry?.data ?? "", "base64").toString()).toContain(fields);
});

test("register unregisters the instance before it signals the command", async () => {
  skipWithout("POSIX commands");
  const isThere = (): boolean => server.snapshot().znodes.some(({ path }) => path === "/services/leaving/one");
  const registering = new Call(["register", "leaving", "--port", "1", "--id", "one", "--", "sleep", "600"], server);
  await registering.says("registered");
  expect(isThere()).toBe(true);
  const asked: boolean[] = [];
  const { kill } = process;
  const spy = vi.spyOn(process, "kill").mockImplementation((pid, signal) => {
    if (signal !== 0) asked.push(isThere());
    return kill.call(process, pid, signal);
  });
  try {
    registering.interrupt("SIGTERM");
    expect(await registering.result).toMatchObject({ status: 143 });
    expect(asked).toEqual([false]);
  } finally {
    spy.mockRestore();
  }
});
