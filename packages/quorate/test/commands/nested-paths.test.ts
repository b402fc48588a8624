import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

test.for(["set", "set --json", "set --quiet", "counter add", "counter set", "config set"])(
  "%s rejects a directory, unless a znode below keeps it",
  async (command) => {
    await client.create("/orders/lock", null, { parents: "container" });
    const lock = await client.create("/orders/lock/holder", null, { mode: "ephemeral" });
    const write = () => call([...command.split(" "), "/orders", "1"], server);
    expect(await write()).toMatchObject({ status: 2, stderr: expect.stringMatching(/\/orders .*container/) });
    expect(await client.exists("/orders")).toMatchObject({ version: 0, numChildren: 1 });
    await client.delete(lock.path);
    await client.create("/orders/settings", "{}");
    expect(await write()).toMatchObject({ status: 0 });
  },
);

test("set accepts a znode that never had children, or a configuration's history", async () => {
  await client.create("/plain");
  await call(["config", "set", "/config", "{}"], server);
  for (const path of ["/plain", "/config"]) {
    expect(await call(["set", path, "1"], server)).toMatchObject({ status: 0, stderr: "" });
  }
});

test("import rejects a value for a directory, unless it creates a znode below", async () => {
  await client.create("/orders/holder", null, { parents: "container", mode: "ephemeral" });
  await client.create("/source", "1");
  const file = join(directory, "tree.json");
  await writeFile(file, (await call(["export", "/source"], server)).stdout);
  const { status, stderr } = await call(["import", file, "/orders", "--overwrite"], server);
  expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringMatching(/\/orders .*container/) });
  expect(await client.exists("/orders")).toMatchObject({ version: 0 });
  await client.create("/source/child", "2");
  await writeFile(file, (await call(["export", "/source"], server)).stdout);
  expect(await call(["import", file, "/orders", "--overwrite"], server)).toMatchObject({ status: 0 });
});
