import { ConfigCollection, ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import type { SimulatedWorld } from "../../packages/testing/src/simulation/world.ts";
import { sleep } from "../support/sleep.ts";
import { injectStall, stalls } from "./support/stall.ts";
import { eventually } from "./support/storm.ts";

/** Whether a view is stale, and whether it shows the effect of `change()`. */
type ReadView = () => { readonly stale: boolean; readonly isCurrent: boolean };

const views: Record<string, (client: Client) => Promise<ReadView>> = {
  async "a cache"(client) {
    const cache = await client.cache("/config");
    return () => ({ stale: cache.stale, isCurrent: cache.get("/config/value")?.stat.version === 1 });
  },
  async ConfigWatcher(client) {
    const config = await ConfigWatcher.open(client, "/config/value");
    return () => ({ stale: config.stale, isCurrent: config.value === 1 });
  },
  async ConfigTree(client) {
    const tree = await ConfigTree.open(client, "/config");
    return () => ({ stale: tree.stale, isCurrent: (tree.value as { value: number }).value === 1 });
  },
  async ConfigCollection(client) {
    const collection = await ConfigCollection.open(client, "/config");
    return () => ({ stale: collection.stale, isCurrent: collection.get("value") === 1 });
  },
  async "a discovered service"(client) {
    const service = await new ServiceRegistry(client).discover("orders");
    return () => ({ stale: service.stale, isCurrent: service.instances.length === 1 });
  },
};

async function connectWriter(servers: string): Promise<Client> {
  const writer = await connect(servers);
  await writer.transaction().create("/config").create("/config/value", "0").create("/config/busy", "0").commit();
  return writer;
}

async function change(writer: Client): Promise<void> {
  await writer.set("/config/value", "1");
  await new ServiceRegistry(writer).register({ name: "orders", address: "10.0.0.1", port: 80 });
}

describe.each(Object.entries(views))("%s", (_, open) => {
  test.each(stalls)("shows a change that was made during the stall %j", async (stall) => {
    // Reading `stale` in the first tick shows the passed deadline to the application.
    for (const readsInFirstTick of [false, true]) {
      await simulate({ seed: 1 }, async (world) => {
        const { connectString } = world.ensemble({ members: 1 });
        const writer = await connectWriter(connectString);
        let latest: ReturnType<ReadView> | undefined;
        const process = world.process("reader", async () => {
          const client = await connect(connectString, { logger: false });
          const lease = await new Mutex(client, "/lock").acquire();
          const read = await open(client);
          await sleep(1_000);
          world.at(world.now + 2_000, () => change(writer));
          await injectStall({ world, process, client, lease }, stall);
          if (readsInFirstTick && stall.offsetMs > 0) expect(read().stale).toBe(true);
          for (;;) {
            await sleep(200);
            latest = read();
            expect(latest).not.toEqual({ stale: false, isCurrent: false });
          }
        });
        await world.run("20s");
        await eventually(world, () => expect(latest).toEqual({ stale: false, isCurrent: true }));
      });
    }
  });

  test("is current or stale while another znode changes in each round trip", () =>
    simulate({ seed: 1 }, async (world) => {
      const zookeeper = world.ensemble({ members: 1 });
      const { connectString } = zookeeper;
      const { network, current } = world as SimulatedWorld;
      network.link(current, zookeeper.member(1).host).delayMs = 40;
      const writer = await connectWriter(connectString);
      const read = await open(await connect(connectString, { logger: false }));
      const busy = world.process("busy writer", async () => {
        const client = await connect(connectString);
        for (let count = 0; ; await sleep(10)) await client.set("/config/busy", `${count++}`);
      });
      await world.run("100ms");
      await change(writer);
      await world.run("2s");
      expect(read()).not.toEqual({ stale: false, isCurrent: false });
      busy.kill();
      await eventually(world, () => expect(read()).toEqual({ stale: false, isCurrent: true }));
    }));
});
