/**
 * Every process of a fleet pays for its views, so the cost of one event must not grow with the fleet. Only a load and a
 * reconnect may, and a new or removed service name.
 */

import { ConfigCollection, ConfigTree } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { watchItems } from "@quorate/inspector/parts";
import { LeaderLatch } from "@quorate/leader";
import { Group, watchAlive } from "@quorate/liveness";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { Shards, watchOwnership } from "@quorate/shards";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { type Traffic, TrafficMeter } from "../support/network/traffic-meter.ts";

interface View {
  /** The path and the data of an entry. `id` has four digits. */
  entry(id: string): readonly [path: string, data: string];
  /** An iterable result is consumed in the background. */
  open(client: Client, signal: AbortSignal): unknown;
  /** Whether the view opens before the entries exist. */
  readonly isFirst?: true;
  /** Whether the view watches one entry only, and so receives no events for the others. */
  readonly isSingle?: true;
  /** Whether the view watches only the list of names: a join or a leave costs a listing, and a change nothing. */
  readonly lists?: true;
}

const uuid = (id: string): string => `00000000-0000-4000-8000-00000000${id}`;
const member: View["entry"] = (id) => [`/fleet/${uuid(id)}`, `"${id}"`];
const contender = (marker: string, id: string): string => `_c_${uuid(id)}-${marker}-000000${id}`;

function instance(id: string, payload?: object): ReturnType<View["entry"]> {
  const entry = { name: "orders", id: uuid(id), address: `host-${id}`, port: 80, serviceType: "DYNAMIC", payload };
  return [`/services/orders/${uuid(id)}`, JSON.stringify(entry)];
}

const dubboPayload = {
  "@class": "org.apache.dubbo.registry.zookeeper.ZookeeperInstance",
  metadata: { "dubbo.metadata.revision": "r1", "dubbo.endpoints": '[{"port":20880,"protocol":"dubbo"}]' },
};

const views: Readonly<Record<string, View>> = {
  "cache() of a znode": {
    entry: member,
    open: (client) => client.cache(member("1000")[0], { mode: "node", unreadable: true }),
    isSingle: true,
  },
  "cache() of children": { entry: member, open: (client) => client.cache("/fleet", { mode: "children" }) },
  "cache() of children without data": {
    entry: member,
    open: (client) => client.cache("/fleet", { mode: "children", data: false }),
  },
  "cache() of a tree": { entry: member, open: (client) => client.cache("/fleet") },
  "cache() with unreadable znodes": { entry: member, open: (client) => client.cache("/fleet", { unreadable: true }) },
  "discover()": { entry: instance, open: (client) => new ServiceRegistry(client).discover("orders") },
  "services()": {
    entry: (id) => [`/services/service-${id}`, ""],
    open: (client) => new ServiceRegistry(client).services(),
    lists: true,
  },
  "Dubbo's discover()": {
    entry: (id) => [`/dubbo/a.Orders/providers/${encodeURIComponent(`dubbo://host-${id}:20880/a.Orders`)}`, ""],
    open: (client) => new DubboRegistry(client).discover("a.Orders"),
  },
  "Dubbo's discoverApplication()": {
    entry: (id) => instance(id, dubboPayload),
    open: (client) => new DubboRegistry(client).discoverApplication("orders"),
  },
  "Dubbo's services()": {
    entry: (id) => [`/dubbo/a.Service${id}`, ""],
    open: (client) => new DubboRegistry(client).services(),
  },
  "Group.watch()": { entry: member, open: (client, signal) => new Group(client, "/fleet").watch({ signal }) },
  "watchAlive() of a znode": {
    entry: member,
    open: (client, signal) => watchAlive(client, member("1000")[0], { signal }),
    isSingle: true,
  },
  "watchAlive() of children": {
    entry: member,
    open: (client, signal) => watchAlive(client, "/fleet", { mode: "children", signal }),
  },
  "LeaderLatch.observe()": {
    entry: (id) => [`/latch/${contender("latch", id)}`, id],
    open: (client, signal) => new LeaderLatch(client, "/latch").observe({ signal }),
  },
  "the planner of Shards": {
    entry: (id) => [`/shards/members/${contender("member", id)}`, JSON.stringify({ id, count: 4, weight: 1 })],
    open: (client, signal) => void new Shards(client, "/shards", { count: 4 }).run(() => {}, { signal }),
    isFirst: true,
  },
  "watchOwnership()": {
    entry: (id) => [`/shards/${id}/${contender("shard", id)}`, id],
    open: (client, signal) => watchOwnership(client, "/shards", { signal }),
  },
  ConfigTree: { entry: member, open: (client) => ConfigTree.open(client, "/fleet") },
  ConfigCollection: { entry: member, open: (client) => ConfigCollection.open(client, "/fleet") },
  "the inspector": { entry: instance, open: (client, signal) => createInspector(client, { signal }) },
  "the inspector's watchItems()": { entry: instance, open: (client, signal) => watchItems(client, "/", signal) },
};

const events = ["join", "change", "leave"] as const;
type Costs = Record<(typeof events)[number] | "idle" | "allRounds" | "reconnect", Traffic>;

async function consume(opened: unknown): Promise<void> {
  if (Symbol.asyncIterator in Object(opened)) for await (const _ of opened as AsyncIterable<unknown>);
}

/** Creates the entries in one transaction, after their directories. */
async function createAll(client: Client, entries: readonly ReturnType<View["entry"]>[]): Promise<void> {
  const transaction = client.transaction();
  const seen = new Set(["", ...((await client.exists("/shards/members")) ? ["/shards", "/shards/members"] : [])]);
  for (const [path, data] of entries) {
    const names = path.split("/");
    for (const directory of names.map((_, depth) => names.slice(0, depth).join("/"))) {
      if (!seen.has(directory)) transaction.create(directory);
      seen.add(directory);
    }
    transaction.create(path, data);
  }
  await transaction.commit();
}

async function costsOf(view: View, size: number): Promise<Costs> {
  const costs: Partial<Costs> = {};
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const meter = new TrafficMeter();
    const [fleet, client] = await Promise.all([connect(connectString), meter.connect(connectString)]);
    const stop = new AbortController();
    const open = async (): Promise<void> => {
      world.process("view", async () => consume(await view.open(client, stop.signal)));
      await world.run("5s");
    };
    if (view.isFirst) await open();
    await createAll(
      fleet,
      Array.from({ length: size }, (_, index) => view.entry(String(1_000 + index))),
    );
    await (view.isFirst ? world.run("10s") : open());

    costs.idle = await meter.measure(() => world.run("30s"));
    // The planner of 1,000 members waits for two seconds.
    const measure = (action: () => unknown) => meter.measure(() => Promise.all([action(), world.run("3s")]));
    const playRound = async (id: string): Promise<void> => {
      const [path, data] = view.entry(id);
      const round = {
        join: await measure(() => fleet.create(path, data, { parents: true })),
        change: await measure(() => fleet.set(path, `${data} `)),
        leave: await measure(() => fleet.delete(path)),
      };
      for (const event of events)
        if (round[event].bytes < (costs[event]?.bytes ?? Number.POSITIVE_INFINITY)) costs[event] = round[event];
      await world.run("2500ms");
    };
    // For each event, the cheapest of three rounds includes no periodic poll.
    costs.allRounds = await meter.measure(async () => {
      for (const id of ["3000", "3001", "3002"]) await playRound(id);
    });
    costs.reconnect = await measure(() => meter.dropConnections());
    expect(client.state).toBe("connected");
    stop.abort();
    await Promise.all([client.close(), fleet.close()]);
  });
  return costs as Costs;
}

test.for(Object.entries(views))("%s costs the same for an event at 10 and at 1,000 entries", async ([, view]) => {
  const [small, large] = [await costsOf(view, 10), await costsOf(view, 1_000)];
  const listingBytes = view.lists ? 16_000 : 0;
  for (const event of events) {
    if (view.lists && event === "change") expect.soft(large.change.bytes, "bytes for a change").toBe(0);
    else if (view.isSingle === undefined) expect.soft(small[event].bytes, `bytes for a ${event}`).toBeGreaterThan(50);
    expect.soft(large[event].requests, `requests for a ${event}`).toBeLessThanOrEqual(small[event].requests + 1);
    expect
      .soft(large[event].bytes, `bytes for a ${event}`)
      .toBeLessThanOrEqual(small[event].bytes + listingBytes + 100);
  }
  // One listing of the large directory, for example by a poll after an event, costs more than this margin.
  expect
    .soft(large.allRounds.bytes, "bytes for all events and polls")
    .toBeLessThan(small.allRounds.bytes + 6 * listingBytes + 3_000);
  for (const { idle } of [small, large]) {
    expect.soft(idle.requests, "requests in 30 idle seconds").toBeLessThanOrEqual(70);
    expect.soft(idle.bytes, "bytes in 30 idle seconds").toBeLessThanOrEqual(12_000);
  }
  // A tenth of the requests of Curator's cache, which also reads every entry again.
  expect.soft(large.reconnect.requests, "requests for a reconnect").toBeLessThanOrEqual(200);
  expect.soft(large.reconnect.bytes, "bytes for a reconnect").toBeLessThanOrEqual(600_000);
});
