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

beforeEach(async () => {
  const server = await EmbeddedServer.start();
  client = await connect(server.connectString, { logger: false });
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
