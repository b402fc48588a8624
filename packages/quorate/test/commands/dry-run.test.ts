import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;
let count = 0;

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

test("config set --dry-run rejects an ambiguous value that is already stored, and says why", async () => {
  await client.create("/stored.yaml", "a: off");
  const called = await call(["config", "set", "/stored.yaml", "a: off", "--dry-run"], server);
  expect(called).toMatchObject({ status: 2, stderr: expect.stringContaining("--dry-run does not read the stored") });
});
