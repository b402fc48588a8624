import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher, type ServiceDispatcher } from "@quorate/registry/undici";
import { fetch } from "undici";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { testLogger } from "../../support/logger.ts";
import { HttpBackend } from "../../support/network/http-backend.ts";

const { members } = inject("zookeeper");
const warnings: string[] = [];
const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
let client: Client;
let registry: ServiceRegistry;
let dispatcher: ServiceDispatcher;
const backends: HttpBackend[] = [];

beforeEach(async () => {
  client = await connect(members[0] as string, { logger });
  registry = new ServiceRegistry(client, { basePath: `/registry-${randomUUID()}` });
  dispatcher = createDispatcher(registry);
});

afterEach(async () => {
  await dispatcher.close();
  await client.close();
  for (const backend of backends.splice(0)) await backend.close();
  warnings.length = 0;
});

/** Registers one instance of this service, which responds with the service's name. */
async function serve(name: string): Promise<AsyncDisposable> {
  const backend = await HttpBackend.listen(name);
  backends.push(backend);
  return registry.register({ name, address: "127.0.0.1", port: backend.port });
}

async function get(host: string, through = dispatcher): Promise<string> {
  return (await fetch(`http://${host}/`, { dispatcher: through })).text();
}

describe("the dispatcher finds a service by its host name", () => {
  test.for(["Orders", "ORDER_SERVICE", "com.example.Orders", "orders-V2~a", "Straße", "注文", "cafe\u0301", "xn--9ca"])(
    "for the name %s, in any case",
    async (name) => {
      await serve(name);
      expect(await get(`${name}.service`)).toBe(name);
      const loud = name.replace(/[a-z]/g, (letter) => letter.toUpperCase());
      expect(await get(`${loud}.Service`)).toBe(name);
    },
  );

  test("if the service registers later, or replaces one whose name differs in case", async () => {
    await expect(get("Orders.service")).rejects.toMatchObject({ cause: { code: "NO_INSTANCE" } });
    const first = await serve("Orders");
    await eventually(async () => (await get("Orders.service").catch(() => "")) === "Orders");
    await first[Symbol.asyncDispose]();
    await serve("ORDERS");
    await eventually(async () => (await get("Orders.service").catch(() => "")) === "ORDERS");
    expect(warnings).toEqual([]);
  });

  test("with a suffix that has capital letters", async () => {
    await serve("Orders");
    await using other = createDispatcher(registry, { suffix: ".Internal" });
    expect(await get("Orders.Internal", other)).toBe("Orders");
  });
});

describe("the dispatcher, with services whose names differ only in case", () => {
  test("rejects with AMBIGUOUS_NAME if no name matches exactly", async () => {
    await serve("Orders");
    await serve("ORDERS");
    const cause = await get("orders.service").catch((error: unknown) => (error as Error).cause);
    expect(cause).toMatchObject({
      code: "AMBIGUOUS_NAME",
      message: expect.stringMatching(/"(Orders|ORDERS)" and "(Orders|ORDERS)"/),
    });
    await using mapped = createDispatcher(registry, { names: { orders: "ORDERS" } });
    expect(await get("Orders.service", mapped)).toBe("ORDERS");
  });

  test("routes to the exact match and logs one warning that names both", async () => {
    await serve("orders");
    await serve("Orders");
    for (let i = 0; i < 3; i++) expect(await get("orders.service")).toBe("orders");
    expect(warnings).toEqual([expect.stringMatching(/"(o|O)rders" and "(o|O)rders".*requests go to "orders"/)]);
  });
});

test("the names option maps a host to a service whose name is not a valid host name", async () => {
  await serve("order service: new");
  await using mapped = createDispatcher(registry, { names: { Orders: "order service: new" } });
  expect(await get("orders.service", mapped)).toBe("order service: new");
  expect(() => createDispatcher(registry, { names: { "a b": "orders" } })).toThrow(
    'each key of names must be a valid host name, got "a b"',
  );
  expect(() => createDispatcher(registry, { suffix: "/x" })).toThrow(
    'suffix must be a valid end of a host name, got "/x"',
  );
});
