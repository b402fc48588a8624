import { ConfigCollection } from "@quorate/config";
import { digestAcl } from "@quorate/core";
import { Shards } from "@quorate/shards";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { expect, test } from "vitest";
import { createTenant, editTenant } from "../src/control-plane/admin.ts";
import { configPath, configsPath, shardsPath } from "../src/paths.ts";
import { documentSchema, type Tenant } from "../src/tenant.ts";
import { ownTenants, shardCount } from "../src/worker/owner.ts";
import { runWorker } from "../src/worker/worker.ts";
import { connectQuietly, Recorder, remove } from "./support.ts";

test("ownTenants() starts no removed tenant and no old settings if a shard returns before the collection", async () => {
  await using server = await EmbeddedServer.start();
  await using admin = await connectQuietly(server.connectString);
  const version = await createTenant(admin, "edited", { source: "old" });
  for (const id of ["removed", "recreated"]) await createTenant(admin, id, { source: "old" });
  // The collection has its own client, so that the test decides when it is reloaded.
  await using proxy = await FaultProxy.listen({ target: { host: "127.0.0.1", port: server.port } });
  await using reader = await connectQuietly(proxy.connectString);
  await using configs = await ConfigCollection.open(reader, configsPath, { schema: documentSchema });

  proxy.mode = "refuse";
  server.expireSession(reader.session.id);
  await editTenant(admin, "edited", { source: "new" }, { version });
  for (const id of ["removed", "recreated"]) await remove(admin, id);
  await createTenant(admin, "recreated", { source: "new" });

  const started: string[] = [];
  const record = async ({ id, source }: Tenant): Promise<void> => void started.push(`${id}: ${source}`);
  let shardsHeld = 0;
  const running = new Shards(admin, shardsPath, { count: shardCount }).run((shard) => {
    if (++shardsHeld === shardCount) proxy.mode = "pass";
    return ownTenants(shard, configs, record);
  });
  await expect.poll(() => started).toEqual(expect.arrayContaining(["edited: new", "recreated: new"]));
  await Promise.all([admin.drain(), running]);
  expect(started.toSorted()).toEqual(["edited: new", "recreated: new"]);
});

test("runWorker() rejects before it takes a shard if most tenants are invalid or unreadable", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connectQuietly(server.connectString);
  await createTenant(client, "valid", { source: "orders" });
  await client.create(configPath("acme"), '{ "keyOfAnotherSchema": 1 }');
  await client.create(configPath("globex"), "{}", { acl: [digestAcl("admin", "secret")] });
  await expect(runWorker(client, new Recorder().backend("a"))).rejects.toThrow(
    "got 1 valid, 1 invalid and 1 unreadable",
  );
  expect(await client.exists(shardsPath)).toBeUndefined();
});
