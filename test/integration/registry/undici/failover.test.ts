import { fork } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import dns from "node:dns";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net, { type AddressInfo } from "node:net";
import tls from "node:tls";
import { Worker } from "node:worker_threads";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry, weighted } from "@quorate/registry";
import { createDispatcher, type DispatcherOptions } from "@quorate/registry/undici";
import { EmbeddedServer } from "@quorate/testing";
import * as undici from "undici";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { refusingPort } from "../../../support/network/refusing-port.ts";
import { skipWithout } from "../../../support/process/platform.ts";
import { certificateFor } from "../../../support/security/certificates.ts";
import { sleep } from "../../../support/sleep.ts";

/** Longer than the dispatcher's limit for a TCP handshake, and shorter than undici's connect timeout. */
const delayMs = 1_600;
const loopback = "127.0.0.1";

let server: EmbeddedServer;
let client: Client;
let registry: ServiceRegistry;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  registry = new ServiceRegistry(client);
});

afterEach(async () => {
  vi.restoreAllMocks();
  await client.close();
  await server.close();
});

async function listen(listener: net.Server): Promise<number> {
  onTestFinished(() => void listener.close());
  await once(listener.listen(0, loopback), "listening");
  return (listener.address() as AddressInfo).port;
}

function healthyPort(body = "healthy"): Promise<number> {
  return listen(http.createServer((_, response) => response.end(body)));
}

/** Calls `listener` each time that undici has started to connect to the port. */
function onConnecting(port: number, listener: () => void): void {
  const onMessage = (message: unknown): void => {
    if (Number((message as { connectParams: { port: string } }).connectParams.port) === port) queueMicrotask(listener);
  };
  subscribe("undici:client:beforeConnect", onMessage);
  onTestFinished(() => void unsubscribe("undici:client:beforeConnect", onMessage));
}

/** A server that drops SYNs for `delayMs` after undici's first one: its thread is blocked, and its backlog is full. */
async function slowPort(certificate?: tls.SecureContextOptions): Promise<number> {
  skipWithout("a full backlog that drops SYNs");
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const program = `
    const { parentPort, workerData: { gate, certificate } } = require("node:worker_threads");
    const { createServer } = require(certificate ? "node:https" : "node:http");
    const server = createServer({ ...certificate }, (_, response) => response.end("slow"));
    server.listen({ port: 0, host: "${loopback}", backlog: 1 }, () => {
      parentPort.postMessage(server.address().port);
      Atomics.wait(gate, 0, 0);
    });`;
  const worker = new Worker(program, { eval: true, workerData: { gate, certificate } });
  const [port] = (await once(worker, "message")) as [number];
  const backlog = [net.connect(port, loopback), net.connect(port, loopback)];
  onTestFinished(async () => {
    for (const socket of backlog) socket.destroy();
    await worker.terminate();
  });
  await Promise.any(backlog.map((socket) => once(socket, "connect")));
  onConnecting(port, () => setTimeout(() => setImmediate(() => Atomics.notify(gate, 0)), delayMs));
  return port;
}

/** Resolves every name to the loopback address. */
function mockLookup(afterMs: number): void {
  const { lookup } = dns;
  const delayed = (_: string, ...rest: unknown[]) =>
    setTimeout(() => Reflect.apply(lookup, dns, [loopback, ...rest]), afterMs);
  vi.spyOn(dns, "lookup").mockImplementation(delayed as never);
}

async function register(port: number, address = loopback): Promise<void> {
  await registry.register({ name: "orders", address, port });
}

function open(options: DispatcherOptions = {}): undici.Dispatcher {
  const dispatcher = createDispatcher(registry, options);
  onTestFinished(() => dispatcher.destroy());
  return dispatcher;
}

async function get(dispatcher: undici.Dispatcher, url = "http://orders.service/", options = {}): Promise<string> {
  return (await undici.request(url, { dispatcher, ...options })).body.text();
}

/** Starts a request at each of two instances, and resolves with the sorted bodies. */
async function getBoth(dispatcher = open()): Promise<string[]> {
  return (await Promise.all([get(dispatcher), get(dispatcher)])).sort();
}

test.for([loopback, "orders.test"])(
  "request() tries another instance if the TCP handshake with %s exceeds 1.2 s",
  async (address) => {
    await register(await slowPort(), address);
    await register(await healthyPort());
    mockLookup(0);
    expect(await getBoth()).toEqual(["healthy", "healthy"]);
  },
);

test("request() waits for a slow TCP handshake with the last instance", async () => {
  await register(await slowPort());
  await register(await slowPort());
  expect(await get(open())).toBe("slow");
});

test("request() waits for a slow TCP handshake in the last of its attempts", async () => {
  await register(await slowPort());
  await register(await healthyPort());
  expect(await getBoth(open({ attempts: 1 }))).toEqual(["healthy", "slow"]);
});

test("request() waits for a slow TCP handshake through the user's own dispatcher", async () => {
  const dispatcher = new undici.Agent();
  onTestFinished(() => dispatcher.destroy());
  await register(await slowPort());
  await register(await healthyPort());
  expect(await getBoth(open({ dispatcher }))).toEqual(["healthy", "slow"]);
});

test("request() waits for a slow TCP handshake with a host that is not a service", async () => {
  expect(await get(open(), `http://${loopback}:${await slowPort()}/`)).toBe("slow");
});

test("request() waits for a slow TCP handshake with the target of a redirect", async () => {
  const location = `http://${loopback}:${await slowPort()}/`;
  const port = await listen(http.createServer((_, response) => response.writeHead(302, { location }).end()));
  await register(port);
  await register(port, "orders.test");
  mockLookup(0);
  // Only the Agent of undici 6 follows redirects itself.
  const dispatcher = "createRedirectInterceptor" in undici ? open() : open().compose(undici.interceptors.redirect());
  expect(await get(dispatcher, undefined, { maxRedirections: 1 })).toBe("slow");
});

test("request() waits for a slow DNS lookup although another instance is available", async () => {
  await register(await healthyPort("slow"), "orders.test");
  await register(await healthyPort());
  mockLookup(delayMs);
  expect(await getBoth()).toEqual(["healthy", "slow"]);
});

test("request() waits for a slow TLS handshake although another instance is available", async () => {
  const silent = net.createServer();
  await registry.register({ name: "orders", address: loopback, sslPort: await listen(silent) });
  await register(await healthyPort());
  const wasOpen = once(silent, "connection").then(async ([socket]) => {
    socket.resume();
    await sleep(delayMs);
    const { readable } = socket;
    silent.close();
    socket.destroy();
    return readable;
  });
  await getBoth();
  expect(await wasOpen).toBe(true);
});

test("request() keeps a connection that was established while the event loop was blocked", async () => {
  const port = await healthyPort("kept");
  await register(port);
  await register(await healthyPort());
  onConnecting(port, () => setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs)));
  expect(await getBoth()).toEqual(["healthy", "kept"]);
});

test("request() waits for a slow TCP handshake if the other instance has weight 0", async () => {
  const port = await slowPort();
  await register(port);
  await register(await healthyPort());
  expect(await get(open({ strategy: weighted((instance) => Number(instance.port === port)) }))).toBe("slow");
});

test("request() tries another instance although a request that cannot is waiting for the same host", async () => {
  const port = await slowPort();
  await register(port);
  await register(await healthyPort());
  const dispatcher = open();
  const bodies = await Promise.all([getBoth(dispatcher), get(dispatcher, `http://${loopback}:${port}/`)]);
  expect(bodies).toEqual([["healthy", "healthy"], "slow"]);
});

test("close() waits for a slow TCP handshake", async () => {
  const port = await slowPort();
  await register(port);
  await register(await healthyPort());
  const dispatcher = open();
  onConnecting(port, () => setImmediate(() => void dispatcher.close()));
  expect(await getBoth(dispatcher)).toEqual(["healthy", "slow"]);
});

test("request() tries another instance for all HTTPS requests that wait for one slow TCP handshake", async () => {
  const certificate = await certificateFor("orders.service");
  // The default agents have no option for a certificate authority.
  const connectTls = tls.connect;
  const trusting = (options: tls.ConnectionOptions) => connectTls({ ...options, ca: certificate.cert });
  vi.spyOn(tls, "connect").mockImplementation(trusting as never);
  const healthy = https.createServer(certificate, (_, response) => response.end("healthy"));
  for (const sslPort of [await slowPort(certificate), await listen(healthy)]) {
    await registry.register({ name: "orders", address: loopback, sslPort });
  }
  const dispatcher = open();
  // With a server name, the requests wait in undici's queue, as they do after an instance's first response.
  const call = () => get(dispatcher, "https://orders.service/", { servername: "orders.service" });
  expect(new Set(await Promise.all(Array.from({ length: 8 }, call)))).toEqual(new Set(["healthy"]));
});

/** A dispatcher that picks the instance with this port only if there is no other. */
function openAvoiding(port: number): undici.Dispatcher {
  return open({
    strategy: (candidates) =>
      Math.max(
        0,
        candidates.findIndex((each) => each.port !== port),
      ),
  });
}

test("request() returns to a slow TCP handshake if the other instance refuses the connection", async () => {
  await using crashed = await refusingPort();
  await register(crashed.port);
  await register(await slowPort());
  const dispatcher = openAvoiding(crashed.port);
  expect(await getBoth(dispatcher)).toEqual(["slow", "slow"]);
});

test("request() leaves a slow TCP handshake for an instance that has recovered from a failed connection", async () => {
  const port = await healthyPort();
  await register(port, "orders.test");
  await using orders = await registry.discover("orders");
  const dispatcher = openAvoiding(port);
  mockLookup(0);
  const failing = (_: string, __: unknown, callback: (error: Error) => void) =>
    setImmediate(callback, new Error("no address"));
  vi.mocked(dns.lookup).mockImplementationOnce(failing as never);
  await expect(get(dispatcher)).rejects.toThrow("no address");
  await register(await slowPort());
  await orders.waitFor({ atLeast: 2 });
  expect(await get(dispatcher)).toBe("healthy");
});

test.for(["https", "wss"])("request() for %s rejects if the only uriSpec has no TLS", async (scheme) => {
  const uriSpec = "http://{address}:{port}";
  await registry.register({ name: "orders", address: loopback, sslPort: await healthyPort(), uriSpec });
  const dispatcher = open();
  expect(await get(dispatcher)).toBe("healthy");
  const response = dispatcher.request({ origin: `${scheme}://orders.service`, path: "/", method: "GET" });
  await expect(response).rejects.toMatchObject({ code: "INVALID_ARGUMENT", message: expect.stringContaining("TLS") });
});

test("request() reaches a healthy host after all node:cluster workers of another were killed", async () => {
  const primary = fork(new URL("../../../support/network/http-cluster.mjs", import.meta.url), { execArgv: [] });
  onTestFinished(() => void primary.kill());
  const [workerPorts] = (await once(primary, "message")) as [number[]];
  const port = await healthyPort();
  for (const each of [...workerPorts, port]) await register(each);
  const dispatcher = openAvoiding(port);
  expect(await get(dispatcher)).toBe("worker");
  primary.disconnect();
  await once(primary, "exit");
  expect(await getBoth(dispatcher)).toEqual(["healthy", "healthy"]);
});

test.for(["https://{address}:{port}", "tcp://{address}:{port}", "{unknown}"])(
  "request() reaches a healthy host if four entries with the uriSpec %s fail",
  async (uriSpec) => {
    const resetting = await listen(net.createServer((socket) => socket.resetAndDestroy()));
    for (let i = 0; i < 4; i++)
      await registry.register({ name: "orders", address: loopback, port: resetting, uriSpec });
    const port = await healthyPort();
    await register(port);
    expect(await get(openAvoiding(port))).toBe("healthy");
  },
);

test("request() tries another worker of the only host after a reset in the TLS handshake", async () => {
  const certificate = await certificateFor("orders.service");
  const healthy = https.createServer(certificate, (_, response) => response.end("healthy"));
  let count = 0;
  const port = await listen(
    net.createServer((socket) => (count++ === 0 ? socket.resetAndDestroy() : healthy.emit("connection", socket))),
  );
  await register(port);
  await register(port);
  const dispatcher = new undici.Agent({ connect: { ca: certificate.cert } });
  onTestFinished(() => dispatcher.destroy());
  expect(await get(open({ dispatcher }), "https://orders.service/", { servername: "orders.service" })).toBe("healthy");
});

test("request() waits for a slow TCP handshake if all instances share the address", async () => {
  const port = await slowPort();
  await register(port);
  await register(port);
  expect(await get(open())).toBe("slow");
});

test("request() with a wrong content-length ejects no instance", async () => {
  for (const body of ["a", "b"]) await register(await healthyPort(body));
  const dispatcher = open({ ejection: { failures: 1 } });
  const wrong = { method: "POST", body: "x", headers: { "content-length": "2" } };
  await expect(get(dispatcher, undefined, wrong)).rejects.toThrow("content-length");
  expect(await getBoth(dispatcher)).toEqual(["a", "b"]);
});
