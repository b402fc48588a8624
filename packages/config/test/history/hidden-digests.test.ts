import { type Client, connect, digestAcl, Permission } from "@quorate/core";
import { beforeEach, expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

const acl = [
  digestAcl("reader", "secret", Permission.read),
  digestAcl("writer", "secret", Permission.all & ~Permission.admin),
];
const options = { default: 0, history: 5 };
const rejection = { code: "INVALID_ARGUMENT", message: expect.stringContaining("cannot copy the ACL of /config") };
let writer: Client;
let connectString: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  writer = await zookeeper.open();
  ({ connectString } = zookeeper.server);
});

beforeEach(async () => {
  await writer.addAuth({ scheme: "digest", username: "writer", password: "secret" });
  await using config = await ConfigWatcher.open(writer, "/config", { ...options, acl });
  await config.set(1);
  await config.set(2);
});

test.each(["exists", "is deleted"])("history() needs only read permission if the znode %s", async (state) => {
  if (state === "is deleted") await writer.delete("/config");
  await using reader = await connect(connectString, {
    auth: { scheme: "digest", username: "reader", password: "secret" },
  });
  await using config = await ConfigWatcher.open(reader, "/config", options);
  expect(await config.history()).toMatchObject([{ value: 2 }, { value: 1 }]);
});

test.each(["exists", "is deleted"])("no write copies an ACL with hidden digests if the znode %s", async (state) => {
  if (state === "is deleted") await writer.delete("/config");
  await using config = await ConfigWatcher.open(writer, "/config", options);
  await expect(config.set(3)).rejects.toMatchObject(rejection);
  await expect(config.edit(() => 3)).rejects.toMatchObject(rejection);
  await expect(config.rollback(0)).rejects.toMatchObject(rejection);
  expect(await config.history()).toMatchObject([{ value: 2 }, { value: 1 }]);
});
