import { ConfigCollection, ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { testLogger } from "../support/logger.ts";

async function openViews(client: Client) {
  await client.create("/flags", "{}");
  await new ServiceRegistry(client).register({ name: "orders", address: "10.0.0.1", port: 80 });
  const [watcher, tree] = [await ConfigWatcher.open(client, "/flags"), await ConfigTree.open(client, "/flags")];
  const collection = await ConfigCollection.open(client, "/tenants");
  const registry = new ServiceRegistry(client);
  const [service, list] = [await registry.discover("orders"), await registry.services()];
  const close = () => Promise.all([watcher.close(), tree.close(), collection.close(), registry.close()]);
  return { client, watcher, tree, collection, service, list, close };
}

type Views = Awaited<ReturnType<typeof openViews>>;
type Use = [call: string, subject: string, use: (views: Views) => unknown];

async function warningsOf(scenario: (views: Views, world: World) => Promise<void>): Promise<string[]> {
  const warnings: string[] = [];
  const warn = (message: string) => void warnings.push(message);
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    await world.run("5s");
    const client = await connect(connectString, { logger: testLogger({ warn, error: warn }) });
    await scenario(await openViews(client), world);
  });
  return warnings;
}

const reads: Use[] = [
  ["ConfigWatcher.value", "config /flags", ({ watcher }) => watcher.value],
  ["ConfigWatcher.version", "config /flags", ({ watcher }) => watcher.version],
  ["ConfigTree.value", "config /flags", ({ tree }) => tree.value],
  ["ConfigTree.version", "config /flags", ({ tree }) => tree.version],
  ["ConfigCollection.get()", "config /tenants", ({ collection }) => collection.get("a")],
  ["ConfigCollection.keys()", "config /tenants", ({ collection }) => collection.keys()],
  ["ConfigCollection.size", "config /tenants", ({ collection }) => collection.size],
  ["iterating over a ConfigCollection", "config /tenants", ({ collection }) => [...collection]],
  ["Service.instances", "service /services/orders", ({ service }) => service.instances],
  ["ServiceNames.names", "service list /services", ({ list }) => list.names],
];
const subscriptions: Use[] = [
  ["ConfigWatcher.on()", "config /flags", ({ watcher }) => watcher.on("change", () => {})],
  ["ConfigWatcher.watch()", "config /flags", ({ watcher }) => watcher.watch().next()],
  ["ConfigTree.watch()", "config /flags", ({ tree }) => tree.watch().next()],
  ["ConfigCollection.on()", "config /tenants", ({ collection }) => collection.on("change", () => {})],
  ["Service.watch()", "service /services/orders", ({ service }) => service.watch().next()],
  ["ServiceNames.watch()", "service list /services", ({ list }) => list.watch().next()],
];
const useAll = (uses: Use[], views: Views) => Promise.all(uses.map(([, , use]) => use(views)));
const closed = (subject: string): unknown => expect.stringMatching(`^${subject} is closed.*await using`);

test.for(reads)("%s warns once, a minute after close()", async ([, subject, use]) => {
  const warnings = await warningsOf(async (views, world) => {
    await views.close();
    await world.run("61s");
    await use(views);
    await use(views);
  });
  expect(warnings).toEqual([closed(subject)]);
});

test.for(subscriptions)("%s warns once, immediately after close()", async ([, subject, use]) => {
  const warnings = await warningsOf(async (views) => {
    await views.close();
    await use(views);
    await use(views);
  });
  expect(warnings).toEqual([closed(subject)]);
});

test("pick(), run() and resolve() serve for a minute after close(), and then throw CLOSED", async () => {
  const warnings = await warningsOf(async ({ service, close }, world) => {
    await close();
    await world.run("58s");
    expect(service.pick()).toBeDefined();
    await world.run("3s");
    expect(() => service.pick()).toThrow("await using");
    expect(() => service.resolve()).toThrow("await using");
    await expect(service.run(() => {})).rejects.toMatchObject({ code: "CLOSED" });
  });
  expect(warnings).toEqual([]);
});

test.for(["drain", "close"] as const)("a closed service view keeps serving after client.%s()", async (end) => {
  await warningsOf(async ({ client, service, close }, world) => {
    await close();
    await client[end]();
    await world.run("61s");
    expect(service.pick()).toBeDefined();
  });
});

test("a watcher and a service view warn if they are read a minute after their client has closed", async () => {
  const warnings = await warningsOf(async ({ client, watcher, service }, world) => {
    await client.close();
    await world.run("61s");
    expect(watcher.value).toEqual({});
    service.pick();
  });
  expect(warnings).toEqual([closed("config /flags"), closed("service /services/orders")]);
});

test("views do not warn during a shutdown of less than a minute", async () => {
  const warnings = await warningsOf(async (views, world) => {
    await world.run("61s");
    await views.close();
    await world.run("58s");
    await useAll([...reads, ...subscriptions], views);
    await views.client.close();
    await useAll(subscriptions, views);
  });
  expect(warnings).toEqual([]);
});

test("views never warn after drain()", async () => {
  const warnings = await warningsOf(async (views, world) => {
    await views.close();
    await views.client.drain();
    await world.run("61s");
    await useAll([...reads, ...subscriptions], views);
  });
  expect(warnings).toEqual([]);
});

test("a late report() and a check of stale do not warn after close()", async () => {
  const warnings = await warningsOf(async ({ service, watcher, collection, close }, world) => {
    await service.run(() => close().then(() => world.run("61s")));
    expect([service.stale, watcher.stale, collection.stale]).toEqual([true, true, true]);
  });
  expect(warnings).toEqual([]);
});
