import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client, connect, digestAcl, openAcl, Permission, readAcl } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

const [path, history] = ["/config/app", "/config/.history/app"];
let server: EmbeddedServer;
let ops: Client;

beforeEach(async () => {
  ({ server } = await zookeeperForTest({ listen: true }));
  const auth = { scheme: "digest", username: "ops", password: "pw" } as const;
  ops = await connect(server.connectString, { auth, logger: false });
  for (const text of ["1", "2"]) await call(["config", "set", path, text], server);
  vi.stubEnv("QUORATE_AUTH", "digest:ops:pw");
});

afterEach(async () => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  await ops.close();
});

const setAcl = (...args: string[]): Promise<Called> => call(["acl", path, "--set", ...args], server);
const entries = async (): Promise<string[]> => (await ops.children(history)).map((name) => `${history}/${name}`);

/** The ACLs of the configuration, its history and the entries. */
async function acls(): Promise<unknown[]> {
  return Promise.all([path, history, ...(await entries())].map(async (one) => (await ops.getAcl(one)).acl));
}

const ofOps = [{ perms: Permission.all, id: { scheme: "digest", id: expect.stringMatching(/^ops:/) } }];

test.each([
  ["creator", ofOps],
  ["read", readAcl],
])("acl --set %s gives a configuration's history and its entries the same ACL", async (acl, expected) => {
  expect(await setAcl(acl)).toMatchObject({ status: 0, stderr: "" });
  expect(await acls()).toEqual([expected, expected, expected, expected]);
  expect((await ops.getAcl("/config/.history")).acl).toEqual(openAcl);
});

test.each([
  ["the configuration", async () => path],
  ["the history", async () => history],
  ["an entry", async () => (await entries())[1] ?? ""],
])("acl --set exits with 5 and changes nothing without the admin permission on %s", async (_what, find) => {
  const locked = await find();
  await ops.setAcl(locked, readAcl);
  const before = await acls();
  expect(await setAcl("creator")).toMatchObject({ status: 5, stderr: expect.stringContaining(locked) });
  expect(await acls()).toEqual(before);
});

test("acl --set exits with 4 and keeps the history's ACL if --version differs", async () => {
  expect(await setAcl("creator", "--version", "7")).toMatchObject({ status: 4 });
  expect(await acls()).toEqual([openAcl, openAcl, openAcl, openAcl]);
});

test("acl --set skips an entry that has the ACL already, even without the admin permission", async () => {
  await ops.setAcl((await entries())[0] ?? "", readAcl);
  expect(await setAcl("read")).toMatchObject({ status: 0 });
  expect(await acls()).toEqual([readAcl, readAcl, readAcl, readAcl]);
});

test("acl --set repairs a history whose ACL forbids listing it", async () => {
  expect(await setAcl("world:anyone:a")).toMatchObject({ status: 0 });
  expect(await setAcl("creator")).toMatchObject({ status: 0 });
  expect(await acls()).toEqual([ofOps, ofOps, ofOps, ofOps]);
});

test("acl --set protects an entry that a writer adds meanwhile", async () => {
  const original = Client.prototype.setAcl;
  vi.spyOn(Client.prototype, "setAcl").mockImplementation(async function (this: Client, at, acl, options) {
    if (at === path && options?.version === undefined) await ops.create(`${history}/0000000009`, "3");
    return original.call(this, at, acl, options);
  });
  expect(await setAcl("creator")).toMatchObject({ status: 0 });
  expect(await acls()).toEqual([ofOps, ofOps, ofOps, ofOps, ofOps]);
});

const opsId = `digest:${digestAcl("ops", "pw").id.id}`;

test("acl --set keeps the earlier texts protected when it lets anyone read a configuration", async () => {
  await setAcl("creator");
  expect(await setAcl("open")).toMatchObject({ status: 0, stderr: expect.stringContaining(history) });
  expect(await acls()).toEqual([openAcl, openAcl, ofOps, ofOps]);
  vi.unstubAllEnvs();
  expect(await call(["config", "set", path, "3"], server)).toMatchObject({ status: 0 });
});

test("config set can add and delete entries after acl --set without the create and delete permissions", async () => {
  expect(await setAcl(`world:anyone:r,${opsId}:rwa`)).toMatchObject({ status: 0 });
  expect(await call(["config", "set", path, "3", "--keep", "2"], server)).toMatchObject({ status: 0 });
  expect(await entries()).toHaveLength(2);
  expect((await ops.getAcl(history)).acl).toEqual([...readAcl, ...ofOps]);
});

test("import copies the history of a configuration that acl --set has made read-only", async () => {
  await setAcl(`${opsId}:ra`);
  const directory = await mkdtemp(join(tmpdir(), "quorate-acl-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, "export.json");
  await call(["export", "/config", "--acl", "-o", file], server);
  expect(await call(["import", file, "/copy", "--restart-numbers"], server)).toMatchObject({ status: 0 });
  expect(await ops.children("/copy/.history/app")).toHaveLength(2);
});
