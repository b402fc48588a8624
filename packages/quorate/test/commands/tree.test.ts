import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect, NoAuthError, NoNodeError, Permission } from "@quorate/core";
import { ErrorCode } from "@quorate/protocol";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { refusingPort } from "../../../../test/support/refusing-port.ts";
import { unlessHidden } from "../../src/commands/watch.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

beforeAll(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  directory = await mkdtemp(join(tmpdir(), "quorate-tree-"));
});

afterAll(async () => {
  await client.close();
  await server.close();
  await rm(directory, { recursive: true, force: true });
});

test("the root cannot be deleted, nor anything below it by that", async () => {
  await client.create("/stays");
  expect(await call(["delete", "/", "--recursive"], server)).toMatchObject({
    status: 2,
    stderr: "quorate: the root cannot be deleted\n",
  });
  expect(await client.exists("/stays")).toBeDefined();
});

test("what is missing above a new znode is named, and a path in --connect that does not exist", async () => {
  const missing = await call(["create", "/above/it", "--json"], server);
  expect(missing.status).toBe(3);
  expect(JSON.parse(missing.stderr)).toEqual({
    error: { code: "NO_NODE", message: "there is no /above: --parents makes it", path: "/above/it" },
  });
  const connectString = `${server.connectString}/no-chroot`;
  expect(await call(["ls"], { connectString })).toMatchObject({
    status: 3,
    stderr: `quorate: the path in --connect ${connectString} does not exist there\n`,
  });
});

test("advice comes with what a beginner meets first: no server, and children in the way", async () => {
  await client.create("/full/inside", null, { parents: true });
  expect(await call(["delete", "/full"], server)).toMatchObject({
    status: 4,
    stderr: "quorate: /full has children: --recursive deletes them too\n",
  });
  await using nobody = await refusingPort();
  const { status, stderr } = await call(["ls", "--connect-timeout", "100ms"], nobody);
  expect({ status, stderr }).toEqual({ status: 6, stderr: expect.stringContaining("quorate dev runs a server") });
});

async function exported(root: string, nodes: readonly object[]): Promise<string> {
  const file = join(directory, `${root.slice(1)}.json`);
  await writeFile(file, JSON.stringify({ format: "quorate-tree-1", root, nodes }));
  return file;
}

test("import --dry-run tells of what is missing, and makes nothing", async () => {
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

test("import tells no data from empty data", async () => {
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

test("wrong use is told in JSON too, unless it is the command's that is run", async () => {
  const wrong = await call(["ls", "--bogus", "--json"], server);
  expect(wrong).toMatchObject({ status: 2, stdout: "" });
  expect(JSON.parse(wrong.stderr)).toEqual({
    error: { code: "INVALID_ARGUMENT", message: "unknown option '--bogus'" },
  });
  const { stderr } = await call(["lock", "--bogus", "/x", "--", "ls", "--json"], server);
  expect(stderr).toBe("quorate: unknown option '--bogus'\n");
});

test("import makes parents before their children, in whatever order the file has them", async () => {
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

test("watch --data goes on where a znode is gone or may not be read", () => {
  expect(unlessHidden(new NoNodeError(ErrorCode.NO_NODE))).toBeUndefined();
  expect(unlessHidden(new NoAuthError(ErrorCode.NO_AUTH))).toBeUndefined();
  const lost = new Error("of the connection");
  expect(() => unlessHidden(lost)).toThrow(lost);
});

test("alive shows the living beside one that may not be read", async () => {
  const acl = [{ perms: Permission.admin, id: { scheme: "world", id: "anyone" } }];
  await client.create("/crew");
  await client.create("/crew/hidden", null, { mode: "ephemeral", acl });
  await client.create("/crew/seen", null, { mode: "ephemeral" });
  expect(await call(["alive", "/crew"], server)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^seen /m),
    stderr: "warning: /crew/hidden may not be read\n",
  });
});
