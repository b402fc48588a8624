import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Client, NoAuthError, NoNodeError, Permission } from "@quorate/core";
import { ErrorCode } from "@quorate/protocol";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { ignoreUnreadable } from "../../src/commands/watch.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

test("delete / --recursive is rejected and deletes nothing", async () => {
  await client.create("/stays");
  expect(await call(["delete", "/", "--recursive"], server)).toMatchObject({
    status: 2,
    stderr: "quorate: the root cannot be deleted\n",
  });
  expect(await client.exists("/stays")).toBeDefined();
});

test("errors name a missing parent and a missing chroot", async () => {
  const missing = await call(["create", "/above/it", "--json"], server);
  expect(missing.status).toBe(3);
  expect(JSON.parse(missing.stderr)).toEqual({
    error: { code: "NO_NODE", message: "parent /above does not exist; use --parents to create it", path: "/above/it" },
  });
  const connectString = `${server.connectString}/no-chroot`;
  expect(await call(["ls"], { connectString })).toMatchObject({
    status: 3,
    stderr: `quorate: the chroot in --connect ${connectString} does not exist\n`,
  });
});

test("errors suggest a fix if a znode has children or no server is running", async () => {
  await client.create("/full/inside", null, { parents: true });
  expect(await call(["delete", "/full"], server)).toMatchObject({
    status: 4,
    stderr: "quorate: /full has children; use --recursive to delete them too\n",
  });
  await using closedPort = await refusingPort();
  const { status, stderr } = await call(["ls", "--connect-timeout", "100ms"], closedPort);
  expect({ status, stderr }).toEqual({ status: 6, stderr: expect.stringContaining("start one with 'quorate dev'") });
});

async function exported(root: string, nodes: readonly object[]): Promise<string> {
  const file = join(directory, `${root.slice(1)}.json`);
  await writeFile(file, JSON.stringify({ format: "quorate-tree-1", root, nodes }));
  return file;
}

test("import --dry-run lists missing znodes without creating them", async () => {
  const file = await exported("/dry", [
    { path: "", data: null },
    { path: "a", data: "1" },
  ]);
  expect(await call(["import", file, "--dry-run"], server)).toMatchObject({
    status: 0,
    stdout: "created /dry\ncreated /dry/a\ndry run: 2 created, 0 updated, 0 unchanged, 0 skipped\n",
    stderr: "",
  });
  const { stdout } = await call(["import", file, "--dry-run", "--json"], server);
  expect(JSON.parse(stdout)).toMatchObject({
    created: 2,
    changes: [{ path: "/dry" }, { done: "created", path: "/dry/a" }],
  });
  expect(await client.exists("/dry")).toBeUndefined();
});

test("import distinguishes null data from empty data", async () => {
  await client.create("/none", null);
  await client.create("/none/empty", "");
  const file = await exported("/none", [
    { path: "", data: "" },
    { path: "empty", data: null },
  ]);
  expect(await call(["import", file], server)).toMatchObject({ status: 4 });
  expect(await call(["import", file, "--overwrite", "--skip"], server)).toMatchObject({ status: 2 });
  expect(await call(["import", file, "--overwrite"], server)).toMatchObject({
    stdout: "0 created, 2 updated, 0 unchanged, 0 skipped\n",
  });
  expect((await client.get("/none")).data).toHaveLength(0);
  expect((await client.get("/none/empty")).data).toBeNull();
});

test("usage errors are JSON with --json, unless --json belongs to the child command", async () => {
  const wrong = await call(["ls", "--bogus", "--json"], server);
  expect(wrong).toMatchObject({ status: 2, stdout: "" });
  expect(JSON.parse(wrong.stderr)).toEqual({
    error: { code: "INVALID_ARGUMENT", message: "unknown option '--bogus'" },
  });
  const { stderr } = await call(["lock", "--bogus", "/x", "--", "ls", "--json"], server);
  expect(stderr).toBe("quorate: unknown option '--bogus'\n");
});

test("import creates parents before children, whatever their order in the file", async () => {
  const file = await exported("/turned", [
    { path: "a/b", data: "3" },
    { path: "a", data: "2" },
    { path: "", data: "1" },
  ]);
  expect(await call(["import", file], server)).toMatchObject({
    stdout: "3 created, 0 updated, 0 unchanged, 0 skipped\n",
  });
  expect(Buffer.from((await client.get("/turned/a")).data ?? []).toString()).toBe("2");
});

test("watch --data continues if a znode was deleted or has no read permission", () => {
  expect(ignoreUnreadable(new NoNodeError(ErrorCode.NO_NODE))).toBeUndefined();
  expect(ignoreUnreadable(new NoAuthError(ErrorCode.NO_AUTH))).toBeUndefined();
  const lost = new Error("of the connection");
  expect(() => ignoreUnreadable(lost)).toThrow(lost);
});

test("alive lists the readable members, and exits with status 5 if one is unreadable", async () => {
  const acl = [{ perms: Permission.admin, id: { scheme: "world", id: "anyone" } }];
  await client.create("/crew");
  await client.create("/crew/hidden", null, { mode: "ephemeral", acl });
  await client.create("/crew/seen", null, { mode: "ephemeral" });
  expect(await call(["alive", "/crew"], server)).toMatchObject({
    status: 5,
    stdout: expect.stringMatching(/^seen /m),
    stderr: "warning: no permission to read /crew/hidden\n",
  });
});

test("export skips /zookeeper only without a chroot", async () => {
  await client.create("/tenant/zookeeper/hosts", null, { parents: true });
  const { stdout } = await call(["export"], { connectString: `${server.connectString}/tenant` });
  expect(stdout).toContain('"zookeeper/hosts"');
  expect(JSON.parse((await call(["export", "/zookeeper"], server)).stdout)).toMatchObject({ nodes: [] });
});
