import { join } from "node:path";
import { type Client, creatorAcl, openAcl } from "@quorate/core";
import { beforeEach, expect, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree } from "../../src/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const roots = ["/global", "/app"];

let writer: Client;
let reader: Client;

beforeEach(async () => {
  // This version also sends the events of unreadable znodes.
  const { open } = await zookeeperForTest({ version: "3.5.10" });
  writer = await open({ auth: { scheme: "digest", username: "operator", password: "secret" } });
  reader = await open();
  await writer.create("/global/db/maxSize", "1", { parents: true });
  await writer.create("/app/db", null, { parents: true });
});

test.for([
  ["a lower layer", "/app/db/maxSize", {}],
  ["the default", "/app/port", { default: { port: 1 } }],
  ["the schema's default", "/app/port", { schema: z.object({ port: z.number().default(1) }) }],
  ["another spelling in Spring's layout", "/app/db.max-size", { springCloud: true }],
] as const)("ConfigTree.open() rejects if an unreadable znode overrides %s", async ([, path, options]) => {
  await writer.create(path, "2", { acl: creatorAcl });
  await expect(ConfigTree.open(reader, roots, options)).rejects.toMatchObject({
    code: "NO_AUTH",
    path,
    message: expect.stringContaining("grant the read permission"),
  });
});

test("ConfigTree leaves out an unreadable znode whose key the schema strips", async () => {
  await writer.create("/global/token", "1");
  await writer.create("/app/token", "2", { acl: creatorAcl });
  await using tree = await ConfigTree.open(reader, roots, { schema: z.object({ db: z.unknown() }) });
  expect([tree.value, tree.stale, tree.unreadable]).toEqual([{ db: { maxSize: 1 } }, false, ["/app/token"]]);
});

test("ConfigTree is stale while its value has the key of an unreadable znode", async () => {
  await writer.create("/app/port", "2", { acl: creatorAcl });
  await using tree = await ConfigTree.open(reader, roots);
  expect(tree.stale).toBe(false);
  await writer.create("/global/port", "1");
  await eventually(() => tree.value["port"] === 1);
  expect(tree.stale).toBe(true);
  await writer.delete("/global/port");
  await eventually(() => tree.value["port"] === undefined);
  expect(tree.stale).toBe(false);
});

test("ConfigTree.open() uses the snapshot until an unreadable override becomes readable", async () => {
  const snapshotFile = join(await temporaryDirectory(), "snapshot");
  await (await ConfigTree.open(reader, roots, { snapshotFile })).close();
  await writer.create("/app/db/maxSize", "2", { acl: creatorAcl });
  await using tree = await ConfigTree.open(reader, roots, { snapshotFile });
  expect([tree.version.source, tree.stale]).toEqual(["snapshot", true]);
  await writer.setAcl("/app/db/maxSize", openAcl);
  await writer.set("/app/db/maxSize", "3");
  await eventually(() => expect([tree.value, tree.stale]).toEqual([{ db: { maxSize: 3 } }, false]));
});

const renamed = (port: z.ZodType) => z.object({ port }).transform((stored) => ({ listenOn: stored.port }));

test.for([
  ["the lower layer", { default: { port: 1 }, schema: renamed(z.number()) }],
  ["the lower layer, under any type", { default: { port: 1 }, schema: renamed(z.unknown()) }],
  ["a value that has another default in the schema", { default: { port: 1 }, schema: renamed(z.number().default(3)) }],
] as const)("ConfigTree.open() rejects if the schema renames an unreadable override of %s", async ([, options]) => {
  for (const name of ["other", "port", "token"]) await writer.create(`/app/${name}`, "2", { acl: creatorAcl });
  await expect(ConfigTree.open(reader, roots, options)).rejects.toMatchObject({ code: "NO_AUTH", path: "/app/port" });
});

test.for([
  ["strips it and renames another", z.object({ db: z.unknown() }).transform(({ db }) => ({ database: db }))],
  ["generates another", z.object({ id: z.string().default(() => crypto.randomUUID()) })],
  ["makes it optional", z.object({ token: z.number().optional() })],
  ["rejects unknown keys", z.strictObject({ db: z.unknown() })],
  ["keeps unknown keys", z.looseObject({})],
  ["lists the keys", z.looseObject({}).transform((fields) => ({ names: Object.keys(fields) }))],
] as const)("ConfigTree leaves out an unreadable key that no other layer has if the schema %s", async ([, schema]) => {
  await writer.create("/app/token", "2", { acl: creatorAcl });
  await using tree = await ConfigTree.open(reader, roots, { schema });
  expect([tree.stale, tree.unreadable]).toEqual([false, ["/app/token"]]);
});

test("ConfigTree is stale while an unreadable znode overrides a key that the schema renames", async () => {
  await using tree = await ConfigTree.open(reader, roots, { default: { port: 1 }, schema: renamed(z.number()) });
  await writer.create("/app/port", "2", { acl: creatorAcl });
  await eventually(() => tree.stale && tree.unreadable.length === 1);
  await writer.delete("/app/port");
  await eventually(() => !tree.stale);
  expect(tree.value).toEqual({ listenOn: 1 });
});

test("ConfigTree validates only the stored value if no other layer has the unreadable keys", async () => {
  for (const name of ["certFile", "token"]) await writer.create(`/app/${name}`, "2", { acl: creatorAcl });
  const inputs = new Set<string>();
  const schema = z.unknown().refine((input) => inputs.add(JSON.stringify(input)));
  await using tree = await ConfigTree.open(reader, roots, { schema });
  expect([...inputs]).toEqual([JSON.stringify(tree.value)]);
});

test.for([0, 1, 2])("ConfigTree leaves out a stripped key if another default varies (case %i)", async (start) => {
  await writer.create("/global/token", "1");
  await writer.create("/app/token", "2", { acl: creatorAcl });
  let calls = start;
  const schema = z.object({ replica: z.number().default(() => Number(calls++ % 3 === 0)) });
  await using tree = await ConfigTree.open(reader, roots, { schema });
  expect(tree.stale).toBe(false);
});
