import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect, Permission } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { request } from "undici";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { HttpBackend } from "../../../../test/support/network/http-backend.ts";
import { ServiceRegistry } from "../../src/index.ts";
import { createDispatcher, type DispatcherOptions } from "../../src/undici.ts";

let server: EmbeddedServer;
let client: Client;
let backend: HttpBackend;
let registry: ServiceRegistry;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString, { logger: false });
  backend = await HttpBackend.listen("a");
  registry = new ServiceRegistry(client);
  for (const name of ["orders", "Stock"]) await registry.register({ name, address: "127.0.0.1", port: backend.port });
});

afterEach(async () => {
  await client.close({ timeoutMs: 0 });
  await backend.close();
  await server.close();
});

async function startOutage(): Promise<void> {
  await server.close();
  await eventually(() => client.state !== "connected");
}

/** Returns a function that sends a request through a new dispatcher, and resolves with the response's status. */
function caller(options: DispatcherOptions = {}): (name: string) => Promise<number> {
  const dispatcher = createDispatcher(registry, options);
  onTestFinished(() => dispatcher.destroy());
  return async (name) => {
    const { statusCode, body } = await request(`http://${name}.service/`, { dispatcher });
    await body.dump();
    return statusCode;
  };
}

test("the first request in an outage reaches a service that the registry has discovered", async () => {
  await registry.discover("orders");
  await startOutage();
  expect(await caller()("orders")).toBe(200);
});

test("the first request to a discovered service succeeds in an outage after a request to another one", async () => {
  const call = caller();
  await call("stock");
  await registry.discover("orders");
  await startOutage();
  expect(await call("orders")).toBe(200);
});

test("the first request in an outage reaches a discovered service that is listed in names", async () => {
  await registry.discover("Stock");
  await startOutage();
  expect(await caller({ names: { stock: "Stock" } })("stock")).toBe(200);
});

test.for([
  ["was not discovered", "orders", async () => {}],
  ["was discovered in another case", "stock", () => registry.discover("Stock")],
  ["was discovered and closed", "orders", async () => (await registry.discover("orders")).close()],
] as const)("the first request in an outage times out, and names a service that %s", async ([, name, prepare]) => {
  await prepare();
  await startOutage();
  await expect(caller({ timeoutMs: 50 })(name)).rejects.toMatchObject({
    code: "TIMEOUT",
    message: expect.stringMatching(`service ${name}: .*no ZooKeeper server is connected`),
    cause: { code: "CONNECTION_LOSS" },
  });
});

test("a discovered name without instances does not hide a service in another case", async () => {
  await registry.discover("stock");
  expect(await caller()("stock")).toBe(200);
});

test("a discovered service whose instances the dispatcher filters out does not hide one in another case", async () => {
  await registry.register({ name: "stock", address: "127.0.0.1", port: backend.port });
  await registry.discover("stock");
  expect(await caller({ filter: ({ name }) => name === "Stock" })("stock")).toBe(200);
});

test("the first request in an outage reaches a service that was discovered with a filter", async () => {
  await registry.discover("orders", { filter: () => false });
  await startOutage();
  expect(await caller()("orders")).toBe(200);
});

test.for([
  ["missing", undefined],
  ["empty", ""],
  ["blank", " \r\n"],
])("the first request in an outage uses a service's snapshot if the names file is %s", async ([, content]) => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const snapshotFile = join(directory, "services");
  if (content !== undefined) await writeFile(snapshotFile, content);
  await client.setAcl("/services", [{ perms: Permission.admin, id: { scheme: "world", id: "anyone" } }]);
  const dispatcher = createDispatcher(registry, { snapshotFile });
  await (await request("http://orders.service/", { dispatcher })).body.dump();
  await dispatcher.close();
  await startOutage();
  const call = caller({ snapshotFile, timeoutMs: 50 });
  expect([await call("orders"), await call("orders")]).toEqual([200, 200]);
  await expect(call("unknown")).rejects.toThrow("cannot find the service unknown");
});
