import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let file: string;
const job = "/app/items/a";

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  file = join(await zookeeper.temporaryDirectory(), "export.json");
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
] as const)("export includes a znode that moves to %s before its %s()", async ([target, method]) => {
  const move = () => Promise.all([client.delete(job), client.create(target, "1", { parents: true })]);
  expect(await exportDuring(move, method)).toMatchObject({
    status: 0,
    stdout: expect.stringContaining(`"${target.slice("/app/".length)}"`),
    stderr: "",
  });
});

test("export exits with status 4 and keeps the previous file if a znode moves during every walk", async () => {
  await writeFile(file, "previous");
  const read = client.get.bind(client);
  let current = job;
  let moves = 0;
  const spy = vi.spyOn(Client.prototype, "getAcl").mockImplementation(async (path: string) => {
    if (path === current) {
      current = `${job}${++moves}`;
      await client.transaction().delete(path).create(current, "1").commit();
    }
    return { acl: [], stat: (await read(path)).stat };
  });
  onTestFinished(() => spy.mockRestore());
  expect(await call(["export", "/app", "-o", file], server)).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("stop the writers"),
  });
  expect([moves, await readFile(file, "utf8")]).toEqual([4, "previous"]);
});

test("export succeeds with locks, ephemeral znodes and deletions during the walk", async () => {
  const lease = await new Mutex(client, "/app/locks/old").acquire();
  const called = await exportDuring(async () => {
    await lease.release();
    await new Mutex(client, "/app/locks/new").acquire();
    await new Mutex(client, "/app/locks/delayed", { lockDelayMs: 1_000 }).acquire();
    await client.create("/app/items/member", "1", { mode: "ephemeral" });
    await client.delete(job);
  });
  // A second walk would find the new locks.
  expect(called).toMatchObject({ status: 0, stdout: expect.not.stringContaining("locks/delayed"), stderr: "" });
});

test("export does not read the tree again for a new znode if none was deleted during the walk", async () => {
  const stdout = expect.not.stringContaining("items/b");
  expect(await exportDuring(() => client.create("/app/items/b", "1"))).toMatchObject({ status: 0, stdout, stderr: "" });
});

test("export includes a znode that moves between the reads of its new and its old directory", async () => {
  const move = () => client.transaction().delete(job).create("/app/failed/a", "1").commit();
  expect((await exportDuring(move, "get", "/app/items")).stdout).toContain('"failed/a"');
});

test("export checks for moves without further requests if no directory changes meanwhile", async () => {
  const exists = vi.spyOn(Client.prototype, "exists");
  onTestFinished(() => exists.mockRestore());
  expect(await call(["export", "/app"], server)).toMatchObject({ status: 0 });
  expect(exists.mock.calls.filter(([path]) => path.startsWith("/app"))).toEqual([]);
});

test("export includes a znode that moves during the walk, and again while the ACLs are read", async () => {
  await client.create("/app/done");
  for (let index = 0; index < 300; index++) await client.create(`/app/z/${index}`, null, { parents: true });
  const move = (from: string, to: string) => client.transaction().delete(from).create(to, "1").commit();
  const getAcl = client.getAcl.bind(client);
  let moving: Promise<unknown> | undefined;
  const spy = vi.spyOn(Client.prototype, "getAcl").mockImplementation(async (path: string) => {
    if (path === "/app/z/99") await (moving ??= move("/app/failed/a", "/app/done/a"));
    return getAcl(path);
  });
  onTestFinished(() => spy.mockRestore());
  expect((await exportDuring(() => move(job, "/app/failed/a"))).stdout).toContain('"done/a"');
});
