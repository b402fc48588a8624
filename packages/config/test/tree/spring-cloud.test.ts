import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { beforeEach, expect, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { type ZooKeeperFixture, zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, type TreeOptions } from "../../src/index.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const springCloud = { mode: "import", name: "orders" } as const;

let zookeeper: ZooKeeperFixture;
let client: Client;
let warnings: unknown[];

beforeEach(async () => {
  zookeeper = await zookeeperForTest({ listen: true });
  warnings = [];
  const warn = (_: string, details: unknown): void => void warnings.push(details);
  client = await zookeeper.open({ logger: testLogger({ warn }) });
});

type Znodes = Record<string, string | Uint8Array>;

async function put(znodes: Znodes): Promise<void> {
  for (const [path, data] of Object.entries(znodes)) await client.create(`/config/${path}`, data, { parents: true });
}

test.each<[string, Znodes, object]>([
  ["plain text", { "orders/a": "1", "orders/b": '"é" ', "orders/c": "" }, { a: "1", b: '"é" ', c: "" }],
  [
    "line breaks, blanks and escapes unchanged, without a byte order mark",
    { "orders/a": "x\r\n", "orders/b": " ", "orders/c": "\ufeffy", "orders/d": "\ufeff", "orders/e": "%20\\n" },
    { a: "x\r\n", b: " ", c: "y", d: "", e: "%20\\n" },
  ],
  ["an empty value over another", { "application/a": "1", "orders/a": "" }, { a: "" }],
  [
    "an empty or blank value over a list",
    { "application/h[0]": "a", "application/i[0]": "a", "orders/h": "", "orders/i": "\r\n" },
    { h: [], i: [] },
  ],
  [
    "numeric names over a list",
    { "application/h[0]": "a", "orders/h/0": "b", "orders/h.1": "c", "orders/codes.0": "d" },
    { h: ["b", "c"], codes: { 0: "d" } },
  ],
  [
    "a dotted key over a nested one",
    { "application/db/host": "a", "application/db/port": "1", "orders/db.host": "b" },
    { db: { host: "b", port: "1" } },
  ],
  ["a nested key over a dotted one", { "application/db.host": "a", "orders/db/host": "b" }, { db: { host: "b" } }],
  ["two spellings in one context", { "orders/db/host": "b", "orders/db.host": "a" }, { db: { host: "b" } }],
  [
    "a list from the last context only",
    { "application/hosts[0]": "a", "application/hosts[2]": "b", "orders/hosts[0]": "c" },
    { hosts: ["c"] },
  ],
  [
    "a list in numeric order",
    Object.fromEntries(Array.from({ length: 12 }, (_, index) => [`orders/n[${index}]`, `${index}`])),
    { n: Array.from({ length: 12 }, (_, index) => `${index}`) },
  ],
  [
    "nested lists",
    { "orders/u[0].a": "1", "orders/u[0]/b": "2", "orders/m[0][0]": "3", "orders/s/[0]": "4" },
    { u: [{ a: "1", b: "2" }], m: [["3"]], s: ["4"] },
  ],
  [
    "commas over a list",
    { "application/h[0]": "a", "orders/h": "b, c", "orders/t": "d,e" },
    { h: ["b", "c"], t: "d,e" },
  ],
  ["brackets without an index", { "orders/l[a.b]": "1", "orders/x[": "2" }, { l: { "a.b": "1" }, "x[": "2" }],
  ["binary data on a context", { orders: Uint8Array.of(255), "orders/a": "1" }, { a: "1" }],
  ["an empty znode over an object", { "application/db/host": "a", "orders/db": "" }, { db: { host: "a" } }],
  [
    "the highest context's value in each spelling",
    { "application/maxSize": "1", "application/MAX_SIZE": "3", "orders/max-size": "2" },
    { maxSize: "2", MAX_SIZE: "2", "max-size": "2" },
  ],
  [
    "two entries of a map in one context, whose names differ only by a dash",
    { "orders/tenants.ab-c.token": "T", "orders/tenants.a-bc.url": "u" },
    { tenants: { "ab-c": { token: "T" }, "a-bc": { url: "u" } } },
  ],
  [
    "the keys below each spelling of a parent",
    { "application/myDb.a": "1", "application/myDb.b": "1", "orders/my-db.b": "2" },
    { myDb: { a: "1", b: "2" }, "my-db": { a: "1", b: "2" } },
  ],
  [
    "names in brackets by their exact spelling",
    { "application/h[X-Id]": "1", "orders/h[xid]": "2" },
    { h: { "X-Id": "1", xid: "2" } },
  ],
  ["the profile default", { "orders/a": "1", "orders,default/a": "2", "orders,dev/a": "3" }, { a: "2" }],
])("springCloud reads %s", async (_, znodes, value) => {
  await put(znodes);
  await using tree = await ConfigTree.open(client, "/config", { springCloud });
  expect(tree.value).toEqual(value);
});

test.each<[TreeOptions["springCloud"], string[]]>([
  [
    { mode: "bootstrap", name: "o", profiles: ["a", "b"] },
    ["/application", "/application,a", "/application,b", "/o", "/o,a", "/o,b"],
  ],
  [
    { mode: "import", name: "o", profiles: ["a", "b"] },
    ["/application", "/o", "/application,a", "/application,b", "/o,a", "/o,b"],
  ],
  [{ mode: "import", name: "o" }, ["/application", "/o", "/application,default", "/o,default"]],
  [{ mode: "bootstrap", name: "o" }, ["/application", "/o"]],
  [{ mode: "import", defaultContext: "x,y", profiles: ["a"] }, ["/x,y", "/x,y,a"]],
  [{ mode: "bootstrap", defaultContext: "x-y", profileSeparator: "-", profiles: ["a"] }, ["/x-y", "/x-y-a"]],
  [true, [""]],
])("springCloud: %j orders the contexts as %j", async (settings, contexts) => {
  await using tree = await ConfigTree.open(client, "/config", { springCloud: settings, default: {} });
  expect(tree.paths).toEqual(contexts.map((context) => `/config${context}`));
});

test.each([
  ["import", "prod-db"],
  ["bootstrap", "dev-db"],
] as const)("springCloud.mode %s reads %s from an application and a shared profile", async (mode, host) => {
  await put({ "orders/db.host": "dev-db", "application,prod/db/host": "prod-db" });
  await using tree = await ConfigTree.open(client, "/config", {
    springCloud: { name: "orders", profiles: ["prod"], mode },
  });
  expect(tree.value).toEqual({ db: { host } });
  expect(warnings).toEqual([]);
});

test("springCloud overrides a key of the default that has another spelling", async () => {
  await put({ "orders/max-size": "2", "orders/all_hosts": "a,b" });
  await using tree = await ConfigTree.open(client, "/config", { springCloud, default: { maxSize: 1, allHosts: [] } });
  expect(tree.value).toEqual({ maxSize: "2", "max-size": "2", allHosts: ["a", "b"], all_hosts: ["a", "b"] });
});

test("springCloud ignores the data of contexts and parents, and logs their paths once", async () => {
  await put({ orders: "10.0.0.1", "orders/db": "10.0.0.1", "application/db.host": "a", "orders/pool": "x" });
  await using tree = await ConfigTree.open(client, "/config", { springCloud, default: { pool: { size: 1 } } });
  await client.set("/config/application/db.host", "b");
  await eventually(() => expect(tree.value).toEqual({ db: { host: "b" }, pool: { size: 1 } }));
  expect(warnings).toEqual([{ paths: ["/config/orders", "/config/orders/db", "/config/orders/pool"], count: 3 }]);
});

test("springCloud validates live changes, including those in a new context", async () => {
  await put({ "application/db/port": "1" });
  const schema = z.object({ db: z.object({ port: z.coerce.number() }) });
  await using tree = await ConfigTree.open(client, "/config", { springCloud, schema });
  await put({ "orders/db.port": "none" });
  await eventually(() => expect(tree.invalid?.issues).toMatchObject([{ path: ["db", "port"] }]));
  expect(tree.value.db.port).toBe(1);
  await client.set("/config/orders/db.port", "2");
  await eventually(() => expect(tree.value.db.port).toBe(2));
  await client.delete("/config/orders/db.port");
  await eventually(() => expect(tree.value.db.port).toBe(1));
});

test.each<[string, Znodes, string]>([
  ["a gap in a list", { "orders/hosts[0]": "x", "orders/hosts[2]": "y" }, "[1] is missing"],
  ["a huge index", { "orders/hosts[999999999]": "x" }, "[0] is missing"],
  ["a key that is nested too deeply", { [`orders/${"a.".repeat(5_000)}a`]: "x" }, "nesting limit"],
  [
    "names that spell too many keys",
    Object.fromEntries(Array.from({ length: 150 }, (_, index) => [`orders/k${index}${".a".repeat(900)}`, "x"])),
    "size limit",
  ],
  ["a value that is not UTF-8", { "orders/a": Uint8Array.of(255) }, "UTF-8"],
])("springCloud rejects %s", async (_, znodes, message) => {
  await put(znodes);
  await expect(ConfigTree.open(client, "/config", { springCloud })).rejects.toMatchObject({
    code: "CONFIG_INVALID",
    message: expect.stringContaining(message),
  });
});

test("springCloud reads __proto__ and constructor as ordinary keys", async () => {
  await put({ "orders/__proto__.polluted": "1", "orders/constructor[prototype].polluted": "2" });
  await using tree = await ConfigTree.open(client, "/config", { springCloud, default: {} });
  expect(JSON.stringify(tree.value)).toBe(
    '{"__proto__":{"polluted":"1"},"constructor":{"prototype":{"polluted":"2"}}}',
  );
  expect("polluted" in {}).toBe(false);
});

test("springCloud opens from the snapshot file while the server is unreachable", async () => {
  await put({ "application/db/host": "a", "orders,default/db.host": "b", "orders/hosts[0]": "c", "orders/e": "" });
  const options = { springCloud, snapshotFile: join(await temporaryDirectory(), "snapshot") };
  await (await ConfigTree.open(client, "/config", options)).close();
  await using refusing = await refusingPort();
  await using cutOff = await connect(`127.0.0.1:${refusing.port}`, { waitForSession: false });
  await using tree = await ConfigTree.open(cutOff, "/config", { ...options, snapshotAfterMs: 0 });
  expect(tree.version).toMatchObject({ source: "snapshot", value: { db: { host: "b" }, hosts: ["c"], e: "" } });
});

test.each<[object, string]>([
  [{ springCloud: "orders" }, "springCloud must be a boolean or an object"],
  [{ springCloud: { name: "orders" } }, 'springCloud.mode must be "import"'],
  [{ springCloud: { mode: "legacy" } }, 'or "bootstrap", got "legacy"'],
  [{ springCloud: { mode: "import", name: "" } }, "springCloud.name must be a non-empty string"],
  [{ springCloud: { mode: "import", profiles: "dev" } }, "springCloud.profiles must be an array"],
  [{ springCloud: { mode: "import", profiles: [1] } }, "springCloud.profiles[0] must be"],
  [{ springCloud: { profile: ["dev"] } }, "profile"],
  [{ springCloud: true, codec: "json" }, 'codec must be "text"'],
])("ConfigTree.open() rejects %j", async (options, message) => {
  await expect(ConfigTree.open(client, "/config", options)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining(message),
  });
});

test("ConfigTree without springCloud keeps dots and brackets in keys", async () => {
  await put({ "orders/db.host": '"a"', "orders/hosts[0]": "1" });
  await using tree = await ConfigTree.open(client, "/config/orders");
  expect(tree.value).toEqual({ "db.host": "a", "hosts[0]": 1 });
});

test.for([
  ["the property if the default is a string", "true", "false"],
  ["the property if the default is a boolean", true, "false"],
  ["the sub-keys if the default is an object", { max: "1" }, { max: "3" }],
] as const)("springCloud reads a property with sub-keys as %s", async ([, retry, expected]) => {
  await put({ "application/retry": "false", "orders/retry.max": "3" });
  await using tree = await ConfigTree.open(client, "/config", { springCloud, default: { retry } });
  expect(tree.value).toEqual({ retry: expected });
});
