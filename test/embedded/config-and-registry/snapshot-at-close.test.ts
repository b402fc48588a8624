import { readdirSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { fileWrites, trackFileWrite } from "../../../packages/core/src/runtime/file-writes.ts";
import { eventually } from "../../support/eventually.ts";

/** Each opens a view, and resolves when it has seen the znode `/services/orders/last`. */
const views: Record<string, (client: Client, snapshotFile: string) => Promise<unknown>> = {
  async "a configuration"(client, snapshotFile) {
    await client.create("/services/orders/last", "1", { parents: true });
    await ConfigWatcher.open(client, "/services/orders/last", { snapshotFile });
  },
  async "a configuration from a reloaded module"(client, snapshotFile) {
    vi.resetModules();
    onTestFinished(() => void vi.resetModules());
    const copy = await import("@quorate/config");
    await client.create("/services/orders/last", "1", { parents: true });
    await copy.ConfigWatcher.open(client, "/services/orders/last", { snapshotFile });
  },
  async "a service"(client, snapshotFile) {
    const registry = new ServiceRegistry(client);
    const service = await registry.discover("orders", { snapshotFile });
    for (const id of ["first", "last"]) {
      await registry.register({ name: "orders", id, address: "127.0.0.1", port: 80, serviceType: "PERMANENT" });
      await eventually(() => service.instances.some((instance) => instance.id === id), { intervalMs: 1 });
    }
  },
};

describe.for(Object.entries(views))("the snapshot file of %s", ([, open]) => {
  test.for<[string, (client: Client) => Promise<void>]>([
    ["close()", (client) => client.close()],
    ["shutdown()", (client) => client.shutdown({ minDurationMs: 0 })],
  ])("is complete when %s resolves", async ([, stop]) => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-snapshots-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    await using server = await EmbeddedServer.start();
    const client = await connect(server.connectString);
    await open(client, join(directory, "snapshot"));
    const start = performance.now();
    await stop(client);
    // On a busy disk, the write may outlast the second that the call waits.
    if (performance.now() - start >= 990) await Promise.all(fileWrites);
    expect(readdirSync(directory)).toEqual(["snapshot"]);
    expect(readFileSync(join(directory, "snapshot"), "utf8")).toContain("/services/orders/last");
  });
});

test.for([
  { timeoutMs: 5_000, waitedMs: 1_000 },
  { timeoutMs: 300, waitedMs: 300 },
])("close() with timeoutMs $timeoutMs waits $waitedMs ms for a hung disk", ({ timeoutMs, waitedMs }) =>
  simulate({ seed: 1 }, async (world) => {
    const client = await connect(world.ensemble().connectString);
    void trackFileWrite(world.run("10s"));
    const start = performance.now();
    await client.close({ timeoutMs });
    const elapsedMs = performance.now() - start;
    await world.run("10s");
    expect(elapsedMs).toBeCloseTo(waitedMs, -2);
  }),
);
