import { type Client, Permission } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test, vi } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { decodeInstance, entryWithEnabled, ServiceRegistry } from "../../src/index.ts";

const dubboClass = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";
const metadata = { "dubbo.metadata.revision": "r1" };
const payload = { "@class": dubboClass, id: null, name: "orders", metadata };
const own = { name: "orders", id: "own", address: "10.0.0.2", port: 80 };
const ownPath = "/services/orders/own";
const javaPath = "/services/orders/10.0.0.1:20880";
const javaEntry = JSON.stringify({ name: "orders", id: "10.0.0.1:20880", address: "10.0.0.1", port: 20880, payload });

let server: EmbeddedServer;
let client: Client;
let java: Client;
let registry: ServiceRegistry;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  java = await zookeeper.open();
  registry = new ServiceRegistry(client);
});

const joinDubbo = () => java.create(javaPath, javaEntry, { parents: true });
const stored = async (path: string) =>
  JSON.parse(Buffer.from((await java.get(path)).data ?? []).toString()) as { payload: typeof payload };

test.each([false, true])("register() rejects a Dubbo application's name (springCloud: %s)", async (springCloud) => {
  await joinDubbo();
  await expect(registry.register({ ...own, springCloud })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    op: "register",
    path: ownPath,
    message: expect.stringContaining("/services/orders belongs to a Dubbo application"),
  });
  expect(await java.exists(ownPath)).toBeUndefined();
});

test("register() finds one Dubbo entry among 2,000 others", async () => {
  await java.create("/services/orders", null, { parents: true });
  await Promise.all(Array.from({ length: 2000 }, (_, index) => java.create(`/services/orders/h${index}:80`, "{}")));
  await joinDubbo();
  await expect(registry.register(own)).rejects.toThrow("Dubbo application");
});

test("register() accepts a directory of Spring Cloud, Curator and invalid entries that are named like Dubbo's", async () => {
  await registry.register({ ...own, id: "a:20880", springCloud: true, payload: metadata });
  await registry.register({ ...own, id: "b:20880", payload: { note: dubboClass } });
  await java.create("/services/orders/c:20880", dubboClass);
  await registry.register(own);
  expect((await stored(ownPath)).payload).toBeNull();
});

test("register() succeeds in a directory that the client may not read", async () => {
  const acl = [{ perms: Permission.create | Permission.delete, id: { scheme: "world", id: "anyone" } }];
  await java.create("/services");
  await java.create("/services/orders", null, { acl });
  await java.create("/services/orders/other");
  expect((await registry.register(own)).isPresent).toBe(true);
});

test("update() drains an instance with Dubbo's payload through its metadata, and keeps its class", async () => {
  await joinDubbo();
  const registration = await registry.register<unknown>({ ...own, payload });
  await registration.update({ enabled: false });
  expect((await stored(ownPath)).payload.metadata).toEqual({ ...metadata, enabled: "false" });
  await registration.update({ enabled: true });
  await expect(registration.update({ payload: {} })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    op: "update",
    message: expect.stringContaining("payload must keep Dubbo's @class"),
  });
  expect((await stored(ownPath)).payload).toEqual(payload);
});

test("entryWithEnabled() drains and enables a Java provider through its metadata", () => {
  const drained = entryWithEnabled(javaPath, Buffer.from(javaEntry), false);
  expect(JSON.parse(drained)).toMatchObject({ payload: { metadata: { ...metadata, enabled: "false" } } });
  expect(entryWithEnabled(javaPath, Buffer.from(drained), true)).toBe(javaEntry);
});

test.each(['"enabled":"false"', '"disabled":"true"'])("a Dubbo entry with %s in its metadata is disabled", (flag) => {
  const entry = Buffer.from(javaEntry.replace('"metadata":{', `"metadata":{${flag},`));
  expect(decodeInstance(javaPath, entry).enabled).toBe(false);
  expect(entryWithEnabled(javaPath, entry, true)).toBe(javaEntry);
});

test("decodeInstance() returns the payload that an earlier release wrapped in Dubbo's", () => {
  const wrapped = { "@class": dubboClass, id: "own", name: "orders", metadata: {}, "quorate.payload": { zone: "us" } };
  const entry = Buffer.from(JSON.stringify({ ...own, payload: wrapped }));
  expect(decodeInstance(ownPath, entry).payload).toEqual({ zone: "us" });
});

test("register() rejects a Dubbo application's name if the session expires during the check", async () => {
  await joinDubbo();
  const { session } = client;
  vi.spyOn(session, "get").mockImplementationOnce(((path: string) => {
    server.expireSession(session.id);
    return session.get(path);
  }) as never);
  await expect(registry.register(own)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  expect(session.signal.aborted).toBe(true);
});
