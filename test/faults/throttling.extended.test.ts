import { ConfigWatcher } from "@quorate/config";
import { type Client, type ConnectOptions, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease } from "../support/servers/releases.ts";
import { SessionKiller } from "./support/session-killer.ts";

const zookeeperHome = homeOfRelease("3.9");

/**
 * A slow disk overloads this server, so the load needs little CPU time: 50 writes fill its pipeline until the next
 * flush, and it throttles the requests that wait meanwhile.
 */
const systemProperties = {
  "zookeeper.throttled_op_wait_time": 10,
  "zookeeper.request_throttle_max_requests": 50,
  "zookeeper.globalOutstandingLimit": 100,
  "zookeeper.flushDelay": 200,
  "zookeeper.maxWriteQueuePollTime": 200,
};
const writers = 600;
/** The overload lasts for about 50 flushes, much longer than the retries. */
const writesOfWriter = 12;

/** The server admits the requests that arrive right after a flush, so these retries arrive between two flushes. */
const retry = { retries: 4, minDelayMs: 80, maxDelayMs: 120 };

const instancePath = "/services/orders/a";
const entryOf = (port: number): string =>
  JSON.stringify({ name: "orders", id: "a", address: "h", port, registrationTimeUTC: 1 });

/** The data of each watched znode at revision `n`. */
function znodesAt(n: number): readonly (readonly [path: string, data: string])[] {
  return [
    ["/config", JSON.stringify({ n })],
    [instancePath, entryOf(n)],
    ["/group/a", String(n)],
  ];
}

/** Opens one view of each kind. @returns a function that reports their current contents */
async function openViews(client: Client): Promise<() => object> {
  const config = await ConfigWatcher.open(client, "/config");
  const orders = await new ServiceRegistry(client).discover("orders");
  const members = new Set<string>();
  void (async () => {
    for await (const change of new Group(client, "/group").watch()) {
      if (change.type === "snapshot") for (const { id } of change.members) members.add(id);
      if (change.type === "joined") members.add(change.member.id);
    }
  })().catch((error: unknown) => members.add(String(error)));
  return () => ({ config: config.value, port: orders.instances[0]?.port, members: [...members] });
}

test.skipIf(zookeeperHome === undefined)(
  "after a real server has throttled requests, released locks are free and every watcher sees the next change",
  async () => {
    await using ensemble = await startEnsemble({
      nodes: 1,
      zookeeperHome: zookeeperHome as string,
      tickTimeMs: 3_000,
      systemProperties,
    });
    const clients: Client[] = [];
    await using _closing = {
      [Symbol.asyncDispose]: async () => void (await Promise.all(clients.map((one) => one.close()))),
    };
    const open = async (options: ConnectOptions = {}): Promise<Client> => {
      const client = await connect(ensemble.connectString, { sessionTimeoutMs: 60_000, ...options });
      clients.push(client);
      return client;
    };
    const [admin, load] = await Promise.all([open(), open({ retry: false })]);
    await Promise.all(znodesAt(1).map(([path, data]) => admin.create(path, data, { parents: true })));
    const lockPaths = Array.from({ length: 20 }, (_, index) => `/locks/${index}`);
    const holder = await open({ retry });
    const sessionId = holder.session.id;
    const leases = await Promise.all(lockPaths.map((path) => new Mutex(holder, path).acquire()));
    const killer = new SessionKiller(ensemble);
    const watchers = await Promise.all(Array.from({ length: 4 }, () => open({ retry, driver: killer.driver })));
    const views = await Promise.all(watchers.map(openViews));
    const seen = () => views.map((current) => current());
    await eventually(() => expect(seen()).toEqual(views.map(() => ({ config: { n: 1 }, port: 1, members: ["a"] }))));

    // The load changes the watched znodes, so that the views have to read during the overload.
    const errorCodes = new Set<string>();
    const writing = Array.from({ length: writers }, async (_, writer) => {
      for (let n = 2; n < 2 + writesOfWriter; n++) {
        const [path, data] = znodesAt(n)[writer % 3] as [string, string];
        await load.set(path, data).catch(({ code }) => errorCodes.add(code));
      }
    });
    await eventually(() => errorCodes.size > 0);
    // One at a time, because the releases of one tick would share a request.
    const release = async (): Promise<void> => {
      for (const lease of leases) await lease.release().catch(() => {});
    };
    // In its next session, each client has to arm its watches on the overloaded server.
    const expire = async (): Promise<void> => {
      for (const { session } of watchers) await killer.endSession(session.id);
    };
    await Promise.all([...writing, release(), expire()]);
    expect([...errorCodes]).toEqual(["THROTTLED_OP"]);

    await Promise.all(znodesAt(1_000).map(([path, data]) => admin.set(path, data)));
    await admin.create("/group/b");
    await eventually(() =>
      expect(seen()).toEqual(views.map(() => ({ config: { n: 1_000 }, port: 1_000, members: ["a", "b"] }))),
    );
    await Promise.all(lockPaths.map((path) => new Mutex(admin, path).run(() => {}, { timeoutMs: 45_000 })));
    // An expiry would have freed the locks too.
    expect(holder.session.id).toBe(sessionId);
  },
);
