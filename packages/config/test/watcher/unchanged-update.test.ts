import { expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

test("update() writes a value that equals the cached one if the znode has changed", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/app", "1");
  await using config = await ConfigWatcher.open(client, "/app");
  const [, updated] = await Promise.all([client.set("/app", "2"), config.update(() => 1)]);
  expect(updated).toMatchObject({ value: 1, version: 2 });
});
