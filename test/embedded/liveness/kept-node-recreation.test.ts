import { openAcl, readAcl } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

test("set() of an unhealthy node rejects oversized data immediately, and keeps an earlier update", async () => {
  const client = await (await zookeeperForTest()).open();
  await using node = await EphemeralNode.keep(client, "/node", "v1", { healthCheck: { check: () => false } });
  await expect(node.set("v2", { timeoutMs: 1 })).rejects.toMatchObject({ code: "TIMEOUT" });
  await expect(node.set("é".repeat(600_000), { timeoutMs: 1 })).rejects.toMatchObject({ code: "TOO_LARGE" });
  expect(node.data).toBe("v2");
});

test("set() of an absent node rejects oversized data, and the node returns with its last data", async () => {
  const client = await (await zookeeperForTest()).open();
  let isHealthy = false;
  const healthCheck = { check: () => isHealthy, intervalMs: 10 };
  await using node = await EphemeralNode.keep(client, "/node", "small", { healthCheck });
  isHealthy = true;
  await expect(node.set("x".repeat(1_048_570))).rejects.toMatchObject({ code: "TOO_LARGE" });
  await eventually(() => node.isPresent);
  expect(Buffer.from((await client.get("/node")).data ?? []).toString()).toBe("small");
});

test.each([
  ["is read-only", "new", readAcl, 0],
  ["is read-only and large", "x".repeat(600_000), readAcl, 0],
  ["has more than half of the request size limit", "x".repeat(600_000), openAcl, 1],
])("keep() replaces its predecessor's znode if the node %s", async (_, data, acl, version) => {
  const { open } = await zookeeperForTest();
  const [older, newer] = [await open(), await open()];
  await older.create("/node", "old", { mode: "ephemeral", acl });
  await using node = await EphemeralNode.keep(newer, "/node", data, { acl });
  expect(await newer.exists(node.path)).toMatchObject({ ephemeralOwner: newer.session.id, dataLength: data.length });
  // At version 0, a write that the predecessor has in flight would match.
  expect(await newer.exists(node.path)).toMatchObject({ version });
});
