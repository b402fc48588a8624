import { once } from "node:events";
import { createReadStream } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, createConnection } from "node:net";
import { PassThrough, type Readable, Stream } from "node:stream";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { type Dispatcher, fetch, Headers, ProxyAgent, request } from "undici";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { HttpBackend } from "../../../../test/support/network/http-backend.ts";
import { ServiceRegistry } from "../../src/index.ts";
import { createDispatcher } from "../../src/undici.ts";

const address = "127.0.0.1";
const url = "http://orders.service/";
/** Sends every request to the instance `a`, until one failure ejects it. */
const preferA = {
  ejection: { failures: 1 },
  strategy: (instances: readonly { id: string }[]) => (instances[1]?.id === "a" ? 1 : 0),
};

let server: EmbeddedServer;
let client: Client;
let registry: ServiceRegistry;
let a: HttpBackend;
let b: HttpBackend;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString, { logger: false });
  registry = new ServiceRegistry(client);
  [a, b] = await Promise.all([HttpBackend.listen("a"), HttpBackend.listen("b")]);
  for (const { name: id, port } of [a, b]) await registry.register({ name: "orders", id, address, port });
});

afterEach(async () => {
  await client.close({ timeoutMs: 0 });
  await Promise.all([a.close(), b.close(), server.close()]);
});

const getters = {
  request: async (target: string | URL, dispatcher: Dispatcher) => (await request(target, { dispatcher })).body.text(),
  fetch: async (target: string | URL, dispatcher: Dispatcher) => (await fetch(target, { dispatcher })).text(),
};

async function startProxy(): Promise<{ agent: ProxyAgent; failures: Error[] }> {
  const failures: Error[] = [];
  const proxy = createServer().on("connect", (incoming, caller) => {
    const target = createConnection(Number(incoming.url?.split(":")[1]), address, () => {
      caller.write("HTTP/1.1 200 OK\r\n\r\n");
      target.pipe(caller).pipe(target);
    });
    target.on("error", (error) => {
      failures.push(error);
      caller.end("HTTP/1.1 503 Service Unavailable\r\n\r\n");
    });
    caller.on("error", () => target.destroy());
  });
  await once(proxy.listen(0, address), "listening");
  const agent = new ProxyAgent({
    uri: `http://${address}:${(proxy.address() as AddressInfo).port}`,
    proxyTunnel: true,
  });
  onTestFinished(() => agent.destroy().then(() => void proxy.close()));
  return { agent, failures };
}

describe.for(Object.entries(getters))("with %s() and a ProxyAgent", ([, get]) => {
  test("run() ejects a dead instance", async () => {
    const { agent } = await startProxy();
    await a.close();
    await using service = await registry.discover("orders", preferA);
    const call = () => service.run(({ port }) => get(`http://${address}:${port}`, agent));
    await expect(call()).rejects.toThrow(/503|fetch failed/);
    expect(await call()).toBe("b");
  });

  test("the dispatcher fails over from a dead instance and ejects it", async () => {
    const { agent, failures } = await startProxy();
    await a.close();
    await using dispatcher = createDispatcher(registry, { ...preferA, dispatcher: agent });
    expect([await get(url, dispatcher), await get(url, dispatcher)]).toEqual(["b", "b"]);
    expect(failures).toHaveLength(1);
  });
});

test.for(["during", "after"])("uploading a missing file %s discovery rejects and ejects no instance", async (when) => {
  await using dispatcher = createDispatcher(registry, preferA);
  if (when === "after") await getters.request(url, dispatcher);
  const body = createReadStream(new URL("missing", import.meta.url));
  await expect(request(url, { dispatcher, method: "PUT", body })).rejects.toMatchObject({ code: "ENOENT" });
  expect(await getters.request(url, dispatcher)).toBe("a");
});

test.for([
  ["an open stream", () => new PassThrough()],
  ["an ended stream", () => new PassThrough().end("half")],
  ["a legacy stream", () => new Stream() as Readable],
] as const)("request() rejects and ejects no instance if %s fails during discovery", async ([, open]) => {
  await using dispatcher = createDispatcher(registry, preferA);
  const body = open();
  const sending = request(url, { dispatcher, method: "PUT", body });
  body.emit("error", new Error("the source failed"));
  await expect(sending).rejects.toThrow("the source failed");
  await getters.request(url, dispatcher);
  expect([a.seen, b.seen]).toEqual([["GET /"], []]);
});

test("request() does not fail over with an upload that has emitted an error", async () => {
  await using dispatcher = createDispatcher(registry, { ...preferA, ejection: false });
  await a.close();
  await getters.request(url, dispatcher);
  const body = new PassThrough().end("half");
  const sending = request(url, { dispatcher, method: "PUT", body });
  body.emit("error", new Error("the source failed"));
  await expect(sending).rejects.toThrow(/ECONNREFUSED|the source failed/);
  expect(b.seen).toEqual(["GET /"]);
});

/** Registers a service that responds with the header `x-user`. */
async function registerEcho(): Promise<void> {
  const echo = createServer(({ headers }, response) => void response.end(String(headers["x-user"])));
  await once(echo.listen(0, address), "listening");
  onTestFinished(() => void echo.close());
  await registry.register({ name: "echo", address, port: (echo.address() as AddressInfo).port });
}

test("request() sends headers from an iterator that keyOf has read", async () => {
  const keys: string[] = [];
  await using dispatcher = createDispatcher(registry, {
    ...preferA,
    keyOf: ({ headers }) => void keys.push([...(headers as Iterable<unknown>)].join()),
  });
  await registerEcho();
  const headers = new Headers({ "x-user": "ann" }).entries();
  const { body } = await request("http://echo.service/", { dispatcher, headers });
  expect([await body.text(), keys]).toEqual(["ann", ["x-user,ann"]]);
});

/** Like `AxiosHeaders`: iterable, with a property for each header. */
class OtherHeaders {
  [Symbol.iterator]() {
    return Object.entries(this).values();
  }
}

test.for([
  ["a plain object", {}],
  ["another library's class", new OtherHeaders()],
] as const)("keyOf can read and add a header in %s", async ([, empty]) => {
  await using dispatcher = createDispatcher(registry, {
    keyOf: ({ headers }) => {
      const fields = headers as Record<string, string | undefined>;
      fields["x-user"] = fields["x-login"];
      return fields["x-user"];
    },
  });
  await registerEcho();
  const headers = Object.assign(empty, { "x-login": "ann" }) as Record<string, string>;
  const { body } = await request("http://echo.service/", { dispatcher, headers });
  expect(await body.text()).toBe("ann");
});

class PlainFields {
  readonly user = "ann";
}

test.for([
  ["a subclass of Headers", new (class extends Headers {})()],
  ["a subclass of Map", new (class extends Map<string, string> {})()],
  ["a class without an iterator", new PlainFields()],
] as const)("keyOf gets the caller's class for %s", async ([, headers]) => {
  const classes: unknown[] = [];
  await using dispatcher = createDispatcher(registry, {
    keyOf: (options) => void classes.push(options.headers?.constructor),
  });
  await registerEcho();
  const { body } = await request("http://echo.service/", { dispatcher, headers: headers as Headers });
  await body.dump();
  expect(classes).toEqual([headers.constructor]);
});

test("a header that keyOf adds does not change the caller's plain object", async () => {
  await using dispatcher = createDispatcher(registry, {
    keyOf: ({ headers }) => ((headers as Record<string, string>)["x-user"] = "ann"),
  });
  await registerEcho();
  const headers = {};
  const { body } = await request("http://echo.service/", { dispatcher, headers });
  expect([await body.text(), headers]).toEqual(["ann", {}]);
});
