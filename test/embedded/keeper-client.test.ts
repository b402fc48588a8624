import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

test("acquire() works in the first session on Keeper with converted data", async () => {
  await using server = await EmbeddedServer.start({ keeper: { converted: true } });
  await using client = await connect(server.connectString);
  expect(client.isClickHouseKeeper).toBe(true);
  await (await new Mutex(client, "/locks/job").acquire()).release();
  expect(server.stats.sessions).toBe(1);
  expect(server.stats.dropped["malformed-request"] ?? 0).toBe(0);
});

test("new Queue() throws an error that names Keeper", async () => {
  await using server = await EmbeddedServer.start({ keeper: true });
  await using client = await connect(server.connectString);
  expect(() => new Queue(client, "/q")).toThrow(/ClickHouse Keeper.*persistent watches/);
});

test("a children watch on Keeper reports a deleted child", async () => {
  await using server = await EmbeddedServer.start({ keeper: true });
  await using client = await connect(server.connectString);
  await client.create("/a/b", "", { parents: true });
  const watch = client.watch("/a", { mode: "children" });
  await client.delete("/a/b");
  for await (const event of watch) {
    expect(event.type).toBe("childrenChanged");
    break;
  }
});
