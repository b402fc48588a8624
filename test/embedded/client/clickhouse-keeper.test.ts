import { type Capability, connect } from "@quorate/core";
import { batched } from "@quorate/core/internal";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer, type KeeperFeatureFlag } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

test("acquire() works in the first session on Keeper with converted data", async () => {
  await using server = await EmbeddedServer.start({ keeper: { converted: true } });
  await using client = await connect(server.connectString);
  expect(client.isClickHouseKeeper).toBe(true);
  await (await new Mutex(client, "/locks/job").acquire()).release();
  expect(server.stats.sessions).toBe(1);
  expect(server.stats.dropped["malformed-request"] ?? 0).toBe(0);
});

test("close() on Keeper leaves no session, although Keeper does not respond to it", async () => {
  const { server, open } = await zookeeperForTest({ keeper: true });
  await (await open()).close();
  // Keeper numbers its sessions consecutively.
  const { session } = await open();
  expect([session.id, server.leaks().sessions]).toEqual([2n, [2n]]);
});

test("close() opens no session on Keeper while the client is disconnected", async () => {
  const { server, open } = await zookeeperForTest({ keeper: true, checkLeaks: false });
  const client = await open();
  server.readOnly(true);
  server.dropConnections();
  // An attempt that is in flight would open a session.
  await eventually(() => client.state !== "connected" && server.stats.connections === 0);
  server.readOnly(false);
  await client.close();
  expect((await open()).session.id).toBe(2n);
});

test("a client that gives up its in-memory connection to Keeper leaves no session", async () => {
  const { server, open } = await zookeeperForTest({ keeper: true });
  const client = await open({ sessionTimeoutMs: 20_000 });
  const { id } = client.session;
  server.failNext({ op: "setData", when: "after", error: "OPERATION_TIMEOUT" });
  await expect(client.set("/", "")).rejects.toMatchObject({ outcome: "unknown" });
  await client.exists("/");
  expect(server.leaks().sessions).not.toContain(id);
});

test.each<[KeeperFeatureFlag[], Capability[]]>([
  [[], []],
  [["multi_read"], ["multi-read"]],
  [["persistent_watches"], ["remove-watches"]],
  [["create_with_stats"], ["create2"]],
  [["filtered_list", "check_not_exists", "remove_recursive", "multi_watches", "check_stat", "try_remove"], []],
])("Keeper's feature flags %j add the capabilities %j", async (featureFlags, added) => {
  const { open } = await zookeeperForTest({ keeper: { featureFlags } });
  const always = ["transactions", "create-acl", "get-acl", "null-data", "tls"];
  expect((await open()).capabilities).toEqual(new Set([...always, ...added]));
});

test("the reads of a multi-read on Keeper fail independently", async () => {
  const { server, open } = await zookeeperForTest({ keeper: true });
  const { session } = await open();
  await session.create("/a/b", "one", { parents: true });
  const requests = (): number => Number(/zk_packets_received\s+(\d+)/.exec(server.fourLetterWord("mntr"))?.[1]);
  const before = requests();
  const reads = batched(session);
  const results = await Promise.allSettled(
    reads.gather(() => [reads.get("/missing"), reads.get("/a/b"), reads.get("/gone")]),
  );
  const missing = { reason: { code: "NO_NODE" } };
  expect(results).toMatchObject([missing, { value: { stat: { dataLength: 3 } } }, missing]);
  // A ping may add one.
  expect(requests() - before).toBeLessThan(3);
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
