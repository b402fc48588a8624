import { execFileSync } from "node:child_process";
import { open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  directory = await zookeeper.temporaryDirectory();
  await client.create("/flag");
});

beforeEach(async () => {
  await client.set("/flag", "on");
});

async function set(args: readonly string[], input = ""): Promise<Called & { readonly stored: string }> {
  using _stdin = vi.spyOn(process, "stdin", "get").mockReturnValue(Readable.from([Buffer.from(input)]) as never);
  const called = await call(["set", "/flag", ...args], server);
  return { ...called, stored: Buffer.from((await client.get("/flag")).data ?? []).toString() };
}

const rejected = { status: 2, stderr: expect.stringContaining('pass "" or --null'), stored: "on" };

test.each([
  [[], ""],
  [["--file", "-"], ""],
  [["--quiet"], "\n"],
  [["--version", "-1"], " \t\r\n\n"],
])("set %j exits with 2 and keeps the data if stdin is %j", async (args, input) => {
  expect(await set(args, input)).toMatchObject(rejected);
});

test("set rejects an empty process substitution, as in --file <(jq ...)", async () => {
  skipWithout("POSIX commands");
  await using empty = await open("/dev/null");
  expect(await set(["--file", `/dev/fd/${empty.fd}`])).toMatchObject(rejected);
});

test("set rejects a named pipe whose writer sends nothing", async () => {
  skipWithout("POSIX commands");
  const pipe = join(directory, "pipe");
  execFileSync("mkfifo", [pipe]);
  const [result] = await Promise.all([set(["--file", pipe]), writeFile(pipe, "")]);
  expect(result).toMatchObject(rejected);
});

test.each([
  [[""], "", ""],
  [["--null"], "", ""],
  [[], " 0\n", " 0\n"],
])("set %j with the stdin %j stores %j", async (args, input, stored) => {
  expect(await set(args, input)).toMatchObject({ status: 0, stderr: "", stored });
});
