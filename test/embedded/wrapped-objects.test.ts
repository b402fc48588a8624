/** Applications wrap or subclass a client and a registry, and forward only the documented arguments. */
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigCollection, ConfigTree, ConfigWatcher } from "@quorate/config";
import type { CallOptions, Client } from "@quorate/core";
import { watchAlive } from "@quorate/liveness";
import { ServiceRegistry, type ServiceSource } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { zookeeperForTest } from "../support/zookeeper.ts";

const cacheUsers: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  "ConfigWatcher.open()": (client) => ConfigWatcher.open(client, "/a", { default: 1 }),
  "ConfigTree.open()": (client) => ConfigTree.open(client, "/a", { default: {} }),
  "ConfigCollection.open()": (client) => ConfigCollection.open(client, "/a"),
  "discover()": (client) => new ServiceRegistry(client).discover("a"),
  "watchAlive()": (client) => watchAlive(client, "/a").next(),
};

test.for(Object.entries(cacheUsers))("%s rejects with an error that a test injects into cache()", async ([, use]) => {
  const client = await (await zookeeperForTest()).open();
  const injected = new Error("injected");
  vi.spyOn(client, "cache").mockRejectedValue(injected);
  await expect(use(client)).rejects.toBe(injected);
});

test("a dispatcher on a wrapped registry saves the list of names, and no file for a missing service", async () => {
  const client = await (await zookeeperForTest()).open();
  const directory = await mkdtemp(join(tmpdir(), "quorate-wrapped-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  await using registry = new ServiceRegistry(client);
  const wrapper: ServiceSource = {
    basePath: registry.basePath,
    logger: registry.logger,
    discover: (name, options) => registry.discover(name, options),
    services: (options?: CallOptions) => registry.services(options),
  };
  const snapshotFile = join(directory, "services");
  const dispatcher = createDispatcher(wrapper, { snapshotFile });
  const request = dispatcher.request({ origin: "http://missing.service", path: "/", method: "GET" });
  await expect(request).rejects.toMatchObject({ code: "NO_INSTANCE" });
  await dispatcher.close();
  expect([snapshotFile, `${snapshotFile}.missing`].map(existsSync)).toEqual([true, false]);
});
