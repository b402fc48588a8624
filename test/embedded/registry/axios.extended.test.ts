import { once } from "node:events";
import http, { type RequestListener } from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import axios from "axios";
import { Agent } from "undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { testLogger } from "../../support/logger.ts";
import { refusingPort } from "../../support/network/refusing-port.ts";
import { certificateFor, type KeyPair } from "../../support/security/certificates.ts";
import { zookeeperForTest } from "../../support/zookeeper.ts";

const address = "127.0.0.1";
const echo: RequestListener = (request, response) => void request.pipe(response);
const hang: RequestListener = () => {};

function respondWith(status: number): RequestListener {
  return (_, response) => void response.writeHead(status).end();
}

/** Starts an instance of `orders` for each listener, and sets up axios as the manual does. One failure ejects. */
async function start(listeners: readonly RequestListener[], tls?: KeyPair) {
  const { open } = await zookeeperForTest({ checkLeaks: false });
  const ejections: string[] = [];
  const warn = (message: string): void => void (message.includes("ejecting") && ejections.push(message));
  const registry = new ServiceRegistry(await open({ logger: testLogger({ warn }) }));
  async function add(listener: RequestListener) {
    const server: http.Server = tls ? https.createServer(tls, listener) : http.createServer(listener);
    await once(server.listen(0, address), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    const { port } = server.address() as AddressInfo;
    const instance = { server, client: await open(), requests: 0, connections: 0 };
    server.on("request", () => instance.requests++).on("connection", () => instance.connections++);
    await new ServiceRegistry(instance.client).register({
      name: "orders",
      address,
      ...(tls ? { sslPort: port } : { port }),
    });
    return instance;
  }
  const instances = await Promise.all(listeners.map(add));
  const agent = tls && new Agent({ connect: { ca: tls.cert } });
  const ejection = { failures: 1, maxFraction: 1, ejectionMs: 300_000 };
  const dispatcher = createDispatcher(registry, { ejection, ...(agent && { dispatcher: agent }) });
  onTestFinished(async () => void (await Promise.all([dispatcher.destroy(), agent?.destroy()])));
  const baseURL = `${tls ? "https" : "http"}://orders.service`;
  const orders = axios.create({ baseURL, adapter: "fetch", fetchOptions: { dispatcher } });
  return { registry, orders, instances, ejections, add, requests: () => instances.map(({ requests }) => requests) };
}

test("axios spreads its requests evenly, and reuses connections", async () => {
  const { orders, instances, requests } = await start([echo, echo, echo]);
  for (let call = 0; call < 30; call++) await orders.get("/");
  expect(requests()).toEqual([10, 10, 10]);
  for (const { connections } of instances) expect(connections).toBeLessThan(10);
});

const body = "x".repeat(200_000);

test.for([
  ["a GET", () => ({}), ""],
  ["a POST", () => ({ method: "POST", data: body }), body],
  ["a streamed upload", () => ({ method: "POST", data: Readable.from([Buffer.from(body)]) }), body],
] as const)("axios sends %s to another instance after a refused connection", async ([, config, expected]) => {
  const { registry, orders, ejections } = await start([echo]);
  await using refusing = await refusingPort();
  await registry.register({ name: "orders", address, port: refusing.port });
  for (let call = 0; call < 2; call++) expect((await orders("/", config())).data).toBe(expected);
  expect(ejections).toHaveLength(1);
});

test.for([
  ["stops", 503, [1, 5]],
  ["keeps", 404, [3, 3]],
] as const)("axios %s calling an instance that responds with %i", async ([, status, expected]) => {
  const { orders, requests } = await start([respondWith(status), echo]);
  for (let call = 0; call < 6; call++) await orders.get("/").catch((error) => expect(error).toMatchObject({ status }));
  expect(requests()).toEqual(expected);
});

test("the timeout of axios ejects a hung instance", async () => {
  const { orders, ejections, requests } = await start([hang, hang]);
  // The test fires the timer of axios, so that the timeout cannot pass before the request has arrived.
  const timeout = 654_321;
  using timers = vi.spyOn(globalThis, "setTimeout");
  const result = orders.get("/", { timeout }).catch((error: unknown) => error);
  await eventually(() => expect(requests()).toContain(1));
  const expire = timers.mock.calls.find(([, delay]) => delay === timeout)?.[0];
  expect(expire).toBeDefined();
  expire?.();
  expect(await result).toMatchObject({ code: "ETIMEDOUT" });
  expect(ejections).toHaveLength(1);
});

test.for([0, 1_200])("a request of axios ejects no instance if the caller cancels it after %i ms", async (delayMs) => {
  const user = new AbortController();
  const cancel = (): void => void setTimeout(() => user.abort(), delayMs);
  const { orders, ejections } = await start([cancel, cancel]);
  await expect(orders.get("/", { signal: user.signal })).rejects.toMatchObject({ code: "ERR_CANCELED" });
  expect(ejections).toEqual([]);
});

test("axios loses no request while a new instance replaces one that shuts down", async () => {
  const held: http.ServerResponse[] = [];
  const { registry, orders, instances, add } = await start([(_, response) => void held.push(response)]);
  await using view = await registry.discover("orders");
  const inFlight = orders.post("/").catch((error: unknown) => error);
  await eventually(() => expect(held).toHaveLength(1));
  await add(echo);
  await eventually(() => expect(view.instances).toHaveLength(2));
  const stopped = instances.map(({ client, server }) => client.shutdown({ httpServers: [server], minDurationMs: 0 }));
  await eventually(() => expect(view.instances.filter(({ enabled }) => enabled)).toHaveLength(1));
  for (const data of ["a", "b"]) expect(await orders.post("/", data)).toMatchObject({ data });
  held[0]?.end("old");
  expect(await inFlight).toMatchObject({ data: "old" });
  await Promise.all(stopped);
});

test("axios keeps the Authorization header after a relative redirect", async () => {
  const moved: RequestListener = ({ url, headers }, response) => {
    if (url === "/old") response.writeHead(307, { location: "/new" }).end();
    else response.end(headers.authorization);
  };
  const { orders } = await start([moved, moved]);
  expect((await orders.get("/old", { headers: { authorization: "Bearer sample" } })).data).toBe("Bearer sample");
});

test("axios accepts a certificate for the service's name", async () => {
  const { orders } = await start([echo], await certificateFor("orders.service"));
  expect((await orders.post("/", "a")).data).toBe("a");
});
