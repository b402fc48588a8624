import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { Exported } from "./support/exported.ts";

async function setUp(name: string) {
  const server = await EmbeddedServer.start();
  const exported = new Exported();
  const client = await connect(server.connectString, { logger: false });
  onTestFinished(async () => {
    for (const each of [client, exported, server]) await each[Symbol.asyncDispose]();
  });
  const values = async () => (await exported.values(name)).map(({ value }) => value);
  return { client, instrumentation: exported.instrumentation, values };
}

test("an election has a leader during a term, and no series after its client has closed", async () => {
  const { client, instrumentation, values } = await setUp("quorate.election.has_leader");
  const latch = new LeaderLatch(client, "/leader");
  instrumentation.observeElection(latch);
  expect([await latch.run(values), await values()]).toEqual([[1], [0]]);
  await client.close();
  expect(await values()).toEqual([]);
});

test("only locks at or below the observed path count", async () => {
  const { client, instrumentation, values } = await setUp("quorate.lock.hold.age");
  instrumentation.observeLocks({ path: "/user" });
  expect((await new Mutex(client, "/user/1").run(values)).map(Math.sign)).toEqual([1]);
  expect(await new Mutex(client, "/user-sync").run(values)).toEqual([0]);
});

test.for(["watcher", "tree"])("a %s is outdated until its last value returns", async (kind) => {
  const { client, instrumentation, values } = await setUp("quorate.config.outdated");
  await client.create("/config", "{}");
  const config = await (kind === "tree"
    ? ConfigTree.open(client, "/config", { codec: "json" })
    : ConfigWatcher.open(client, "/config"));
  instrumentation.observeConfig(config);
  await client.set("/config", "{");
  await expect.poll(values).toEqual([1]);
  await client.set("/config", "{}");
  await expect.poll(values).toEqual([0]);
  await client.delete("/config");
  await expect.poll(values).toEqual([1]);
  await config.close();
  await expect.poll(values).toEqual([]);
});

test("an export does not change which write set() expects", async () => {
  const { client, instrumentation, values } = await setUp("quorate.config.outdated");
  await client.create("/config", "{}");
  const config = await ConfigWatcher.open(client, "/config");
  instrumentation.observeConfig(config);
  const { version } = config.version;
  const rejected = new Promise((resolve) => config.on("invalid", resolve));
  await client.delete("/config");
  await client.create("/config", "{");
  await rejected;
  expect(await values()).toEqual([1]);
  await expect(config.set({ a: 1 }, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
});

test("a healthy registration does not hide an unhealthy one of the same service", async () => {
  const { client, instrumentation, values } = await setUp("quorate.registration.absent");
  const registry = new ServiceRegistry(client);
  const stop = instrumentation.observeRegistration(await registry.register({ name: "a", healthCheck: () => false }));
  instrumentation.observeRegistration(await registry.register({ name: "a" }));
  await expect.poll(values).toEqual([1]);
  stop();
  expect(await values()).toEqual([0]);
});
