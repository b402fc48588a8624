import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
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

/** Runs `change` before each of the export's reads of an ACL. */
function beforeEachAcl(change: (path: string) => Promise<unknown>): void {
  const { getAcl } = Client.prototype;
  const spy = vi.spyOn(Client.prototype, "getAcl").mockImplementation(async function (this: Client, path) {
    await change(path);
    return getAcl.call(this, path);
  });
  onTestFinished(() => spy.mockRestore());
}

test("export succeeds and has the backlog if a job is put and another is acked before every read", async () => {
  const queue = new Queue<string>(client, "/app/mail");
  await queue.put("waiting", { delayMs: 3_600_000 });
  await queue.put("first");
  beforeEachAcl(async () => {
    await queue.put("new");
    await (await queue.take()).ack();
  });
  expect(await call(["export", "/app"], server)).toMatchObject({ status: 0, stdout: expect.stringMatching(/waiting/) });
});

test.for(["release", "deadLetter"] as const)("export has one copy of an empty job after its %s()", async (move) => {
  const queue = new Queue(client, "/app/mail", { codec: "bytes" });
  await queue.put(new Uint8Array());
  const item = await queue.take();
  for (let index = 0; index < 70; index++) await client.create(`/app/z/${index}`, null, { parents: true });
  const moveItem = () => (move === "release" ? item.release({ delayMs: 60_000 }) : item.deadLetter());
  // The export has read the job under its old name by then.
  const { stdout } = await exportDuring(
    () => Promise.all([moveItem(), client.delete("/app/z/9")]),
    "getAcl",
    "/app/z/9",
  );
  const { nodes } = JSON.parse(stdout) as { nodes: { path: string }[] };
  const copies = nodes.map(({ path }) => path).filter((path) => path.includes(`-${item.jobId}`));
  expect(copies).toEqual([expect.stringMatching(move === "release" ? /^mail\/items\/q0-t/ : /^mail\/failed\//)]);
});

test("export exits with status 4 and keeps the previous file if one job moves before each of its reads", async () => {
  await writeFile(file, "previous");
  const retry = { mode: "persistent-sequential" } as const;
  const prefix = `/app/items/q0-g1-${"a".repeat(18)}-`;
  await client.create(prefix, "1", retry);
  beforeEachAcl(async (path) => {
    if (path.startsWith(prefix)) await client.transaction().delete(path).create(prefix, "1", retry).commit();
  });
  expect(await call(["export", "/app", "-o", file], server)).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("is retried faster than it can be read"),
  });
  expect(await readFile(file, "utf8")).toBe("previous");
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
  expect(called).toMatchObject({ status: 0, stdout: expect.not.stringContaining("locks/delayed/"), stderr: "" });
});

test("export includes an empty znode that moves, and then gets an ephemeral child", async () => {
  const move = async (): Promise<void> => {
    await client.transaction().delete(job).create("/app/failed/a").commit();
    await client.create("/app/failed/a/owner", "worker", { mode: "ephemeral" });
  };
  expect((await exportDuring(move, "getAcl")).stdout).toContain('"failed/a"');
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

test.for([
  { target: "/app/failed/a", data: null },
  { target: "/app/held/a", data: "1" },
  { target: "/app/failed/held", data: "1" },
])("export includes a znode with the data $data that moves to $target", async ({ target, data }) => {
  const move = () => Promise.all([client.delete(job), client.create(target, data, { parents: true })]);
  expect((await exportDuring(move)).stdout).toContain(`"${target.slice("/app/".length)}"`);
});

test("export includes a znode that moves twice, the second time into a leaf with data", async () => {
  await client.create("/app/worker", "host");
  const moves = new Map([
    [job, "/app/failed/a"],
    ["/app/failed/a", "/app/worker/a"],
  ]);
  beforeEachAcl(async (path) => {
    const target = moves.get(path);
    if (target !== undefined) await client.transaction().delete(path).create(target, "1").commit();
  });
  expect((await call(["export", "/app"], server)).stdout).toContain('"worker/a"');
});

const pathsIn = (exported: string): string[] =>
  (JSON.parse(exported) as { nodes: { path: string }[] }).nodes.map(({ path }) => path);

test("export writes the file if each child of a directory is deleted before its read", async () => {
  let count = 0;
  await client.create("/app/markers/at-0", null, { parents: true });
  beforeEachAcl(async (path) => {
    if (path.startsWith("/app/markers/"))
      await client.transaction().delete(path).create(`/app/markers/at-${++count}`).commit();
  });
  expect(await call(["export", "/app", "-o", file], server)).toMatchObject({ status: 0 });
  expect(pathsIn(await readFile(file, "utf8"))).toEqual(["", "failed", "items", "items/a", "markers"]);
});

/** Runs `change` after the export has read the data and the ACLs of all existing znodes. */
function exportBefore(change: () => Promise<unknown>, ...args: string[]): Promise<Called> {
  // A new znode makes the export read the changes, and its own ACL is read only then.
  const { get } = Client.prototype;
  let creating: Promise<unknown> | undefined;
  const spy = vi.spyOn(Client.prototype, "get").mockImplementation(async function (this: Client, path) {
    if (path === job) await (creating ??= client.create("/app/new"));
    return get.call(this, path);
  });
  onTestFinished(() => spy.mockRestore());
  beforeEachAcl(async (path) => path === "/app/new" && (await change()));
  return call(["export", "/app", ...args], server);
}

test("export has only the new name of a znode that moves after its read", async () => {
  const { stdout } = await exportBefore(() => client.transaction().delete(job).create("/app/failed/a", "1").commit());
  expect(pathsIn(stdout)).toEqual(["", "failed", "failed/a", "items", "new"]);
});

test("export omits a subtree that is deleted after its read", async () => {
  const { stdout } = await exportBefore(() => client.transaction().delete(job).delete("/app/items").commit());
  expect(pathsIn(stdout)).toEqual(["", "failed", "new"]);
});

test("export has the new data of a znode that is recreated after its read", async () => {
  const { stdout } = await exportBefore(() => client.transaction().delete(job).create(job, "2").commit());
  expect(JSON.parse(stdout).nodes).toContainEqual({ path: "items/a", data: "2" });
});

test("export --ephemeral has only the new name of an ephemeral znode that moves after its read", async () => {
  const mode = { mode: "ephemeral" } as const;
  await client.create("/app/items/b", "1", mode);
  const move = () => client.transaction().delete("/app/items/b").create("/app/failed/b", "1", mode).commit();
  const { stdout } = await exportBefore(move, "--ephemeral");
  expect(pathsIn(stdout).filter((path) => path.endsWith("/b"))).toEqual(["failed/b"]);
});

test("export keeps an entry of a history that is deleted after its read", async () => {
  const entry = "/app/.history/config/0";
  await client.create(entry, "1", { parents: true });
  expect(pathsIn((await exportBefore(() => client.delete(entry))).stdout)).toContain(".history/config/0");
});
