import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { testLogger } from "../support/logger.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { settledResult, statesOf } from "./support/recorders.ts";

let ensemble: ZooKeeperEnsemble;
const options = { connectTimeoutMs: 60_000, sessionTimeoutMs: 15_000 } as const;

beforeAll(async () => {
  ensemble = await startEnsemble({
    syncLimit: 10,
    systemProperties: { "readonlymode.enabled": true },
    config: { localSessionsEnabled: true, localSessionsUpgradingEnabled: true, maxSessionTimeout: 60_000 },
  });
});

beforeEach(async () => {
  await ensemble.heal();
  await ensemble.ready();
});

afterAll(() => ensemble?.close());

async function cutOffMember3(): Promise<void> {
  await ensemble.partition([3]);
  await eventually(async () => (await ensemble.status())[2]?.mode === "read-only", { boundMs: 60_000 });
  await ensemble.ready();
}

/** Sends reads and writes alternately without waiting, and returns the code of each error, or `ok`. */
async function overlappingCalls(client: Client): Promise<string[]> {
  const calls = Array.from({ length: 40 }, (_, index) => {
    return settledResult<unknown>(index % 2 === 0 ? client.get("/overlap") : client.set("/overlap", "1"));
  });
  return (await Promise.all(calls)).map((result) => ("error" in result ? String(result.error.code) : "ok"));
}

const alternating = (read: string, write: string): string[] => Array.from({ length: 20 }, () => [read, write]).flat();

test("a read-only server rejects the writes among overlapping reads without a disconnect, until its quorum returns", async () => {
  await using admin = await connect(ensemble.member(3).connectString, options);
  await admin.create("/overlap", "0");
  await admin.close();
  await cutOffMember3();
  const warnings: string[] = [];
  const logger = testLogger({ warn: (message: string) => void warnings.push(message) });
  await using client = await connect(ensemble.member(3).connectString, { ...options, readOnly: true, logger });
  const states = statesOf(client);

  for (let burst = 0; burst < 50; burst++) {
    expect(await overlappingCalls(client)).toEqual(alternating("ok", "NOT_READ_ONLY"));
  }
  expect(states).toEqual(["connected"]);

  // The server closes the connection when it rejoins, so one burst can lose its responses.
  await ensemble.heal();
  await eventually(async () => (await overlappingCalls(client)).every((result) => result === "ok"), { intervalMs: 5 });
  expect(client.readOnly).toBe(false);
  expect(warnings.filter((message) => message.includes("xid"))).toEqual([]);
});

test("open views and a snapshot file keep their data on a lagging read-only server, and update when its quorum returns", async () => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-read-only-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const snapshotFile = join(directory, "flags.json");
  await using early = await connect(ensemble.member(3).connectString, options);
  await early.create("/app/legacy", "true", { parents: true });
  await early.close();
  await cutOffMember3();

  const majority = [ensemble.member(1).connectString, ensemble.member(2).connectString];
  await using admin = await connect(majority, options);
  await admin.transaction().create("/app/tls", "true").delete("/app/legacy").create("/flags", '"first"').commit();
  await new ServiceRegistry(admin).register({ name: "orders", id: "a", address: "10.0.0.1", port: 1 });
  await using client = await connect(majority, { ...options, readOnly: true });
  await client.sync("/", { quorum: true });
  await using flags = await ConfigWatcher.open(client, "/flags", { default: "default", snapshotFile });
  await using tree = await ConfigTree.open(client, "/app");
  await using orders = await new ServiceRegistry(client).discover("orders");
  await using cache = await client.cache("/app");
  const state = () => [flags.value, tree.value, orders.instances.length, flags.stale, tree.stale, orders.stale];
  const savedNodes = async (): Promise<unknown> => JSON.parse(await readFile(snapshotFile, "utf8")).body.nodes;
  const saved = await eventually(savedNodes);
  expect(saved).toMatchObject([{ path: "/flags" }]);

  // Member 3 cannot resume the session, so the client opens a new one there after its deadline.
  client.setServers(ensemble.member(3).connectString);
  await eventually(() => client.readOnly && client.state === "connected");
  expect(await client.exists("/flags")).toBeUndefined();
  // More round trips than it takes to resync the views.
  for (let trip = 0; trip < 20; trip++) await client.exists("/");
  await cache.settled();
  expect(state()).toEqual(["first", { tls: true }, 1, true, true, true]);
  expect(await savedNodes()).toEqual(saved);

  await admin.transaction().set("/flags", '"second"').set("/app/tls", "false").commit();
  await ensemble.heal();
  await eventually(() => expect(state()).toEqual(["second", { tls: false }, 1, false, false, false]));
});
