import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { dispatcherSnapshotOptions } from "../../src/discovery/view-snapshot.ts";
import { ServiceRegistry } from "../../src/index.ts";

async function setUp() {
  const directory = await mkdtemp(join(tmpdir(), "quorate-snapshot-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const { server, open } = await zookeeperForTest({ checkLeaks: false });
  const logger = testLogger({ warn: vi.fn(), error: vi.fn() });
  const client = await open({ logger });
  const registry = new ServiceRegistry(client);
  const options = { snapshotFile: join(directory, "orders"), snapshotAfterMs: 600_000 };
  const add = (id: string, enabled = true) =>
    client.create(`/services/orders/${id}`, JSON.stringify({ name: "orders", id, enabled, registrationTimeUTC: 1 }), {
      parents: true,
    });
  const save = async () => (await registry.discover("orders", options)).close();
  const saved = async (): Promise<unknown> => JSON.parse(await readFile(options.snapshotFile, "utf8")).body;
  return { server, client, logger, registry, options, add, save, saved };
}

test("close() writes the snapshot file in the format of earlier releases", async () => {
  const { save, saved } = await setUp();
  await save();
  expect(await saved()).toMatchObject({ format: "quorate-registry-snapshot/1", kind: "service", codec: "json" });
});

test.for([
  ["ignores the file's instances if the server has an enabled one", true, "server", ["a"]],
  ["keeps the file's instances if the server has only a disabled one", false, "kept", ["a", "b"]],
] as const)("discover() with keepLastMs %s", async ([, enabled, source, ids]) => {
  const { client, registry, options, add, save } = await setUp();
  for (const id of ["a", "b"]) await add(id);
  await save();
  await client.delete("/services", { recursive: true });
  await add("a", enabled);
  await using orders = await registry.discover("orders", { ...options, keepLastMs: 600_000 });
  expect([orders.source, orders.instances.map(({ id }) => id).sort()]).toEqual([source, ids]);
});

test.for(["service", "client"])(
  "a view that started from its file leaves the file unchanged if the %s closes in the outage",
  async (target) => {
    const { server, client, logger, registry, options, add, save, saved } = await setUp();
    await add("a", false);
    await save();
    const before = await saved();
    server.freeze();
    onTestFinished(() => server.thaw());
    const orders = await registry.discover("orders", { ...options, snapshotAfterMs: 0 });
    expect(logger.warn).toHaveBeenCalledWith(
      expect.stringContaining("/services/orders"),
      expect.objectContaining({ ageMs: expect.any(Number) }),
    );
    await expect(orders.run(() => {})).rejects.toMatchObject({ code: "NO_INSTANCE" });
    await (target === "client" ? client.close({ timeoutMs: 0 }) : orders.close());
    await expect(orders.waitFor()).rejects.toMatchObject({ code: "CLOSED", op: "waitFor" });
    await orders.close();
    expect(await saved()).toEqual(before);
    expect(logger.error).not.toHaveBeenCalled();
  },
);

test("discover() waits for the server after snapshotAfterMs if there is no file", async () => {
  const { server, registry, options } = await setUp();
  server.delay(5);
  await using orders = await registry.discover("orders", { ...options, snapshotAfterMs: 0 });
  expect(orders.source).toBe("server");
});

test("a dispatcher's view creates no file for an empty service, but empties an existing file", async () => {
  const { client, registry, options, add, save, saved } = await setUp();
  const dispatcherOptions = { ...options, ...dispatcherSnapshotOptions({ skipsEmpty: true }) };
  const discover = () => registry.discover("orders", dispatcherOptions);
  await (await discover()).close();
  expect(existsSync(options.snapshotFile)).toBe(false);

  await add("a");
  const orders = await discover();
  await eventually(() => existsSync(options.snapshotFile));
  await client.delete("/services/orders/a");
  await eventually(() => orders.instances.length === 0);
  await orders.close();
  expect(await saved()).toMatchObject({ nodes: [] });

  await add("a");
  await save();
  await client.delete("/services/orders/a");
  await (await discover()).close();
  expect(await saved()).toMatchObject({ nodes: [] });
});

test("a view warns once if every write of its snapshot file fails", async () => {
  const { logger, registry, options, add } = await setUp();
  await mkdir(options.snapshotFile);
  const orders = await registry.discover("orders", options);
  await eventually(() => expect(orders.snapshotError?.message).toContain("cannot be written"));
  const error = orders.snapshotError;
  await add("a");
  await orders.waitFor();
  await orders.close();
  expect(logger.warn.mock.calls.filter(([message]) => String(message).includes("cannot be written"))).toMatchObject([
    [expect.any(String), { error }],
  ]);
});

test.for([
  ["that responds", false],
  ["that responds after an outage", true],
] as const)("discover() drops the instances in a file of other servers for a server %s", async ([, hasOutage]) => {
  const { options, add, save } = await setUp();
  await add("staging");
  await save();
  const { server } = await zookeeperForTest({ listen: true, checkLeaks: false });
  if (hasOutage) server.freeze();
  await using client = await connect(server.connectString, { waitForSession: !hasOutage, logger: false });
  const fallbacks = { ...options, snapshotAfterMs: 0, keepLastMs: 600_000 };
  await using orders = await new ServiceRegistry(client).discover("orders", fallbacks);
  server.thaw();
  expect(orders.instances).toHaveLength(hasOutage ? 1 : 0);
  await eventually(() => expect([orders.source, orders.instances]).toEqual(["server", []]));
});
