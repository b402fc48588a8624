import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Client, openAcl, readAcl } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { type FailedItems, Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

test.each(["ip:192.0.2.1:cdrwa", "world:anyone:w"])(
  "acl --set %s succeeds although it forbids reading the ACL",
  async (acl) => {
    const [text, json] = [`/text-${acl}`, `/json-${acl}`];
    for (const path of [text, json]) await client.create(path, null);
    expect(await call(["acl", text, "--set", acl], server)).toMatchObject({ status: 0, stdout: `${acl}\n` });
    const { status, stdout, stderr } = await call(["acl", json, "--set", acl, "--json"], server);
    expect([status, JSON.parse(stdout), stderr]).toEqual([0, { path: json, acl: [acl], version: 1 }, ""]);
    await expect(client.getAcl(json)).rejects.toMatchObject({ code: "NO_AUTH" });
  },
);

test.each([
  ["set", "setData", ["x"]],
  ["delete", "delete", []],
  ["acl", "setAcl", ["--set", "read"]],
  ["create", "create2", ["--sequential"]],
] as const)("%s exits with status 9 if the response is lost", async (name, op, args) => {
  await client.create(`/lost-${name}`, null);
  server.failNext({ op, when: "after" });
  const called = await call([name, `/lost-${name}`, ...args], server);
  expect(called).toMatchObject({ status: 9, stderr: expect.stringContaining("; unknown whether") });
});

test("delete --recursive says how many descendants it deleted before an error", async () => {
  for (const path of ["/partly/a", "/partly/b/kept"]) await client.create(path, null, { parents: true });
  await client.setAcl("/partly/b", readAcl);
  const called = await call(["delete", "/partly", "--recursive"], server);
  expect(called).toMatchObject({ status: 5, stderr: expect.stringContaining("1 of 3 descendants were deleted") });
});

async function deadLetters(path: string, keys: readonly (string | undefined)[]): Promise<string[]> {
  const queue = new Queue<number>(client, path);
  for (const key of keys) {
    await queue.put(1, { key });
    await (await queue.take()).deadLetter();
  }
  return (await queue.failed.list()).map(({ id }) => id);
}

test("queue retry names the items that it requeued before an error", async () => {
  const ids = await deadLetters("/taken", ["a", "a"]);
  const { status, stderr } = await call(["queue", "retry", "/taken", ...ids, "--json"], server);
  expect(status).toBe(4);
  expect(JSON.parse(stderr).error).toMatchObject({
    code: "NODE_EXISTS",
    message: expect.stringContaining(`1 of 2 items requeued (${ids[0]})`),
  });
});

test("queue discard names the items that it deleted before an error", async () => {
  const ids = await deadLetters("/denied", [undefined, "a"]);
  await client.setAcl("/denied/details", [...readAcl, ...openAcl.map((entry) => ({ ...entry, perms: 16 }))]);
  const called = await call(["queue", "discard", "/denied", ...ids], server);
  expect(called).toMatchObject({ status: 5, stderr: expect.stringContaining(`1 of 2 items deleted (${ids[0]})`) });
});

test("queue retry --all succeeds if the dead letters cannot be listed afterwards", async () => {
  const ids = await deadLetters("/unlisted", [undefined]);
  const prototype = Object.getPrototypeOf(new Queue(client, "/unlisted").failed) as FailedItems<unknown>;
  const { retryAll } = prototype;
  using _spy = vi.spyOn(prototype, "retryAll").mockImplementation(async function (this: FailedItems<unknown>, options) {
    const count = await retryAll.call(this, options);
    await client.setAcl("/unlisted/failed", [{ perms: 2, id: { scheme: "world", id: "anyone" } }]);
    return count;
  });
  const { status, stdout } = await call(["queue", "retry", "/unlisted", "--all", "--json"], server);
  expect([status, JSON.parse(stdout)]).toEqual([0, { path: "/unlisted", count: 1, items: ids, skipped: [] }]);
});

test("unlock reports the request if the wait for the release fails", async () => {
  await using _lease = await new Mutex(client, "/asked").acquire();
  const { sync } = Client.prototype;
  using _spy = vi.spyOn(Client.prototype, "sync").mockImplementation(async function (this: Client, path, options) {
    const { stat } = await client.get(path);
    if (path !== "/asked" && stat.version > 0) await this.close();
    return sync.call(this, path, options);
  });
  const { status, stdout } = await call(["unlock", "/asked", "--yes", "--json"], server);
  expect([status, JSON.parse(stdout).holders]).toMatchObject([9, [{ outcome: "unconfirmed" }]]);
});

test("config set reports a write whose response was lost as written", async () => {
  await call(["config", "set", "/app", "1"], server);
  server.failNext({ op: "multi", path: "/app", when: "after" });
  expect(await call(["config", "set", "/app", "2"], server)).toMatchObject({ status: 0 });
});

test.each([
  ["exits with status 9 if the response to a create is lost", "create2", 9, "the outcome is unknown for"],
  ["exits with status 6 if the connection is lost while it restores a counter", "multi", 6, "repeat the import"],
] as const)("import %s", async (_, op, status, text) => {
  await client.create(`/from-${op}/job-0000000005`, null, { parents: true });
  const file = join(directory, op);
  await writeFile(file, (await call(["export", `/from-${op}`], server)).stdout);
  // The path skips the quorum sync, which is a transaction too.
  server.failNext({ op, path: /^(?!.*_sync_)/, when: "after" });
  expect(await call(["import", file, `/to-${op}`], server)).toMatchObject({
    status,
    stderr: expect.stringContaining(text),
  });
});
