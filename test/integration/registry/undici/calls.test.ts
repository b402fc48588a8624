import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, get, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { createSecureContext } from "node:tls";
import { connect } from "@quorate/core";
import { ServiceRegistry, weighted } from "@quorate/registry";
import { createDispatcher, type DispatcherOptions } from "@quorate/registry/undici";
import * as undici from "undici";
import { Agent, Client, RetryAgent, request, fetch as undiciFetch } from "undici";
import { beforeEach, describe, expect, inject, onTestFinished, test } from "vitest";
import { eventually } from "../../../support/eventually.ts";
import { testLogger } from "../../../support/logger.ts";
import { refusingPort } from "../../../support/network/refusing-port.ts";
import { certificateFor } from "../../../support/security/certificates.ts";

const require = createRequire(import.meta.url);
const { gte } = require("semver") as { gte(version: string, minimum: string): boolean };
/** `UNDICI` is the entry point that test/runtimes selects. */
const undiciDirectory = dirname(process.env["UNDICI"] ?? require.resolve("undici"));
const { version: undiciVersion } = require(join(undiciDirectory, "package.json")) as { version: string };
/** The dispatcher infers this from an export of undici. The tests use the version, so that they notice its removal. */
const triesUrlNameFirst = gte(undiciVersion, "7.17.0");

let registry: ServiceRegistry;
let ejections: string[];

beforeEach(async () => {
  ejections = [];
  const warn = (message: string): void => void (message.includes("ejecting") && ejections.push(message));
  const logger = testLogger({ warn });
  const client = await connect(inject("zookeeper").members[0] as string, { logger });
  registry = new ServiceRegistry(client, { basePath: `/registry-${randomUUID()}` });
  return () => client.close();
});

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

const ejection = { failures: 1, maxFraction: 1 };

function dispatcherOf(options: DispatcherOptions = {}) {
  const dispatcher = createDispatcher(registry, { ejection, ...options });
  onTestFinished(async () => void (await Promise.all([dispatcher.destroy(), options.dispatcher?.destroy()])));
  return dispatcher;
}

/** Resolves after the headers, with a function that reads the body. */
type Call = (url: string, init: object) => Promise<() => Promise<string>>;
const viaFetch =
  (anyFetch: (url: string, init: object) => Promise<{ text(): Promise<string> }>): Call =>
  async (url, init) => {
    const response = await anyFetch(url, init);
    return () => response.text();
  };
const viaRequest: Call = async (url, init) => {
  const { body } = await request(url, init);
  body.on("error", () => {});
  return () => body.text();
};
const calls: [string, Call][] = [
  ["the global fetch", viaFetch(fetch)],
  ["undici's fetch", viaFetch(undiciFetch)],
  ["request()", viaRequest],
];

/** The reason of a real `AbortSignal.timeout()`, so that a test decides when the timeout passes. */
const expired = AbortSignal.timeout(0);
await eventually(() => expired.aborted, { intervalMs: 1 });
const timeout: unknown = expired.reason;

async function serve(listener: RequestListener): Promise<void> {
  await registry.register({ name: "orders", address: "127.0.0.1", port: await listen(createServer(listener)) });
}

describe("a stream as the body of request()", () => {
  const put = (body: Readable, dispatcher: undici.Dispatcher) =>
    request("http://orders.service/", { method: "PUT", body, dispatcher }).then((response) => response.body.text());

  test("goes to another instance after a refused connection", async () => {
    await using refusing = await refusingPort();
    await registry.register({ name: "orders", address: "127.0.0.1", port: refusing.port });
    await serve((incoming, response) => void incoming.pipe(response));
    const dispatcher = dispatcherOf();
    for (const data of ["a", "b"]) expect(await put(Readable.from([Buffer.from(data)]), dispatcher)).toBe(data);
    expect(ejections).toHaveLength(1);
  });

  test("is not sent again after its connection breaks", async () => {
    const body = new Readable({ read() {} });
    body.push("half");
    for (let count = 0; count < 2; count++) await serve(({ socket }) => void socket.destroy());
    await expect(put(body, dispatcherOf())).rejects.toThrow();
    expect(ejections).toHaveLength(1);
  });
});

describe.each(calls)("%s", (_name, call) => {
  const url = "http://orders.service/";

  describe.each([
    ["directly", false],
    ["through an interceptor", true],
  ])("%s", (_how, isComposed) => {
    const open = (options?: DispatcherOptions) =>
      isComposed ? dispatcherOf(options).compose((dispatch) => dispatch) : dispatcherOf(options);
    const reasons = [
      ["a timeout", 1, timeout],
      ["axios' timeout", 1, Object.assign(new Error("too slow"), { code: "ETIMEDOUT" })],
      ["another abort", 0, undefined],
    ] as const;

    test.for(reasons)("%s before the headers ejects %i instances", async ([, count, reason]) => {
      const controller = new AbortController();
      await serve(() => controller.abort(reason));
      const signal = AbortSignal.any([controller.signal]);
      await expect(call(url, { dispatcher: open(), signal })).rejects.toThrow();
      expect(ejections).toHaveLength(count);
    });

    test.for(reasons)("%s during the body ejects %i instances", async ([, count, reason]) => {
      const controller = new AbortController();
      await serve((_, response) => void response.write("half"));
      const read = await call(url, { dispatcher: open(), signal: controller.signal });
      const reading = read();
      controller.abort(reason);
      await expect(reading).rejects.toThrow();
      expect(ejections).toHaveLength(count);
    });

    test.for([
      [[503, 503], 1],
      [[503, 200, 503], 0],
    ] as const)("discarding the bodies of the statuses %j ejects %i instances", async ([statuses, count]) => {
      await serve((incoming, response) => void response.writeHead(Number(incoming.url?.slice(1))).write("half"));
      const dispatcher = open({ ejection: { ...ejection, failures: 2 } });
      for (const status of statuses) {
        const controller = new AbortController();
        const reading = (await call(`${url}${status}`, { dispatcher, signal: controller.signal }))();
        controller.abort();
        await expect(reading).rejects.toThrow();
      }
      expect(ejections).toHaveLength(count);
    });

    test("a timeout during discovery, or another abort before the request is sent, ejects no instance", async () => {
      await serve((_, response) => void response.end("ok"));
      const dispatcher = open();
      // The first request waits for discovery, and the second for a connection.
      for (const reason of [timeout, new Error("cancelled")]) {
        const controller = new AbortController();
        const calling = call(url, { dispatcher, signal: controller.signal });
        controller.abort(reason);
        await expect(calling).rejects.toThrow();
        expect(await (await call(url, { dispatcher }))()).toBe("ok");
      }
      await expect(call(url, { dispatcher, signal: expired })).rejects.toThrow();
      expect(await (await call(url, { dispatcher }))()).toBe("ok");
      expect(ejections).toEqual([]);
    });
  });
});

describe("request() sends the values that it was called with", () => {
  const target = { origin: "http://orders.service", path: "/", method: "GET" } as const;
  const echo: RequestListener = ({ headers, url }, response) => void response.end(headers["tenant"] ?? url?.at(-1));
  const reused =
    <T>(option: string, value: T, change: (value: T, tenant: string) => unknown) =>
    (tenant: string): object => {
      change(value, tenant);
      return { [option]: value };
    };

  test.for<[string, (tenant: string) => object]>([
    ["a headers object", reused("headers", { tenant: "" }, (headers, tenant) => (headers.tenant = tenant))],
    ["a header's array", reused("headers", { tenant: [""] }, (headers, tenant) => (headers.tenant[0] = tenant))],
    ["a flat array", reused("headers", ["tenant", ""], (headers, tenant) => (headers[1] = tenant))],
    ["a Map", reused("headers", new Map(), (headers, tenant) => headers.set("tenant", tenant))],
    ["the global Headers", reused("headers", new Headers(), (headers, tenant) => headers.set("tenant", tenant))],
    ["undici's Headers", reused("headers", new undici.Headers(), (headers, tenant) => headers.set("tenant", tenant))],
    ["an iterator", (tenant) => ({ headers: [["tenant", tenant]].values() })],
    ["a query", reused("query", { tenant: [""] }, (query, tenant) => (query.tenant[0] = tenant))],
    ["a path", (tenant) => ({ path: `/${tenant}` })],
  ])("in %s, after discovery and to a second instance", async ([, optionsFor]) => {
    await serve(echo);
    await using refusing = await refusingPort();
    await registry.register({ name: "orders", address: "127.0.0.1", port: refusing.port });
    const strategy = weighted(({ port }) => (port === refusing.port ? 1 : 1e-12));
    const dispatcher = dispatcherOf({ strategy, ejection: false });
    const options = { ...target };
    const send = async (tenant: string) =>
      (await dispatcher.request(Object.assign(options, optionsFor(tenant)))).body.text();
    expect(await Promise.all(["a", "b", "c"].map(send))).toEqual(["a", "b", "c"]);
    expect(await Promise.all(["d", "e", "f"].map(send))).toEqual(["d", "e", "f"]);
  });

  test.for(["headers", "query"])("without %s, so that an interceptor's default applies", async (option) => {
    await serve(echo);
    const agent = new undici.Agent().compose(
      (dispatch) => (options, handler) => dispatch({ [option]: { tenant: "a" }, ...options }, handler),
    );
    const { body } = await dispatcherOf({ dispatcher: agent }).request(target);
    expect(await body.text()).toBe("a");
    await agent.close();
  });

  test("to keyOf, while it waits for discovery", async () => {
    await serve(echo);
    const paths: string[] = [];
    const dispatcher = dispatcherOf({ keyOf: ({ path }) => void paths.push(path) });
    const options = { ...target };
    await Promise.all(["/a", "/b"].map((path) => dispatcher.request(Object.assign(options, { path }))));
    expect(paths).toEqual(["/a", "/b"]);
  });
});

test("a timeout ejects no instance while the caller does not read the response", async () => {
  await serve((_, response) => void response.write("more than the caller buffers"));
  const controller = new AbortController();
  const options = { dispatcher: dispatcherOf(), signal: controller.signal, highWaterMark: 1 };
  const { body } = await request("http://orders.service/", options);
  await eventually(() => body.readableLength > 0);
  controller.abort(timeout);
  await expect(body.text()).rejects.toThrow();
  expect(ejections).toEqual([]);
});

test("run() ejects an instance if node:http rejects with an AbortError that a timeout caused", async () => {
  const controller = new AbortController();
  await serve(() => controller.abort(timeout));
  await using orders = await registry.discover("orders", { ejection });
  const running = orders.run((instance) =>
    once(get(orders.resolve(instance), { signal: controller.signal }), "response"),
  );
  await expect(running).rejects.toMatchObject({ name: "AbortError" });
  expect(ejections).toHaveLength(1);
});

test("a request that cannot connect is not retried on an instance with weight 0", async () => {
  await serve((_, response) => void response.end("ok"));
  await using down = await refusingPort();
  await registry.register({ name: "orders", id: "down", address: "127.0.0.1", port: down.port });
  const dispatcher = dispatcherOf({ strategy: weighted(({ id }) => (id === "down" ? 1 : 0)) });
  // The first request ejects the instance.
  for (let i = 0; i < 2; i++) {
    await expect(request("http://orders.service/", { dispatcher })).rejects.toMatchObject({ code: "ECONNREFUSED" });
  }
});

describe("TLS", async () => {
  const [orders, stock, address, host, both] = await Promise.all([
    certificateFor("orders.service"),
    certificateFor("stock.service"),
    certificateFor("127.0.0.1"),
    certificateFor("localhost"),
    certificateFor("orders.service", "127.0.0.1"),
  ]);
  const ca = [orders, stock, address, host, both].map(({ cert }) => cert);
  const trusting = (options: { connections?: number; connect?: { servername: string } } = {}) =>
    dispatcherOf({ dispatcher: new Agent({ ...options, connect: { ca, ...options.connect } }) });

  /** Responds with the name that the client sent, and the request's body. */
  async function serveTls(options: ServerOptions, { names = ["orders"], at = "127.0.0.1" } = {}) {
    const server = createTlsServer(options, (incoming, response) => {
      void text(incoming).then((body) => response.end(`${String(Reflect.get(incoming.socket, "servername"))}${body}`));
    });
    const sslPort = await listen(server);
    for (const name of names) await registry.register({ name, address: at, sslPort });
    return server;
  }
  const read = async (dispatcher: unknown, name = "orders", init = {}, call = viaRequest): Promise<string> =>
    (await call(`https://${name}.service/`, { dispatcher, ...init }))();

  test.for(calls)("%s sends the URL's name and accepts a certificate for it", async ([, call]) => {
    await serveTls(orders);
    expect(await read(trusting(), "orders", {}, call)).toBe("orders.service");
  });

  test.for(calls)("%s accepts a certificate for the IP address, and sends the body once", async ([, call]) => {
    await serveTls(address);
    expect(await read(trusting(), "orders", { method: "POST", body: " 1" }, call)).toBe("false 1");
    expect(ejections).toEqual([]);
  });

  test("uses TLS for an http URL if the port is also the TLS port, as Spring Cloud registers it", async () => {
    const { port } = (await serveTls(orders, { names: [] })).address() as AddressInfo;
    const uriSpec = "{scheme}://{address}:{port}";
    await registry.register({ name: "orders", address: "127.0.0.1", port, sslPort: port, uriSpec });
    const body = await viaRequest("http://orders.service/", { dispatcher: trusting() });
    expect(await body()).toBe("orders.service");
  });

  test.for([false, true])("keeps plain text for equal ports without a uriSpec, springCloud %s", async (springCloud) => {
    const port = await listen(createServer((_, response) => void response.end("plain")));
    await registry.register({ name: "orders", address: "127.0.0.1", port, sslPort: port, springCloud });
    const body = await viaRequest("http://orders.service/", { dispatcher: trusting() });
    expect(await body()).toBe("plain");
  });

  test("accepts a certificate for the registered host, also with a stream as the body", async () => {
    await serveTls(host, { at: "localhost" });
    const body = Readable.from([" 1", " 2"], { objectMode: false });
    expect(await read(trusting(), "orders", { method: "POST", body })).toBe("localhost 1 2");
  });

  test("accepts a server that rejects the URL's name during the handshake", async () => {
    await serveTls({ ...address, SNICallback: (_, done) => done(new Error("unknown name")) });
    expect(await read(trusting({ connections: 1 }))).toBe("false");
  });

  const single = () => new Agent({ connections: 1, connect: { ca } });
  test.for<[string, (origin: string) => undici.Dispatcher]>([
    ["an Agent with one connection", single],
    ["a composed Agent with one connection", () => single().compose((dispatch) => dispatch)],
    ["a RetryAgent", () => new RetryAgent(new Agent({ connect: { ca } }))],
    ["a Client", (origin) => new Client(origin, { connect: { ca } })],
  ])("accepts a certificate for the IP address through %s", async ([, open]) => {
    const { port } = (await serveTls(address)).address() as AddressInfo;
    const dispatcher = dispatcherOf({ dispatcher: open(`https://127.0.0.1:${port}`) });
    expect([await read(dispatcher), await read(dispatcher)]).toEqual(["false", "false"]);
  });

  test("rejects a certificate for another name if the Agent has only one connection", async () => {
    await serveTls(stock);
    await expect(read(trusting({ connections: 1 }))).rejects.toMatchObject({ code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  });

  test("accepts a certificate for the IP address with more concurrent requests than connections", async () => {
    const server = await serveTls(address, { names: ["orders", "stock"] });
    let connections = 0;
    server.on("connection", () => void connections++);
    const dispatcher = trusting({ connections: 2 });
    const names = Array.from({ length: 20 }, (_, i) => (i % 2 === 0 ? "orders" : "stock"));
    expect(await Promise.all(names.map((name) => read(dispatcher, name)))).toEqual(names.map(() => "false"));
    // For each service, at most one failed handshake and two connections.
    expect(connections).toBeLessThanOrEqual(6);
  });

  test("rejects all concurrent requests after two handshakes if the certificate is for another name", async () => {
    const server = await serveTls(stock);
    let connections = 0;
    server.on("connection", () => void connections++);
    const dispatcher = trusting({ connections: 2 });
    const codes = Array.from({ length: 5 }, () => read(dispatcher).catch(({ code }) => code as string));
    expect(new Set(await Promise.all(codes))).toEqual(new Set(["ERR_TLS_CERT_ALTNAME_INVALID"]));
    expect(connections).toBe(2);
  });

  test("rejects all concurrent requests after one connect timeout if the handshake hangs", async () => {
    const server = await serveTls({ SNICallback() {} }, { at: "localhost" });
    let connections = 0;
    server.on("connection", () => void connections++);
    const dispatcher = dispatcherOf({ dispatcher: new Agent({ connect: { timeout: 200 } }) });
    const codes = [0, 1].map(() => read(dispatcher).catch(({ code }) => code as string));
    expect(await Promise.all(codes)).toEqual(["UND_ERR_CONNECT_TIMEOUT", "UND_ERR_CONNECT_TIMEOUT"]);
    expect(connections).toBeLessThanOrEqual(1);
  });

  test("sends the other concurrent requests if the server resets both handshakes of the first", async () => {
    const server = await serveTls(address);
    let connections = 0;
    server.on("connection", (socket) => void (++connections <= 2 && socket.destroy()));
    const dispatcher = trusting({ connections: 2 });
    const results = Array.from({ length: 10 }, () => read(dispatcher).catch(() => "failed"));
    expect(await Promise.all(results)).toEqual(["failed", ...Array.from({ length: 9 }, () => "false")]);
  });

  /** Resets the connections with these numbers, counted from 1. */
  function reset(server: Server, ...numbers: number[]): void {
    let connections = 0;
    server.on("connection", (socket) => void (numbers.includes(++connections) && socket.destroy()));
  }
  /** Sends concurrent requests, each on a new connection, and returns the codes of their errors. */
  async function errorsOf(dispatcher: unknown, length: number): Promise<string[]> {
    const results = await Promise.allSettled(Array.from({ length }, () => read(dispatcher, "orders", { reset: true })));
    return results.flatMap((result) => (result.status === "rejected" ? [result.reason.code as string] : []));
  }

  test.for([
    ["the address", address],
    ["the URL's name", orders],
    ["both names", both],
  ] as const)("a reset fails only its own request after a certificate for %s has worked", async ([, certificate]) => {
    const server = await serveTls(certificate);
    const dispatcher = trusting({ connections: 4 });
    const name = await read(dispatcher, "orders", { reset: true });
    reset(server, 1, 2);
    expect(await errorsOf(dispatcher, 10)).toEqual(["ECONNRESET", "ECONNRESET"]);
    expect(await read(dispatcher)).toBe(name);
  });

  test("keeps the name that has worked after an update of the payload", async () => {
    const server = await serveTls(address, { names: [] });
    const { port: sslPort } = server.address() as AddressInfo;
    const registration = await registry.register({ name: "orders", address: "127.0.0.1", sslPort });
    await using view = await registry.discover("orders");
    const dispatcher = trusting();
    await errorsOf(dispatcher, 1);
    await registration.update({ payload: "new" });
    await eventually(() => view.instances[0]?.payload === "new");
    await new Promise(setImmediate);
    reset(server, 2);
    expect(await errorsOf(dispatcher, 1)).toEqual([]);
  });

  test("reports a reset of the first request's second handshake, and sends the other requests", async () => {
    reset(await serveTls(triesUrlNameFirst ? address : orders), 2);
    expect(await errorsOf(trusting({ connections: 4 }), 5)).toEqual(["ECONNRESET"]);
  });

  test("does not keep concurrent requests waiting if the server resets the handshakes of the first two", async () => {
    reset(await serveTls(address), 1, 2, 3, 4);
    expect(await errorsOf(trusting({ connections: 2 }), 6)).toEqual(Array.from({ length: 6 }, () => "ECONNRESET"));
  });

  test("rejects all concurrent requests after two of them have failed with the same error", async () => {
    const server = await serveTls(orders);
    let connections = 0;
    server.on("connection", () => void connections++);
    const dispatcher = dispatcherOf();
    const codes = Array.from({ length: 10 }, () => read(dispatcher).catch(({ code }) => code as string));
    expect(new Set(await Promise.all(codes))).toEqual(new Set(["DEPTH_ZERO_SELF_SIGNED_CERT"]));
    expect(connections).toBe(4);
  });

  test("does not reject a request for the invalid headers of the requests before it", async () => {
    const server = await serveTls(address);
    let connections = 0;
    server.on("connection", (socket) => void (++connections <= 2 && socket.destroy()));
    const dispatcher = trusting();
    const invalid = { headers: { "a b": "c" } };
    const results = [{}, invalid, invalid, {}].map((init) => read(dispatcher, "orders", init).catch(() => "failed"));
    expect(await Promise.all(results)).toEqual(["failed", "failed", "failed", "false"]);
  });

  test("rejects an aborted request while it waits for the handshake of another", async () => {
    const server = await serveTls({ SNICallback() {} }, { at: "localhost" });
    const dispatcher = dispatcherOf({ dispatcher: new Agent({ connect: { timeout: 0 } }) });
    read(dispatcher).catch(() => {});
    const [socket] = await once(server, "connection");
    onTestFinished(() => void socket.destroy());
    const controller = new AbortController();
    const reading = read(dispatcher, "orders", { signal: controller.signal });
    controller.abort();
    await expect(reading).rejects.toBe(controller.signal.reason);
    expect(ejections).toEqual([]);
  });

  test("close() waits for the handshakes that requests still need", async () => {
    const server = await serveTls(address);
    const agent = new Agent({ connect: { ca } });
    const dispatcher = dispatcherOf({ dispatcher: agent });
    const reading = Promise.all([read(dispatcher), read(dispatcher)]);
    const closing = once(server, "connection").then(() => dispatcher.close().then(() => agent.close()));
    expect(await reading).toEqual(["false", "false"]);
    await closing;
  });

  test("prefers the URL's name to the address, except with undici before 7.17", async () => {
    await serveTls(both);
    expect(await read(trusting())).toBe(triesUrlNameFirst ? "orders.service" : "false");
  });

  test("accepts a certificate for the servername of the caller's Agent", async () => {
    await serveTls(stock);
    expect(await read(trusting({ connect: { servername: "stock.service" } }))).toBe("stock.service");
  });

  test("reuses the connection to an instance with a certificate for its address, until the certificate changes", async () => {
    const server = await serveTls(address);
    let connections = 0;
    server.on("connection", () => void connections++);
    const dispatcher = trusting({ connections: 2 });
    for (let i = 0; i < 6; i++) await read(dispatcher);
    // One failed handshake, and the pool's two connections.
    expect(connections).toBeLessThanOrEqual(3);
    await Promise.all([0, 1].map(() => read(dispatcher, "orders", { reset: true })));
    server.setSecureContext(orders);
    expect(await read(dispatcher)).toBe("orders.service");
  });

  test("sends each service's name if two services share an address", async () => {
    const SNICallback: ServerOptions["SNICallback"] = (name, done) =>
      done(null, createSecureContext(name === "stock.service" ? stock : orders));
    await serveTls({ SNICallback }, { names: ["orders", "stock"] });
    const dispatcher = trusting();
    const names = ["orders", "stock", "orders", "stock"];
    const expected = names.map((name) => `${name}.service`);
    expect(await Promise.all(names.map((name) => read(dispatcher, name)))).toEqual(expected);
    for (const name of names) expect(await read(dispatcher, name)).toBe(`${name}.service`);
  });

  test("rejects the certificate of another service, even if a connection to that service is open", async () => {
    await serveTls(stock, { names: ["orders", "stock"] });
    const dispatcher = trusting();
    await read(dispatcher, "stock");
    await expect(read(dispatcher)).rejects.toMatchObject({
      code: "ERR_TLS_CERT_ALTNAME_INVALID",
      host: "orders.service",
    });
    expect(ejections).toHaveLength(1);
  });

  test("rejects a certificate for the URL's name from an unknown authority", async () => {
    await serveTls(orders);
    await expect(read(dispatcherOf())).rejects.toMatchObject({ code: "DEPTH_ZERO_SELF_SIGNED_CERT" });
  });
});
