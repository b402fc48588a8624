import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
const job = "/app/items/a";

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.create(job, "1", { parents: true });
  await client.create("/app/failed");
});

/** Runs `change` after the export has listed the znode `at`, and before it reads that znode with `method`. */
function exportDuring(change: () => Promise<unknown>, method: "get" | "getAcl" = "get", at = job): Promise<Called> {
  const read = client[method].bind(client);
  let changing: Promise<unknown> | undefined;
  const spy = vi.spyOn(Client.prototype, method).mockImplementation(async (path: string) => {
    if (path === at) await (changing ??= change());
    return (await read(path)) as never;
  });
  onTestFinished(() => spy.mockRestore());
  return call(["export", "/app", "--acl", "--quiet"], server);
}

test.for([
  ["/app/items/b", "get"],
  ["/app/items/b", "getAcl"],
  ["/app/failed/a", "get"],
  ["/app/new/a", "get"],
] as const)("export warns of a znode that moves to %s before its %s()", async ([target, method]) => {
  const move = () => Promise.all([client.delete(job), client.create(target, "1", { parents: true })]);
  expect(await exportDuring(move, method)).toMatchObject({
    status: 0,
    stderr: expect.stringContaining(`lacks ${target},`),
  });
});

test("export does not warn of locks, ephemeral znodes or deletions during the walk", async () => {
  const lease = await new Mutex(client, "/app/locks/old").acquire();
  const called = await exportDuring(async () => {
    await lease.release();
    await new Mutex(client, "/app/locks/new").acquire();
    await new Mutex(client, "/app/locks/delayed", { lockDelayMs: 1_000 }).acquire();
    await client.create("/app/items/member", "1", { mode: "ephemeral" });
    await client.delete(job);
  });
  expect(called).toMatchObject({ status: 0, stderr: "" });
});

test("export does not warn of a new znode if none was deleted during the walk", async () => {
  expect(await exportDuring(() => client.create("/app/items/b", "1"))).toMatchObject({ status: 0, stderr: "" });
});

test("export warns of a znode that moves between the reads of its new and its old directory", async () => {
  const move = () => client.transaction().delete(job).create("/app/failed/a", "1").commit();
  expect((await exportDuring(move, "get", "/app/items")).stderr).toContain("lacks /app/failed/a,");
});
