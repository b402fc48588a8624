import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;
let count = 0;
const noServer = { connectString: "" };

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

async function file(content: Uint8Array | string): Promise<string> {
  const path = join(directory, String(count++));
  await writeFile(path, content);
  return path;
}

test.each([
  ["valid YAML", 0, "/valid.yaml", "a: false"],
  ["a nested flag", 0, "/config/orders/flags/dark", "true"],
  ["invalid JSON", 2, "/app", "{"],
  ["an empty document", 2, "/app.yaml", ""],
  ["blank text", 2, "/app.txt", "\n"],
  ["text that is not UTF-8", 2, "/app.txt", Buffer.from("café", "latin1")],
  ["another format than the name's", 2, "/app.yaml", "a = 1"],
  ["ambiguous YAML", 2, "/app.yaml", "a: off"],
  ["a TOML date that does not exist", 2, "/app.toml", "a = 2027-02-30"],
  ["a malformed escape in properties", 2, "/app.properties", "a=C:\\users"],
  ["a relative path", 2, "app", "{}"],
  ["a path with an empty name", 2, "/config//app", "{}"],
  ["a path with a trailing slash", 2, "/app/", "{}"],
  ["the root", 2, "/", "{}"],
])("config set with %s exits with %i, with and without --dry-run", async (_name, status, path, content) => {
  const words = ["config", "set", path, "--file", await file(content)];
  const before = await client.exists("/");
  const dryRun = await call([...words, "--dry-run"], server);
  expect(await client.exists("/")).toEqual(before);
  const write = await call(words, server);
  expect([dryRun.status, write.status], write.stderr).toEqual([status, status]);
});

test.each([
  ["an ambiguous value that is stored", 0, "a: off\nb: 1", ["a: off\nb: 2"]],
  ["a new ambiguous value", 2, "a: off\nb: 1", ["a: off\nb: on"]],
  ["the stored format, which is not JSON", 0, "[pool]\nsize = 1", ["[pool]\nsize = 2"]],
  ["another format than the stored one", 2, '{"a":1}', ["a = 2"]],
  ["another format and --format", 0, '{"a":1}', ["a = 2", "--format", "toml"]],
  ["600 kB", 8, "{}", [`"${"a".repeat(600_000)}"`]],
  ["600 kB for a compressed znode", 0, gzipSync("{}"), [`"${"a".repeat(600_000)}"`]],
])(
  "config set over a document with %s exits with %i, with and without --dry-run",
  async (_name, status, stored, args) => {
    const path = `/stored-${count++}/app`;
    await client.create(path, stored, { parents: true });
    const stats = () => Promise.all([client.exists(path), client.exists(path.replace("/app", ""))]);
    const before = await stats();
    const dryRun = await call(["config", "set", path, ...args, "--dry-run"], server);
    expect(await stats()).toEqual(before);
    const write = await call(["config", "set", path, ...args], server);
    expect([dryRun.status, write.status], dryRun.stderr).toEqual([status, status]);
  },
);

test("config set --dry-run rejects a TOML file for a stored JSON document", async () => {
  await client.create("/json", '{"a":1}');
  const toml = join(directory, "app.toml");
  await writeFile(toml, "a = 2");
  expect(await call(["config", "set", "/json", "--file", toml, "--dry-run"], server)).toMatchObject({ status: 2 });
});

test("config set --dry-run exits with status 4 for an ephemeral znode", async () => {
  await client.create("/member", "{}", { mode: "ephemeral" });
  expect(await call(["config", "set", "/member", "{}", "--dry-run"], server)).toMatchObject({ status: 4 });
});

test("config set --dry-run reads the stored document if --connect precedes the command", async () => {
  await client.create("/stored.yaml", "a: off");
  const words = ["--connect", server.connectString, "config", "set", "/stored.yaml", "a: off", "--dry-run"];
  expect(await call(words, noServer)).toMatchObject({ status: 0, stderr: "" });
});

test("config set --dry-run says what it has not checked if no server is given", async () => {
  const dryRun = (text: string) => call(["config", "set", "/app.yaml", text, "--dry-run"], noServer);
  expect(await dryRun("a: 1")).toMatchObject({ status: 0, stderr: expect.stringContaining("were not checked") });
  expect(await dryRun("a: off")).toMatchObject({ status: 2, stderr: expect.stringContaining("counts as new") });
});
