import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { describe, expect, test, vi } from "vitest";
import { eventually } from "../support/eventually.ts";
import { testLogger } from "../support/logger.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease } from "../support/servers/releases.ts";

const zookeeperHome = homeOfRelease("3.9") as string;
const [property, manager] = ["zookeeper.watchManagerName", "org.apache.zookeeper.server.watch.WatchManagerOptimized"];

/** Opens a view of each kind. The returned function changes their znodes, and waits until the views show that. */
async function openViews(client: Client): Promise<() => Promise<void>> {
  const config = await ConfigWatcher.open(client, "/config", { default: 1 });
  const registry = new ServiceRegistry(client);
  const [orders, list] = [await registry.discover("orders"), await registry.services()];
  const group = new Group(client, "/group");
  const changes = group.watch();
  await changes.next();
  return async () => {
    await eventually(() => expect([config.stale, orders.stale]).toEqual([false, false]));
    await Promise.all([
      client.create("/config", "2"),
      registry.register({ name: "orders", port: 80 }),
      group.join("one"),
    ]);
    await eventually(() => expect([config.value, orders.instances.length, list.names]).toEqual([2, 1, ["orders"]]));
    await eventually(async () => expect((await changes.next()).value?.type).toBe("joined"));
    const queue = new Queue(client, "/queue");
    expect(await Promise.all([queue.take(), queue.put("job")])).toMatchObject([{ value: "job" }, undefined]);
  };
}

describe.skipIf(zookeeperHome === undefined)("on a server with WatchManagerOptimized", () => {
  test("views open, and follow changes", async () => {
    await using ensemble = await startEnsemble({ nodes: 1, zookeeperHome, systemProperties: { [property]: manager } });
    const warn = vi.fn<(message: string) => void>();
    await using client = await connect(ensemble.connectString, { logger: testLogger({ warn }) });
    const expectLive = await openViews(client);
    await expectLive();
    expect(warn.mock.calls.filter(([message]) => message.includes("rejects persistent watches"))).toHaveLength(1);
  });

  test("a client that arrives with persistent watches keeps its session and its views", async () => {
    await using ensemble = await startEnsemble({ nodes: 1, zookeeperHome, tickTimeMs: 6_000 });
    await using client = await connect(ensemble.connectString, { sessionTimeoutMs: 120_000 });
    const { session } = client;
    const expectLive = await openViews(client);
    await ensemble.stop(1);
    vi.stubEnv("JAVA_TOOL_OPTIONS", `-D${property}=${manager}`);
    await ensemble.start(1).finally(() => vi.unstubAllEnvs());
    await ensemble.ready();
    await eventually(() => client.exists("/"));
    await expectLive();
    expect(session.signal.aborted).toBe(false);
    // Only one-shot watches are set on each entry.
    expect(await ensemble.fourLetter(1, "wchp")).toContain("/group/one");
  });
});
