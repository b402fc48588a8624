import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { type Dispatcher, fetch, Headers, request } from "undici";
import { beforeEach, expect, test } from "vitest";
import { HttpBackend } from "../../../../test/support/network/http-backend.ts";
import { DubboRegistry } from "../../src/dubbo.ts";
import { createDispatcher } from "../../src/undici.ts";

const url = "http://demo.Greeter.service/";
let client: Client;
let port: number;
let connectString: string;

beforeEach(async () => {
  const server = await EmbeddedServer.start();
  ({ connectString } = server);
  client = await connect(connectString, { logger: false });
  const http = createServer(({ headers }, response) =>
    response.end([headers["tri-service-group"], headers["tri-service-version"], headers["accept"]].join("|")),
  );
  await once(http.listen(0, "127.0.0.1"), "listening");
  ({ port } = http.address() as AddressInfo);
  return async () => {
    http.close();
    await client.close();
    await server.close();
  };
});

const provide = (options: object) =>
  new DubboRegistry(client).register({ name: "demo.Greeter", address: "127.0.0.1", port, protocol: "tri", ...options });
const get = async (dispatcher: Dispatcher, headers: unknown = null) =>
  (await request(url, { dispatcher, headers: headers as string[] })).body.text();

test.for(["tri", "rest", "http"])("a registry without a protocol selects %s, and skips dubbo", async (protocol) => {
  await provide({ protocol });
  await provide({ protocol: "dubbo" });
  const seen = new Set<string>();
  const strategy = (instances: readonly { id: string }[]) => {
    for (const { id } of instances) seen.add(new URL(id).protocol);
    return 0;
  };
  await using dispatcher = createDispatcher(new DubboRegistry(client), { strategy });
  expect(await get(dispatcher)).toBe("||");
  expect(seen).not.toContain("dubbo:");
});

test("a request fails with NO_INSTANCE and names the option protocol if all providers are binary", async () => {
  await provide({ protocol: "dubbo" });
  const dubbo = new DubboRegistry(client);
  await using dispatcher = createDispatcher(dubbo);
  const message = expect.stringContaining('protocol: "dubbo"');
  await expect(get(dispatcher)).rejects.toMatchObject({ code: "NO_INSTANCE", message });
  expect((await dubbo.discover("demo.Greeter")).instances).toHaveLength(1);
});

test.for(["dubbo", "*"])("the registry's protocol %s selects a dubbo port", async (protocol) => {
  await provide({ protocol: "dubbo", version: "2" });
  await using dispatcher = createDispatcher(new DubboRegistry(client, { protocol, version: "2" }));
  expect(await get(dispatcher)).toBe("|2|");
});

test.for<[string, (pairs: [string, string][]) => unknown]>([
  ["an object", Object.fromEntries],
  ["an array", (pairs) => pairs.flat()],
  ["a Map", (pairs) => new Map(pairs)],
  ["Headers", (pairs) => new Headers(pairs)],
  ["an iterator", (pairs) => pairs.values()],
])("a request gets the provider's group and version unless %s has them", async ([, headersOf]) => {
  await provide({ group: "blue", version: "2" });
  await using dispatcher = createDispatcher(new DubboRegistry(client, { group: "*", version: "*" }));
  expect(await get(dispatcher, headersOf([["accept", "tri-service-group"]]))).toBe("blue|2|tri-service-group");
  expect(await get(dispatcher, headersOf([["Tri-Service-Version", "9"]]))).toBe("blue|9|");
});

test("fetch() and request() send the group and version, and the caller's headers stay unchanged", async () => {
  await provide({ group: "blue", version: "2" });
  await using dispatcher = createDispatcher(new DubboRegistry(client, { group: "blue", version: "2" }));
  expect(await (await fetch(url, { dispatcher })).text()).toBe("blue|2|*/*");
  expect(await get(dispatcher, Object.freeze({ "tri-service-group": undefined }))).toBe("blue|2|");
});

test("a second attempt sends the version of its own provider, and not that of the first", async () => {
  const dead = await HttpBackend.listen("dead");
  await provide({ port: dead.port, group: "blue", version: "1" });
  await provide({ version: "2" });
  const strategy = (instances: readonly { port: number | undefined }[]) =>
    Math.max(
      0,
      instances.findIndex((each) => each.port !== port),
    );
  await dead.close();
  await using dispatcher = createDispatcher(new DubboRegistry(client, { group: "*", version: "*" }), { strategy });
  expect(await get(dispatcher, {})).toBe("|2|");
});

test.for([
  [{ group: "订单", version: "2" }, "|2|"],
  [{ group: "blue", version: "二" }, "blue||"],
] as const)("a request omits the value of %o that a header cannot contain", async ([options, expected]) => {
  await provide(options);
  await using dispatcher = createDispatcher(new DubboRegistry(client, options));
  expect(await get(dispatcher)).toBe(expected);
});

test("the warning about an ejection omits an address that may be the start of a password", async () => {
  const name = encodeURIComponent("dubbo://admin:4711/front=rear@127.0.0.1:20880/demo.Greeter?side=provider");
  await client.create(`/dubbo/demo.Greeter/providers/${name}`, null, { parents: true });
  await provide({});
  const warnings: unknown[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (...args: unknown[]) => void warnings.push(args) };
  await using logged = await connect(connectString, { logger });
  const service = await new DubboRegistry(logged).discover("demo.Greeter", { ejection: { failures: 1 } });
  for (const each of service.instances) if (each.address === "admin") service.report(each, "failure");
  expect(JSON.stringify(warnings)).toContain("temporarily ejecting");
  expect(JSON.stringify(warnings)).not.toMatch(/admin|4711/);
});
