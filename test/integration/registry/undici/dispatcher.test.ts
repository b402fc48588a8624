import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry, sticky } from "@quorate/registry";
import { createDispatcher, type ServiceDispatcher } from "@quorate/registry/undici";
import { Agent, getGlobalDispatcher, request, setGlobalDispatcher, fetch as undiciFetch } from "undici";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../../../support/eventually.ts";
import { failureOf } from "../../../support/failures.ts";
import { HttpBackend } from "../../../support/network/http-backend.ts";
import { refusingPort } from "../../../support/network/refusing-port.ts";

const { members } = inject("zookeeper");
let client: Client;
let registry: ServiceRegistry;
let dispatcher: ServiceDispatcher;
const backends: HttpBackend[] = [];

beforeEach(async () => {
  client = await connect(members[0] as string);
  registry = new ServiceRegistry(client, { basePath: `/registry-${randomUUID()}` });
  dispatcher = createDispatcher(registry);
});

afterEach(async () => {
  await dispatcher.close();
  await client.close();
  for (const backend of backends.splice(0)) await backend.close();
});

/** Closed after the test. */
async function listening(name: string): Promise<HttpBackend> {
  const backend = await HttpBackend.listen(name);
  backends.push(backend);
  return backend;
}

/** Starts backends and registers them as instances of `orders`. */
async function serving(...names: readonly string[]): Promise<HttpBackend[]> {
  const started = await Promise.all(names.map(listening));
  await Promise.all(
    started.map(({ name, port }) => registry.register({ name: "orders", id: name, address: "127.0.0.1", port })),
  );
  return started;
}

/** The global `fetch` and undici's `fetch` accept a dispatcher in the same way. */
type Fetch = (url: string, init?: object) => Promise<{ status: number; text(): Promise<string> }>;
const fetches: [string, Fetch][] = [
  ["the global fetch", fetch as Fetch],
  ["undici's fetch", undiciFetch as Fetch],
];

describe.each(fetches)("%s", (_name, anyFetch) => {
  const get = async (path: string, init: object = {}): Promise<string> =>
    (await anyFetch(`http://orders.service${path}`, { dispatcher, ...init })).text();

  test("sends requests round-robin, with their path, query, method and body", async () => {
    const [a, b] = (await serving("a", "b")) as [HttpBackend, HttpBackend];
    const responses = [
      await get("/orders/1?x=1"),
      await get("/orders/2"),
      await get("/orders/3"),
      await get("/orders/4"),
    ];
    expect(responses.sort()).toEqual(["a", "a", "b", "b"]);
    expect([...a.seen, ...b.seen].sort()).toEqual([
      "GET /orders/1?x=1",
      "GET /orders/2",
      "GET /orders/3",
      "GET /orders/4",
    ]);
    await get("/new", { method: "POST", body: "hello" });
    expect([...a.seen, ...b.seen]).toContain("POST /new hello");
  });

  test("retries on another instance if the connection is refused", async () => {
    await dispatcher.close();
    dispatcher = createDispatcher(registry, { ejection: { failures: 1 } });
    const [a] = (await serving("a")) as [HttpBackend];
    await using closedPort = await refusingPort();
    await registry.register({ name: "orders", id: "gone", address: "127.0.0.1", port: closedPort.port });
    for (let i = 0; i < 6; i++) expect(await get("/", { method: "POST", body: `${i}` })).toBe("a");
    expect(a.seen).toEqual([0, 1, 2, 3, 4, 5].map((i) => `POST / ${i}`));
  });

  test("ejects an instance that responds with 503, and does not resend its requests", async () => {
    const [a, b] = (await serving("a", "b")) as [HttpBackend, HttpBackend];
    a.status = 503;
    for (let i = 0; i < 30; i++) await get("/");
    expect(a.seen.length).toBe(5);
    expect(b.seen.length).toBe(25);
  });

  test("counts a connection that breaks during the response as a failure", async () => {
    await dispatcher.close();
    dispatcher = createDispatcher(registry, { ejection: { failures: 1 } });
    const [a, b] = (await serving("a", "b")) as [HttpBackend, HttpBackend];
    await expect(get("/break")).rejects.toThrow();
    const [broken, healthy] = a.seen.length > 0 ? [a, b] : [b, a];
    for (let i = 0; i < 4; i++) expect(await get("/")).toBe(healthy.name);
    expect(broken.seen).toEqual(["GET /break"]);
  });

  test("does not count an aborted request as a failure", async () => {
    await dispatcher.close();
    dispatcher = createDispatcher(registry, { ejection: { failures: 1 } });
    const [a, b] = (await serving("a", "b")) as [HttpBackend, HttpBackend];
    for (let i = 0; i < 2; i++) {
      const controller = new AbortController();
      const waiting = get("/hang", { signal: controller.signal });
      await eventually(() => a.seen.length + b.seen.length > i);
      controller.abort();
      await expect(waiting).rejects.toMatchObject({ name: "AbortError" });
    }
    expect(new Set([await get("/"), await get("/")])).toEqual(new Set(["a", "b"]));
  });

  test("rejects with NO_INSTANCE until an instance registers", async () => {
    await expect(get("/")).rejects.toMatchObject({ cause: { code: "NO_INSTANCE" } });
    await serving("a");
    await eventually(async () => (await get("/").catch(() => "")) === "a");
  });

  test("rejects with the connection error if every instance is down", async () => {
    await using closedPort = await refusingPort();
    await registry.register({ name: "orders", address: "127.0.0.1", port: closedPort.port });
    await expect(get("/")).rejects.toMatchObject({ cause: { code: "ECONNREFUSED" } });
  });

  test("passes requests for other hosts through", async () => {
    const backend = await listening("plain");
    const response = await anyFetch(`http://127.0.0.1:${backend.port}/x`, { dispatcher });
    expect(await response.text()).toBe("plain");
  });
});

describe("ServiceDispatcher", () => {
  test("still sends the request if keyOf or isFailure throws", async () => {
    await serving("a");
    const failing = (): never => {
      throw new Error("broken");
    };
    await using fragile = createDispatcher(registry, { keyOf: failing, isFailure: failing });
    for (let i = 0; i < 2; i++) {
      const { statusCode, body } = await request("http://orders.service/", { dispatcher: fragile });
      expect([statusCode, await body.text()]).toEqual([200, "a"]);
    }
  });

  test("works with undici's request() and as the global dispatcher", async () => {
    await serving("a");
    const { body } = await request("http://orders.service/x", { dispatcher });
    expect(await body.text()).toBe("a");
    const before = getGlobalDispatcher();
    setGlobalDispatcher(dispatcher);
    try {
      expect(await (await fetch("http://orders.service/y")).text()).toBe("a");
      expect(await (await undiciFetch("http://orders.service/z")).text()).toBe("a");
    } finally {
      setGlobalDispatcher(before);
    }
    const own = await dispatcher.request({ origin: "http://orders.service", path: "/own", method: "GET" });
    expect(await own.body.text()).toBe("a");
  });

  test("picks up new instances, skips drained ones and prefixes the path from uriSpec", async () => {
    const [a, b] = (await serving("a", "b")) as [HttpBackend, HttpBackend];
    const getText = async (): Promise<string> => (await undiciFetch("http://orders.service/x", { dispatcher })).text();
    await getText();
    const c = await listening("c");
    const registration = await registry.register({
      name: "orders",
      address: "127.0.0.1",
      port: c.port,
      uriSpec: "{scheme}://{address}:{port}/base/",
    });
    await eventually(async () => (await getText()) === "c");
    expect(c.seen).toEqual(["GET /base/x"]);
    await registration.update({ enabled: false });
    await eventually(async () => {
      const before = c.seen.length;
      for (let i = 0; i < 4; i++) await getText();
      return c.seen.length === before;
    });
    expect(a.seen.length + b.seen.length).toBeGreaterThan(4);
  });

  test("honors the keyOf, suffix and isFailure options", async () => {
    await dispatcher.close();
    dispatcher = createDispatcher(registry, {
      strategy: sticky(),
      keyOf: ({ path }) => path,
      suffix: ".internal",
      isFailure: (status) => status === 418,
      ejection: { failures: 1 },
    });
    const [a, b, c] = (await serving("a", "b", "c")) as [HttpBackend, HttpBackend, HttpBackend];
    const getText = async (path: string): Promise<string> =>
      (await undiciFetch(`http://orders.internal${path}`, { dispatcher })).text();
    const first = await getText("/1");
    for (let i = 0; i < 4; i++) expect(await getText("/1")).toBe(first);
    const bound = [a, b, c].find(({ name }) => name === first) ?? expect.fail("none");
    bound.status = 500;
    await getText("/1");
    expect(await getText("/1")).toBe(first);
    bound.status = 418;
    await getText("/1");
    expect(await getText("/1")).not.toBe(first);
  });

  test("close() rejects later requests and leaves a caller-supplied dispatcher open", async () => {
    await serving("a");
    const agent = new Agent();
    const given = createDispatcher(registry, { dispatcher: agent });
    expect(await (await undiciFetch("http://orders.service/", { dispatcher: given })).text()).toBe("a");
    await given.close();
    await given.close();
    await expect(undiciFetch("http://orders.service/", { dispatcher: given })).rejects.toMatchObject({
      cause: { code: "CLOSED" },
    });
    expect(agent.closed).toBe(false);
    await agent.close();
    const destroyed = createDispatcher(registry);
    await destroyed.destroy();
    await new Promise<void>((resolve) => void createDispatcher(registry).close(resolve));
    await new Promise<void>((resolve) => void createDispatcher(registry).destroy(null, resolve));
    expect(await failureOf(() => createDispatcher(registry, { attempts: 0 }))).toMatchObject({
      code: "INVALID_ARGUMENT",
    });
  });
});
