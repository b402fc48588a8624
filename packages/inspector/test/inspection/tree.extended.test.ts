import { promisify } from "node:util";
import { gzip, gzipSync } from "node:zlib";
import { type Client, connect, creatorAcl, digestAcl } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import type { TreePage } from "../../src/view.ts";

let server: EmbeddedServer;
let client: Client;
let inspection: Inspection;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  inspection = zookeeper.use(await Inspection.open(client));
});

async function viewOf(data: Uint8Array | string): Promise<object> {
  const { path } = await client.create("/data-", data, { mode: "persistent-sequential" });
  return inspection.znode(path);
}

test("tree() returns children in pages, sorted by name", async () => {
  await client.create("/many");
  await Promise.all(Array.from({ length: 450 }, (_, index) => client.create(`/many/${index}`, "data")));
  await client.create("/many/7/below");
  await eventually(async () => (await inspection.search("below")).paths.length === 1);
  const pages: TreePage[] = [];
  for (let after: string | undefined; pages.length === 0 || after !== undefined; after = pages.at(-1)?.next) {
    pages.push(await inspection.tree("/many", { after }));
  }
  expect(pages.map(({ children }) => children.length)).toEqual([200, 200, 50]);
  const children = pages.flatMap((page) => page.children);
  expect(children.map(({ name }) => name)).toEqual(Array.from({ length: 450 }, (_, index) => String(index)).sort());
  expect(children.find(({ name }) => name === "7")).toEqual({ name: "7", children: 1, bytes: 4 });
  expect(await inspection.tree("/missing")).toEqual({ path: "/missing", children: [] });
});

test("search() ignores case and returns paths in tree order", async () => {
  const paths = ["/find", "/find/a", "/find/a/ORDERS", "/find/a-orders", "/find/b", "/find/b/my-Orders-1"];
  for (const path of paths) await client.create(path);
  const found = ["/find/a/ORDERS", "/find/a-orders", "/find/b/my-Orders-1"];
  await eventually(async () => expect(await inspection.search("orders")).toEqual({ paths: found, more: false }));
});

test("search() returns the znode with the given path first, and not its descendants", async () => {
  for (const path of ["/a/zone/eu", "/zone/eu/child"]) await client.create(path, "", { parents: true });
  await eventually(async () => (await inspection.search("/zone/eu/child")).paths.length === 1);
  expect((await inspection.search("/zone/eu")).paths).toEqual(["/zone/eu", "/a/zone/eu"]);
});

test("znode() detects JSON, text, numbers, binary data and gzip", async () => {
  expect(await viewOf('{"a": 1}')).toMatchObject({ type: "json", text: '{"a": 1}', bytes: 8, version: 0 });
  expect(await viewOf("Grüße")).toMatchObject({ type: "text", text: "Grüße" });
  expect(await viewOf("42")).toMatchObject({ type: "number", text: "42" });
  expect(await viewOf(Buffer.from("000000000000002a", "hex"))).toMatchObject({ type: "number", text: "42" });
  expect(await viewOf(Buffer.from("fffffffe", "hex"))).toMatchObject({ type: "number", text: "-2" });
  expect(await viewOf("")).toMatchObject({ type: "none", text: "" });
  const dump = "00000000  00 01 ff                                         ...";
  expect(await viewOf(Uint8Array.of(0, 1, 255))).toMatchObject({ type: "bytes", text: dump });
  expect(await viewOf(gzipSync("[1]"))).toMatchObject({ type: "json", gzip: true, text: "[1]" });
});

test("znode() truncates a gzip bomb", async () => {
  // Not gzipSync: on a busy machine it blocks the event loop until the session expires.
  const bomb = await promisify(gzip)(Buffer.alloc(200 * 1024 * 1024, "a"));
  expect(bomb.length).toBeLessThan(1024 * 1024);
  const view = await viewOf(bomb);
  expect(view).toMatchObject({ type: "text", gzip: true, truncated: true });
  expect(view).toHaveProperty("text.length", 1024 * 1024);
  // Corrupt gzip, and data that only starts like gzip.
  expect(await viewOf(gzipSync("a long text").subarray(0, 15))).toMatchObject({ bytes: 15 });
  expect(await viewOf(Uint8Array.of(0x1f, 0x8b, 1))).toMatchObject({ type: "bytes" });
});

test("znode() omits secrets from an ACL, and the data of an unreadable znode", async () => {
  await using jane = await connect(server.connectString, {
    auth: { scheme: "digest", username: "jane", password: "secret" },
  });
  await jane.create("/closed", "hidden", { acl: creatorAcl });
  const closed = await inspection.znode("/closed");
  expect(closed).toMatchObject({ type: "unreadable", text: "", acl: [] });
  const acl = [digestAcl("jane", "secret"), { perms: 1, id: { scheme: "world", id: "anyone" } }];
  await client.create("/open", "told", { acl });
  expect((await inspection.znode("/open")).acl).toEqual([
    { scheme: "digest", id: "jane", permissions: "cdrwa" },
    { scheme: "world", id: "anyone", permissions: "r" },
  ]);
});
