import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

const quorate = (...args: string[]): Promise<Called> => call(args, server);
const textAt = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

async function write(values: readonly number[], history?: number | { keep: number; path: string }): Promise<void> {
  await using config = await ConfigWatcher.open(client, "/c/app", { history, default: 0 as unknown });
  for (const value of values) await config.set(value);
}

/** The documents in the history, oldest first. */
async function kept(): Promise<number[]> {
  const versions = JSON.parse((await quorate("config", "history", "/c/app", "--json")).stdout) as { text: string }[];
  return versions.map(({ text }) => Number(text)).toReversed();
}

async function exportOf(root: string, nodes: Readonly<Record<string, string>>, acl?: string[]): Promise<string> {
  const file = join(directory, "tree.json");
  const list = Object.entries(nodes).map(([path, data]) => ({ path, data, acl }));
  await writeFile(file, JSON.stringify({ format: "quorate-tree-1", root, nodes: list }));
  return file;
}

test("config set and rollback keep as many versions as the stored history, unless --keep is set", async () => {
  await write(range(22), 24);
  await quorate("config", "set", "/c/app", "22");
  await quorate("config", "rollback", "/c/app", "0");
  expect(await kept()).toEqual([...range(23), 0]);
  await quorate("config", "set", "/c/app", "24");
  expect(await kept()).toEqual([...range(23).slice(1), 0, 24]);
  await quorate("config", "set", "/c/app", "25", "--keep", "3");
  await quorate("config", "set", "/c/app", "26");
  expect(await kept()).toEqual([24, 25, 26]);
});

test("config history lists the versions of a deleted znode, and config rollback recreates it", async () => {
  await write([10, 11, 12], 5);
  await client.delete("/c/app");
  expect(await quorate("config", "history", "/c/app")).toMatchObject({ status: 0, stderr: "" });
  expect(await kept()).toEqual([10, 11, 12]);
  expect(await quorate("config", "rollback", "/c/app", "7")).toMatchObject({ status: 3 });
  expect(await quorate("config", "rollback", "/c/app", "1")).toMatchObject({ status: 0, stderr: "" });
  expect(await textAt("/c/app")).toBe("11");
});

test("config history and rollback exit with status 3 if neither the znode nor its history exists", async () => {
  const missing = { status: 3, stderr: expect.stringMatching(/\/c\/app.*no such znode|no such znode.*\/c\/app/) };
  expect(await quorate("config", "history", "/c/app")).toMatchObject(missing);
  expect(await quorate("config", "rollback", "/c/app", "0")).toMatchObject(missing);
});

test("config rollback to the current version says that it wrote nothing", async () => {
  await write([0, 1], 5);
  expect((await quorate("config", "rollback", "/c/app", "1")).stdout).toBe(
    "/c/app already has version 1; nothing was written\n",
  );
});

test.each([
  { root: "/c", keep: 9, versions: [0, 1, 2, 3, 1] },
  { root: "/c/app", keep: 9, versions: [0, 1, 2, 3, 1] },
  { root: "/c", keep: 1, versions: [3, 1] },
])("config rollback undoes import --overwrite of $root with a history of $keep", async ({ root, keep, versions }) => {
  const file = join(directory, "tree.json");
  await write([0, 1], keep);
  await quorate("export", root, "-o", file);
  await write([2, 3], keep);
  expect(await quorate("import", file, "--overwrite")).toMatchObject({ status: 0 });
  expect(await kept()).toEqual(versions);
  await quorate("config", "rollback", "/c/app", "3");
  expect(await textAt("/c/app")).toBe("3");
});

test("import --overwrite records the replaced value if only the export has a history", async () => {
  const file = join(directory, "tree.json");
  await write([0, 1], 5);
  await quorate("export", "/c", "-o", file);
  await quorate("delete", "/c", "--recursive");
  await write([7]);
  await quorate("import", file, "--overwrite");
  expect(await kept()).toEqual([7, 1]);
});

test("import --overwrite leaves a history at a custom path unchanged", async () => {
  const [file, history] = [join(directory, "tree.json"), { keep: 2, path: "/c/versions" }];
  await write([0, 1], history);
  await quorate("export", "/c", "-o", file);
  await write([2, 3], history);
  const stored = async (): Promise<unknown> => [await textAt(history.path), await client.children(history.path)];
  const before = await stored();
  await quorate("import", file, "--overwrite");
  expect([await textAt("/c/app"), await stored()]).toEqual(["1", before]);
});

test("import --overwrite can empty a configuration", async () => {
  await write([5], 5);
  expect(await quorate("import", await exportOf("/c/app", { "": "" }), "--overwrite")).toMatchObject({ status: 0 });
  expect(await textAt("/c/app")).toBe("");
});

test.each([
  ["has different data", "persistent", "other"],
  ["is an ephemeral parent", "ephemeral", "1"],
] as const)("import writes nothing if a znode %s", async (_, mode, data) => {
  await client.create("/t/z", data, { parents: true, mode });
  const file = await exportOf("/t", { a: "1", z: "1", "z/child": "1" });
  expect(await quorate("import", file)).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("nothing was written"),
  });
  expect(await client.children("/t")).toEqual(["z"]);
});

test("import names the znodes that it wrote if it stops midway", async () => {
  await client.create("/t/old", "0", { parents: true });
  const file = await exportOf("/t", { new: "1", old: "1", "new/child": "1" });
  server.failNext({ op: "create2", path: "/t/new/child", when: "before" });
  expect(await quorate("import", file, "--overwrite")).toMatchObject({
    status: 9,
    stderr: expect.stringContaining("stopped after 1 created (/t/new), 1 updated (/t/old)"),
  });
  expect(await client.children("/t/new")).toEqual([]);
});

test.each([
  ["queue put /queues 1", 4, "/queues is not a queue: it contains the queue /queues/mail"],
  ["queue take /queues -t 5s", 4, "it contains the queue /queues/mail"],
  ["queue work /lock --until-idle 5s -- true", 4, "/lock is a lock, not a queue"],
  ["queue put /c/app 1", 4, "/c/app is a configuration, not a queue"],
  ["queue put /count 1", 4, "/count is a counter, not a queue"],
  ["config set /queues/mail 1", 4, "is a queue, not a configuration"],
  ["counter set /c/app 1 --layout text", 4, "is a configuration, not a counter"],
  ["lock /queues/mail -- true", 125, "is a queue, not a lock"],
  ["lead /lock -- true", 125, "is a lock, not an election"],
  ["schedule /lock --every 1s -- ./missing", 4, "is a lock, not a schedule"],
])("%s writes nothing to the path of another recipe", async (line, status, message) => {
  await new Queue(client, "/queues/mail").put(1);
  await using _lease = await new Mutex(client, "/lock").acquire();
  await write([1], 2);
  await client.create("/count", new Uint8Array(8));
  const args = line.split(" ");
  const path = args.find((word) => word.startsWith("/")) ?? "";
  // The producer deletes its marker when it has been idle for a moment.
  await eventually(async () => expect(await client.children("/queues/mail")).toEqual(["items"]));
  const before = await client.exists(path);
  expect(await quorate(...args)).toMatchObject({ status, stderr: expect.stringContaining(message) });
  expect(await client.exists(path)).toEqual(before);
});

test("lock accepts a configuration, and the parent of another lock", async () => {
  await write([1], 2);
  await using _lease = await new Mutex(client, "/c/app/inner").acquire();
  expect(await quorate("lock", "/c/app", "--", process.execPath, "-e", "0")).toMatchObject({ status: 0 });
});

test.each(["digest:ada:pw \n", "\ufeff# ops\r\n\tdigest:ada:pw\t\u00a0\r\n\r\n", "digest : ada : pw"])(
  "--auth-file ignores the whitespace in %j",
  async (text) => {
    const [clean, file] = [join(directory, "clean"), join(directory, "auth")];
    await Promise.all([writeFile(clean, "digest:ada:pw"), writeFile(file, text)]);
    await quorate("create", "/private", "1", "--acl", "creator", "--auth-file", clean);
    expect(await quorate("get", "/private", "--auth-file", file)).toMatchObject({ status: 0, stdout: "1" });
  },
);

test("a short --timeout of lock does not end the check of the path", async () => {
  await using _lease = await new Mutex(client, "/lock", { id: "ada" }).acquire();
  const called = await quorate("lock", "/lock", "--timeout", "1ms", "--", "true");
  expect(called).toMatchObject({ status: 124, stderr: expect.not.stringContaining("check") });
});

const digest = (byte: number): string => `digest:ops:${Buffer.alloc(20, byte).toString("base64")}:cdrwa`;

test.each([
  [true, ["world:anyone:cdrwa"], [digest(1)]],
  [true, ["world:anyone:r"], ["world:anyone:cdrwa"]],
  [true, ["world:anyone:r"], ["world:anyone:r", digest(1)]],
  [true, ["world:anyone:ra", digest(1)], ["world:anyone:ra", digest(2)]],
  [false, ["world:anyone:r", digest(1)], [digest(1), "world:anyone:r"]],
  [false, ["world:anyone:ra", digest(1)], ["world:anyone:ar", "digest:ops:x:cdrwa"]],
  [false, ["world:anyone:r", digest(1)], ["world:anyone:r", "auth::cdrwa"]],
  [true, ["world:anyone:cdrwa"], ["auth::cdrwa"]],
  [false, ["world:anyone:r"], undefined],
])("import warns (%s) if a znode has the ACL %j and the export has %j", async (warns, stored, exported) => {
  await quorate("import", await exportOf("/t", { "": "1" }, stored));
  const { status, stderr } = await quorate("import", await exportOf("/t", { "": "1" }, exported));
  expect([status, stderr.includes("keep their ACL")]).toEqual([0, warns]);
});

test("import --overwrite updates a chroot's root, and warns of its ACL", async () => {
  await client.create("/app", "old");
  const file = await exportOf("/", { "": "new" }, ["world:anyone:rw"]);
  const result = await call(["import", file, "--overwrite"], { connectString: `${server.connectString}/app` });
  expect(await textAt("/app")).toBe("new");
  expect(result).toMatchObject({ status: 0, stderr: expect.stringContaining("keep their ACL") });
});
