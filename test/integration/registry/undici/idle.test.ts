import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { timers } from "@quorate/core/internal";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher, type ServiceDispatcher } from "@quorate/registry/undici";
import { EmbeddedServer } from "@quorate/testing";
import { Agent, request } from "undici";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../support/eventually.ts";
import { HttpBackend } from "../../../support/network/http-backend.ts";

let server: EmbeddedServer;
let client: Client;
let backend: HttpBackend;
let registry: ServiceRegistry;
let dispatcher: ServiceDispatcher;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  // Only the dispatcher closes connections during a test.
  backend = await HttpBackend.listen("a", { keepAliveTimeout: 300_000 });
  registry = new ServiceRegistry(client);
  dispatcher = createDispatcher(registry);
  await register("orders");
});

afterEach(async () => {
  vi.restoreAllMocks();
  server.thaw();
  await dispatcher.destroy();
  await client.close();
  await backend.close();
  await server.close();
});

function entry(name: string, port = backend.port): string {
  return JSON.stringify({ name, id: "a", address: "127.0.0.1", port, serviceType: "STATIC" });
}

async function register(name: string): Promise<void> {
  await client.create(`/services/${name}/a`, entry(name), { parents: true });
}

/** Resolves with the response's body or the error's code. */
function get(name: string, path = "/"): Promise<string> {
  return request(`http://${name}.service${path}`, { dispatcher }).then(
    ({ body }) => body.text(),
    (error: { code: string }) => error.code,
  );
}

function names(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `name-${index}`);
}

/** Returns a function that lists the services whose views are open. */
function trackViews(): () => string[] {
  const discover = vi.spyOn(registry, "discover");
  return () =>
    discover.mock.settledResults.flatMap(({ type, value }) =>
      type === "fulfilled" && !value.closed ? value.name : [],
    );
}

describe("the dispatcher's views", () => {
  test("are limited to 64 for names that do not exist, and those names displace no service", async () => {
    const open = trackViews();
    await get("orders");
    const watches = server.stats.watches;
    expect(new Set(await Promise.all(names(300).map((name) => get(name))))).toEqual(new Set(["NO_INSTANCE"]));
    await eventually(() => expect(open()).toHaveLength(65));
    await eventually(() => expect(server.stats.watches).toBeLessThanOrEqual(watches + 64));
    expect(open()).toContain("orders");
    await register("name-0");
    await eventually(async () => (await get("name-0")) === "a");
  });

  test("stay open for a request that waits for discovery, while other requests are aborted", async () => {
    await get("other");
    server.freeze();
    const waiting = get("orders");
    for (const name of ["orders", ...names(100)]) {
      const signal = AbortSignal.abort();
      await expect(request(`http://${name}.service/`, { dispatcher, signal })).rejects.toBe(signal.reason);
    }
    server.thaw();
    expect(await waiting).toBe("a");
  });

  test("are limited to 128 idle services after a minute, except for those with a request in flight", async () => {
    const open = trackViews();
    const setTimeout = vi.spyOn(timers, "setTimeout");
    const hanging = get("orders", "/hang");
    await eventually(() => backend.hanging.length === 1);
    await Promise.all(names(140).map(register));
    for (const name of names(140)) expect(await get(name)).toBe("a");
    const sweep = (): void => setTimeout.mock.calls.findLast(([, delayMs]) => delayMs === 60_000)?.[0]();
    sweep();
    await client.sync("/");
    expect(open()).toHaveLength(141);

    const now = vi.spyOn(timers.performance, "now").mockReturnValueOnce(timers.performance.now() + 60_000);
    sweep();
    now.mockRestore();
    await eventually(() => expect(open()).toEqual(["orders", ...names(140).slice(12)]));
    backend.hanging[0]?.end("late");
    expect(await hanging).toBe("late");
    expect(await get("name-0")).toBe("a");
  });

  test("are limited to 512 idle services, however recently they were used", async () => {
    const open = trackViews();
    await Promise.all(names(520).map(register));
    for (const name of names(520)) expect(await get(name)).toBe("a");
    await eventually(() => expect(open()).toEqual(names(520).slice(8)));
  });

  test("write no snapshot file for a name that does not exist", async () => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-dispatcher-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    dispatcher = createDispatcher(registry, { snapshotFile: join(directory, "s") });
    expect([await get("orders"), await get("other")]).toEqual(["a", "NO_INSTANCE"]);
    await dispatcher.close();
    expect((await readdir(directory)).sort()).toEqual(["s", "s.orders"]);
  });
});

describe("the dispatcher's pools", () => {
  test.for<[string, () => Promise<unknown>]>([
    ["is removed", () => client.delete("/services/orders/a")],
    ["changes its address", () => client.set("/services/orders/a", entry("orders", backend.port + 1))],
  ])("close when their instance %s", async ([, depart]) => {
    await get("orders");
    expect(await backend.connections()).toBe(1);
    await depart();
    await eventually(async () => (await backend.connections()) === 0);
  });

  async function departDuringRequest(): Promise<{ readonly outcome: Promise<string> }> {
    const outcome = get("orders", "/hang");
    await eventually(() => backend.hanging.length === 1);
    await client.delete("/services/orders/a");
    await eventually(async () => (await get("orders")) === "NO_INSTANCE");
    return { outcome };
  }

  test("close only after the requests in flight to a departed instance have ended", async () => {
    const { outcome } = await departDuringRequest();
    backend.hanging[0]?.end("late");
    expect(await outcome).toBe("late");
    await eventually(async () => (await backend.connections()) === 0);
    await register("orders");
    await eventually(async () => (await get("orders")) === "a");
  });

  test("abort a request in flight to a departed instance on destroy()", async () => {
    const { outcome } = await departDuringRequest();
    await dispatcher.destroy();
    expect(await outcome).toBe("UND_ERR_DESTROYED");
  });

  test("close after their last connection or a failure to connect", async () => {
    const close = vi.spyOn(Agent.prototype, "close");
    const closedAgents = (): number => new Set(close.mock.contexts).size;
    const url = "http://orders.service/";
    await (await request(url, { dispatcher })).body.text();
    expect(closedAgents()).toBe(0);
    await backend.close();
    await eventually(() => closedAgents() === 1);
    await expect(request(url, { dispatcher })).rejects.toMatchObject({ code: "ECONNREFUSED" });
    await eventually(() => closedAgents() === 2);
  });

  test("reject a request to a host that is not a service after close()", async () => {
    await dispatcher.close();
    await expect(request(`http://127.0.0.1:${backend.port}/`, { dispatcher })).rejects.toMatchObject({
      code: "UND_ERR_DESTROYED",
    });
  });
});
