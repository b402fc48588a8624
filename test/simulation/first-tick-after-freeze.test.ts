import { ConfigCollection, ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { watchOnce } from "@quorate/core/internal";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { AtomicCounter, Barrier, IdGenerator, Queue, SharedValue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { sleep } from "../support/sleep.ts";

const frozenMs = 30_000;

describe.each(["pause", "suspend"] as const)("in the first tick after %s()", (fault) => {
  /** Runs `main` in a process. Its `freeze()` resolves before the client has handled any timer or I/O. */
  const inProcess = (main: (client: Client, freeze: (ms?: number) => Promise<void>) => Promise<void>) =>
    simulate({ seed: 1 }, async (world) => {
      const zookeeper = world.ensemble();
      let [requestedMs, isDone] = [0, false];
      const process = world.process("function", async () => {
        await using client = await connect(zookeeper.connectString, { retry: false, logger: false });
        await main(client, async (ms = frozenMs) => {
          await sleep(500);
          requestedMs = ms;
          process[fault]();
          await new Promise((resolve) => setImmediate(resolve));
        });
        isDone = true;
      });
      for (let step = 0; step < 100 && !isDone; step++) {
        await world.run("1s");
        if (requestedMs === 0) continue;
        await world.run(requestedMs);
        requestedMs = 0;
        process.resume();
      }
      expect(isDone).toBe(true);
    });

  test("the client is lost, and reading its state calls no listener", () =>
    inProcess(async (client, freeze) => {
      const { session } = client;
      await freeze();
      expect([client.state, session.connected, session.signal.aborted]).toEqual(["lost", false, false]);
      const [first, next] = await Promise.all([client.states().next(), client.whenConnected()]);
      expect(first.value).toBe("lost");
      expect(next.id).not.toBe(session.id);
    }));

  test("a freeze that ends before the deadline changes nothing", () =>
    inProcess(async (client, freeze) => {
      const { session } = client;
      const cache = await client.cache("/");
      await freeze(1_000);
      expect([client.state, cache.stale]).toEqual(["connected", false]);
      expect((await client.create("/a", null, { mode: "ephemeral" })).stat.ephemeralOwner).toBe(session.id);
    }));

  test("watches, caches and discovered services are not current", () =>
    inProcess(async (client, freeze) => {
      await client.create("/a");
      const watch = client.watch("/a");
      const cache = await client.cache("/a");
      const service = await new ServiceRegistry(client).discover("orders");
      const statuses = watchAlive(client, "/a");
      expect((await statuses.next()).value?.status).toBe("alive");
      await freeze();
      expect([watch.current, cache.stale, service.stale]).toEqual([false, true, true]);
      expect((await statuses.next()).value?.status).toBe("suspected");
      await sleep(10_000);
      expect([cache.stale, service.stale]).toEqual([false, false]);
    }));

  test("a configuration is stale, and ageMs counts from the last response, also after the session has ended", () =>
    inProcess(async (client, freeze) => {
      await client.create("/config/a", "1", { parents: true });
      const configs = [await ConfigWatcher.open(client, "/config/a"), await ConfigTree.open(client, "/config")];
      const expectStale = (): void => {
        for (const { stale, ageMs } of configs) {
          expect(stale).toBe(true);
          expect(ageMs).toBeGreaterThan(frozenMs);
          expect(ageMs).toBeLessThan(frozenMs + 3_000);
        }
      };
      for (let round = 0; round < 2; round++) {
        await freeze();
        expectStale();
        await client.states().next();
        expectStale();
        await sleep(10_000);
        for (const { stale, ageMs } of configs) expect([stale, ageMs]).toEqual([false, 0]);
      }
    }));

  test("a collection of configurations is stale", () =>
    inProcess(async (client, freeze) => {
      const collection = await ConfigCollection.open(client, "/config");
      await freeze();
      expect(collection.stale).toBe(true);
      await sleep(10_000);
      expect(collection.stale).toBe(false);
    }));

  test("an ephemeral node and a registration are absent", () =>
    inProcess(async (client, freeze) => {
      const node = await EphemeralNode.keep(client, "/a");
      const registration = await new ServiceRegistry(client).register({
        name: "orders",
        address: "10.0.0.1",
        port: 80,
      });
      await freeze();
      const absent = { kind: "absent", reason: "session-lost" };
      expect([node.state, registration.state]).toEqual([absent, absent]);
      expect((await node.states().next()).value).toEqual(absent);
    }));

  test("a TTL znode is present only if its last write is more recent than ttlMs", () =>
    inProcess(async (client, freeze) => {
      const short = await EphemeralNode.keep(client, "/short", null, { mode: "ttl", ttlMs: frozenMs / 2 });
      const long = await EphemeralNode.keep(client, "/long", null, { mode: "ttl", ttlMs: frozenMs * 2 });
      await freeze();
      expect([short.isPresent, long.isPresent]).toEqual([false, true]);
      await sleep(frozenMs);
      expect([short.isPresent, long.isPresent]).toEqual([true, true]);
    }));

  test("watchOnce() rejects as not applied instead of waiting for the old connection", () =>
    inProcess(async (client, freeze) => {
      await freeze();
      const { reply } = watchOnce(client.session, { kind: "exists", path: "/a" }, () => {});
      await expect(reply).rejects.toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
    }));

  test("calls of the old session and of a lease reject as not applied", () =>
    inProcess(async (client, freeze) => {
      const lease = await new Mutex(client, "/lock").acquire();
      const transaction = lease.transaction().create("/fenced");
      await freeze();
      const ends = await Promise.allSettled([
        client.session.create("/pinned"),
        client.session.whenConnected(),
        transaction.commit(),
      ]);
      const expired = { code: "SESSION_EXPIRED", outcome: "not-applied" };
      expect(ends).toMatchObject([{ reason: expired }, { reason: expired }, { reason: { code: "LEASE_LOST" } }]);
      expect([await client.exists("/pinned"), await client.exists("/fenced")]).toEqual([undefined, undefined]);
    }));

  test("calls of the client and of recipes succeed in the next session, with retry: false", () =>
    inProcess(async (client, freeze) => {
      await client.create("/value", "0");
      await client.create("/old");
      const config = await ConfigWatcher.open(client, "/value");
      const node = await EphemeralNode.keep(client, "/node");
      const calls: Record<string, () => Promise<unknown>> = {
        get: () => client.get("/value"),
        set: () => client.set("/value", "0", { signal: new AbortController().signal }),
        delete: () => client.delete("/old", { timeoutMs: 20_000 }),
        sequential: () => client.create("/item-", null, { mode: "persistent-sequential" }),
        ephemeral: () => client.create("/deep/ephemeral", null, { mode: "ephemeral", parents: true }),
        transaction: () => client.transaction().create("/both").commit(),
        cache: () => client.cache("/value"),
        watch: () => client.watch("/watched").ready,
        run: () => new Mutex(client, "/run").run((lease) => lease.assertHeld()),
        tryAcquire: async () => expect(await new Mutex(client, "/try").tryAcquire()).toBeDefined(),
        readLock: async () => expect(await new ReadWriteLock(client, "/rw").read.tryAcquire()).toBeDefined(),
        semaphore: async () => expect(await new Semaphore(client, "/permits", { limit: 2 }).tryAcquire()).toBeDefined(),
        leader: () => new LeaderLatch(client, "/leader").terms().next(),
        edit: () => config.edit((value) => Number(value) + 1),
        node: () => node.set("new"),
        group: () => new Group(client, "/group").members(),
        register: () => new ServiceRegistry(client).register({ name: "orders", address: "10.0.0.1", port: 80 }),
        counter: () => new AtomicCounter(client, "/counter").increment(),
        shared: () => new SharedValue(client, "/shared").set(1),
        sharedGet: () => new SharedValue(client, "/unset", { initial: 0 }).get(),
        barrier: () => new Barrier(client, "/barrier").wait(),
        ids: () => new IdGenerator(client, "/ids").next(),
        put: () => new Queue(client, "/queue").put(1),
        stats: () => new Queue(client, "/other-queue").stats(),
      };
      await freeze();
      const failures = await Promise.all(
        Object.entries(calls).map(([name, call]) =>
          call().then(
            () => [],
            (error: Error) => [`${name}: ${error.message}`],
          ),
        ),
      );
      expect(failures.flat()).toEqual([]);
    }));
});
