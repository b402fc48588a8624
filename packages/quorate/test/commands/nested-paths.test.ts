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
  "%s warns of its first write to a directory",
  async (command) => {
    await client.create("/orders/lock", null, { parents: "container" });
    const write = (value: string) => call([...command.split(" "), "/orders", value], server);
    expect(await write("1")).toMatchObject({
      status: 0,
      stderr: expect.stringMatching(/^warning: \/orders .*container/),
    });
    expect(await write("2")).toMatchObject({ status: 0, stderr: "" });
  },
);

test("set does not warn of a znode that never had children, or of a configuration's history", async () => {
  await client.create("/plain");
  await call(["config", "set", "/config", "{}"], server);
  for (const path of ["/plain", "/config"]) {
    expect(await call(["set", path, "1"], server)).toMatchObject({ status: 0, stderr: "" });
  }
});

test("import warns of its first write to a directory", async () => {
  await client.create("/orders/lock", null, { parents: "container" });
  await client.create("/source", "1");
  const file = join(directory, "tree.json");
  await writeFile(file, (await call(["export", "/source"], server)).stdout);
  const { status, stderr } = await call(["import", file, "/orders", "--overwrite"], server);
  expect({ status, stderr }).toEqual({ status: 0, stderr: expect.stringMatching(/warning: \/orders .*container/) });
});
