import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease, releasesOf } from "../support/servers/releases.ts";

// The leader logs a write, and every member replays it. So the versions of the members to which a client is not
// connected matter too, and so does the version that later reads the log.

const homes = { "3.8": homeOfRelease("3.8"), "3.9": homeOfRelease("3.9") };
const sessionTimeoutMs = 120_000;
const lockPaths = ["/locks/a", "/locks/b", "/locks/c"];
const configOptions = { default: 0, history: 100 };
const jobsPerRound = 4;

async function install(ensemble: ZooKeeperEnsemble, id: number, release: keyof typeof homes): Promise<void> {
  await ensemble.stop(id);
  await ensemble.start(id, { zookeeperHome: homes[release] });
  await ensemble.ready();
}

/** Of members with equal logs, the one with the highest id wins an election. */
async function electMember3(ensemble: ZooKeeperEnsemble): Promise<void> {
  for (;;) {
    const { id } = await eventually(() => ensemble.leader());
    if (id === 3) return;
    await ensemble.stop(id);
    await ensemble.ready();
    await ensemble.start(id);
    await ensemble.ready();
  }
}

/** The data, stat and ACL of each znode on the client's member, except for ZooKeeper's own. */
async function treeOf(client: Client): Promise<Record<string, unknown>> {
  await client.sync("/", { quorum: true });
  const tree: Record<string, unknown> = {};
  const visit = async (path: string): Promise<void> => {
    const [znode, { acl }, names] = await Promise.all([client.get(path), client.getAcl(path), client.children(path)]);
    tree[path] = { ...znode, acl };
    await Promise.all(names.map((name) => visit(`${path}/${name}`)));
  };
  const names = (await client.children("/")).filter((name) => name !== "zookeeper");
  await Promise.all(names.map((name) => visit(`/${name}`)));
  return tree;
}

async function expectEqualTrees(clients: readonly Client[]): Promise<void> {
  // The servers may delete an empty container between two reads. A skipped transaction is never applied later.
  await eventually(async () => {
    const [first, ...others] = await Promise.all(clients.map(treeOf));
    for (const other of others) expect(other).toEqual(first);
    return true;
  });
}

/** One round of writes that are transactions with creates. All other members must exclude the writer's locks. */
async function writeRound(writer: Client, clients: readonly Client[], round: number): Promise<void> {
  const leases = await Promise.all(lockPaths.map((path) => new Mutex(writer, path).acquire()));
  expect(new Set(leases.map(({ fencingToken }) => fencingToken)).size, "the locks share a transaction").toBe(1);
  for (const other of clients.filter((client) => client !== writer)) {
    for (const path of lockPaths) {
      const second = await new Mutex(other, path).tryAcquire();
      expect(second?.fencingToken, `the token of a second holder of ${path}`).toBeUndefined();
    }
  }

  const invoice = `/invoices/${round}`;
  const results = await leases[0]?.transaction().create(invoice, "paid").commit();
  expect.soft(results).toEqual([{ op: "create", path: invoice, stat: await writer.exists(invoice) }]);

  const queue = new Queue(writer, "/jobs");
  await queue.put({ round });
  await queue.put({ round }, { key: `order-${round}` });
  await Promise.all([queue.put({ round }), queue.put({ round }), queue.put({ round })]);
  await (await queue.take()).ack();

  await using config = await ConfigWatcher.open(writer, "/config", configOptions);
  await config.set(round);

  await expectEqualTrees(clients);
  await Promise.all(leases.map((lease) => lease.release()));
}

/** What the recipes report through the client's member. */
async function reportOf(client: Client): Promise<unknown> {
  await client.sync("/", { quorum: true });
  await using config = await ConfigWatcher.open(client, "/config", configOptions);
  await using orders = await new ServiceRegistry(client).discover("orders");
  return {
    isLockFree: (await new Mutex(client, "/locks/service").tryAcquire()) !== undefined,
    leader: (await new LeaderLatch(client, "/leader").leader())?.id,
    instances: orders.instances.map(({ id }) => id),
    members: (await new Group(client, "/group").members()).map(({ id }) => id),
    config: config.value,
    versions: (await config.history()).length,
    invoices: (await client.children("/invoices")).length,
    jobs: await new Queue(client, "/jobs").size(),
  };
}

test.skipIf(Object.values(homes).includes(undefined))(
  "an upgrade from 3.8.0 with the leader first, and its rollback, keep one holder and all data on every member",
  async ({ skip }) => {
    await using ensemble = await startEnsemble({
      ...faultFree,
      provider: "process",
      zookeeperHome: homes["3.8"],
      config: { maxSessionTimeout: sessionTimeoutMs },
    });
    const isAffected = /^Zookeeper version: 3\.8\.[01]\b/.test(await ensemble.fourLetter(1, "srvr"));
    skip(!isAffected, "needs ZooKeeper 3.8.0 or 3.8.1, which skip some transactions of a newer leader");
    await electMember3(ensemble);

    await using service = await connect(ensemble.connectString, { sessionTimeoutMs });
    for (const path of [...lockPaths, "/invoices"]) await service.create(path, null, { parents: true });
    const lease = await new Mutex(service, "/locks/service").acquire();
    const terms: Term[] = [];
    const leading = new LeaderLatch(service, "/leader", { id: "service" }).run(async (term) => {
      terms.push(term);
      await term.ended;
    });
    leading.catch(() => {});
    const term = await eventually(() => terms[0]);
    await new ServiceRegistry(service).register({ name: "orders", id: "service", address: "10.0.0.1", port: 1 });
    await new Group(service, "/group").join("service");
    await using config = await ConfigWatcher.open(service, "/config", configOptions);

    let rounds = 0;
    const exercise = async (releases: string, leaderRelease: string): Promise<void> => {
      const running = await releasesOf(ensemble);
      const { id: leaderId } = await eventually(() => ensemble.leader());
      expect([running.join(" "), running[leaderId - 1]]).toEqual([releases, leaderRelease]);
      const open = (id: number) => connect(ensemble.member(id).connectString, { sessionTimeoutMs });
      await using first = await open(1);
      await using second = await open(2);
      await using third = await open(3);
      const clients = [third, second, first];
      for (const writer of clients) await writeRound(writer, clients, ++rounds);
      for (const client of clients) {
        expect(await reportOf(client), releases).toEqual({
          isLockFree: false,
          leader: "service",
          instances: ["service"],
          members: ["service"],
          config: rounds,
          versions: rounds,
          invoices: rounds,
          jobs: jobsPerRound * rounds,
        });
      }
      await eventually(() => config.value === rounds && !config.stale);
      lease.assertHeld();
      term.assertHeld();
    };

    await exercise("3.8 3.8 3.8", "3.8");
    await install(ensemble, 3, "3.9");
    await exercise("3.8 3.8 3.9", "3.8");
    await electMember3(ensemble);
    await exercise("3.8 3.8 3.9", "3.9");
    await install(ensemble, 2, "3.9");
    await exercise("3.8 3.9 3.9", "3.9");
    await install(ensemble, 1, "3.9");
    await exercise("3.9 3.9 3.9", "3.9");

    await install(ensemble, 1, "3.8");
    await exercise("3.8 3.9 3.9", "3.9");
    await install(ensemble, 2, "3.8");
    await exercise("3.8 3.8 3.9", "3.9");
    await install(ensemble, 3, "3.8");
    await exercise("3.8 3.8 3.8", "3.8");
    expect(terms).toHaveLength(1);
  },
);
