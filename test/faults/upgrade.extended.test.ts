import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type Term } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { kindsOf, seenBy } from "../support/recipes/kept-nodes.ts";
import { contendersAt, queued } from "../support/recipes/lock-queue.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease, type Release, releasesOf } from "../support/servers/releases.ts";

const upgrades: readonly { from: Release; to: Release; systemProperties?: Record<string, boolean> }[] = [
  { from: "3.9", to: "3.10" },
  { from: "3.8", to: "3.9" },
  // Since 3.5, a server rejects the data of an older one that never wrote a snapshot, unless this property is set.
  { from: "3.4", to: "3.8", systemProperties: { "zookeeper.snapshot.trust.empty": true } },
];
const sessionTimeoutMs = 120_000;

/** Upgrades the members one by one, the leader last. `between` runs after each one, while all members are serving. */
async function upgrade(ensemble: ZooKeeperEnsemble, zookeeperHome: string, between: () => Promise<void>) {
  const leader = await eventually(() => ensemble.leader());
  const others = ensemble.members.filter(({ id }) => id !== leader.id);
  for (const { id } of [...others, leader]) {
    await ensemble.stop(id);
    await ensemble.start(id, { zookeeperHome });
    await ensemble.ready();
    await between();
  }
}

async function put(client: Client, path: string, n: number): Promise<void> {
  // Retry, because the client may be connected to a member that was just stopped. The write is idempotent.
  await eventually(() => client.set(path, JSON.stringify({ n })));
}

/** The first contender of a lock or latch, according to the servers. */
async function firstIn(observer: Client, path: string) {
  const [first = expect.fail(`no contender at ${path}`)] = await contendersAt(observer, path);
  return seenBy(observer, `${path}/${first}`);
}

describe.each(upgrades)("a rolling upgrade from $from to $to", ({ from, to, systemProperties = {} }) => {
  const [oldHome, newHome] = [homeOfRelease(from), homeOfRelease(to)];

  test.skipIf(oldHome === undefined || newHome === undefined)(
    "keeps the session, a lock, a leader's term, a registration and a config watcher working",
    { timeout: 300_000 },
    async () => {
      await using ensemble = await startEnsemble({
        provider: "process",
        zookeeperHome: oldHome as string,
        config: { maxSessionTimeout: sessionTimeoutMs },
        systemProperties,
      });
      expect(await releasesOf(ensemble)).toEqual([from, from, from]);
      await using observer = await connect(ensemble.connectString, { sessionTimeoutMs });
      await using client = await connect(ensemble.connectString, { sessionTimeoutMs });
      const { id } = client.session;

      const lease = await new Mutex(client, "/lock").acquire();
      const next = await queued(observer, "/lock", () => new Mutex(observer, "/lock").acquire());

      const terms: Term[] = [];
      const leading = new LeaderLatch(client, "/leader", { id: "a" }).run((term) => {
        terms.push(term);
        return new Promise<void>((resolve) => term.signal.addEventListener("abort", () => resolve()));
      });
      leading.catch(() => {});
      const term = await eventually(() => terms[0]);
      let hasSecondLed = false;
      const second = new LeaderLatch(observer, "/leader", { id: "b" }).run(() => {
        hasSecondLed = true;
      });
      await eventually(async () => (await contendersAt(observer, "/leader")).length === 2);

      await using registration = await new ServiceRegistry(client, { basePath: "/services" }).register({
        name: "orders",
        id: "1",
        address: "10.0.0.1",
        port: 1,
      });
      const kinds = kindsOf(registration);
      const registered = await seenBy(observer, registration.instance.path);
      await observer.create("/config", '{"n": 0}');
      await using config = await ConfigWatcher.open(client, "/config", { default: { n: -1 } });

      let n = 0;
      await upgrade(ensemble, newHome as string, async () => {
        n += 1;
        await put(observer, "/config", n);
        await eventually(() => {
          expect([config.value, config.stale]).toEqual([{ n }, false]);
          return true;
        });
        lease.assertHeld();
        term.assertHeld();
        const [locked, led] = [await firstIn(observer, "/lock"), await firstIn(observer, "/leader")];
        expect([locked?.czxid, locked?.owner]).toEqual([lease.fencingToken, id]);
        expect([led?.czxid, led?.owner]).toEqual([term.fencingToken, id]);
        expect([next.isHeld(), hasSecondLed]).toEqual([false, false]);
        await lease.transaction().set("/config", JSON.stringify({ n })).commit();
      });

      expect(await releasesOf(ensemble)).toEqual([to, to, to]);
      expect(client.session.id).toBe(id);
      expect(await seenBy(observer, registration.instance.path)).toEqual(registered);
      expect(new Set(kinds)).toEqual(new Set(["present"]));
      expect(terms).toHaveLength(1);

      await lease.release();
      const after = await next.lease;
      expect(after.fencingToken).toBeGreaterThan(lease.fencingToken);
      await after.release();
      await term.release();
      await second;
    },
  );
});
