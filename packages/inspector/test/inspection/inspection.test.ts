import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, creatorAcl } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Inspection } from "../../src/inspection/inspection.ts";
import { Items } from "../../src/inspection/items.ts";
import { Reader } from "./support/reader.ts";

let server: EmbeddedServer;
let client: Client;
let inspection: Inspection;
let reader: Reader;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  // Runs after the client has closed: no session or watch has leaked.
  zookeeper.use({ [Symbol.asyncDispose]: async () => expect(server.stats).toMatchObject({ sessions: 0, watches: 0 }) });
  client = await zookeeper.open();
  inspection = zookeeper.use(await Inspection.open(client));
  reader = zookeeper.use(new Reader(inspection));
});

test("updates() reports a lock's holder, its waiters, the hand-over and the final release", async () => {
  const first = await new Mutex(client, "/locks/backup", { id: "anna" }).acquire();
  const second = new Mutex(client, "/locks/backup", { id: "boris" }).acquire();
  const lock = (): unknown => reader.item("lock", "/locks/backup");
  await eventually(() => expect(lock()).toMatchObject({ holders: [{ id: "anna" }], waiting: [{ id: "boris" }] }));
  await first.release();
  await eventually(() => expect(lock()).toMatchObject({ type: "mutex", holders: [{ id: "boris" }], waiting: [] }));
  await (await second).release();
  await eventually(() => lock() === undefined);
  const [one, two] = reader.holds;
  expect(one).toMatchObject({ kind: "lock", path: "/locks/backup", party: { id: "anna" }, end: "deleted" });
  expect(two).toMatchObject({ party: { id: "boris" }, fromMs: one?.toMs, end: "unknown" });
  // The session reappears.
  await using _next = await new Mutex(client, "/locks/other").acquire();
  await eventually(() => reader.holds[1]?.end === "deleted");
});

test.each(["is closed", "expires"])("a hold is marked as lost when its session %s", async (how) => {
  const other = await connect(server.connectString);
  await new Mutex(other, "/locks/backup", { id: "anna" }).acquire();
  // Unlike a recipe's znode, this one is not created again in the next session.
  await other.create("/workers/anna", null, { mode: "ephemeral", parents: true });
  await eventually(() => reader.item("group", "/workers") && reader.holds.length === 1);
  expect(reader.last).toMatchObject({ sessions: 1, connection: "connected", complete: true });
  // The client releases nothing, so the server deletes the znodes when the session ends.
  if (how === "is closed") await other.close();
  else server.expireSession(other.session.id);
  await eventually(() => expect(reader.holds[0]).toMatchObject({ end: "lost", toMs: expect.any(Number) as number }));
  await other.close();
});

test("a hold that ends while the inspector is disconnected is marked as deleted only if its session continues", async () => {
  await using anna = await connect(server.connectString);
  await using boris = await connect(server.connectString);
  for (const [id, holder] of Object.entries({ anna, boris })) {
    await holder.create(`/locks/${id}/a-lock-`, id, { mode: "ephemeral-sequential", parents: true });
    // After a reconnect, the cache reads the tree level by level, so it finds this znode last.
    await holder.create(`${"/deep".repeat(12)}/${id}`, null, { mode: "ephemeral", parents: true });
  }
  await client.create("/locks/last/a-lock-", "last", { mode: "ephemeral-sequential", parents: true });
  await eventually(() => reader.holds.length === 3);
  server.delay(100);
  server.dropConnections({ sessionId: client.session.id });
  server.expireSession(anna.session.id);
  await boris.delete("/locks/boris/a-lock-0000000000");
  const endOf = (id: string): string | undefined => reader.holds.find(({ party }) => party.id === id)?.end;
  await eventually(() => reader.last?.sessions === 2 && endOf("boris") === "deleted");
  server.delay(0);
  expect(endOf("anna")).toBe("unknown");
});

test("a hold is not marked as lost after a quick but clean shutdown", async () => {
  const other = await connect(server.connectString);
  const lease = await new Mutex(other, "/locks/backup", { id: "anna" }).acquire();
  const member = await new Group(other, "/workers").join("anna");
  await eventually(() => reader.item("group", "/workers") && reader.holds.length === 1);
  await lease.release();
  await member.close();
  await other.close();
  await eventually(() => reader.holds[0]?.end !== undefined);
  await using _next = await new Mutex(client, "/locks/next").acquire();
  await eventually(() => reader.item("lock", "/locks/next") !== undefined);
  expect(reader.holds[0]?.end).not.toBe("lost");
});

test("updates() does not report the wait queue of a semaphore without permits as a mutex", async () => {
  const stop = new AbortController();
  const semaphore = new Semaphore(client, "/closed", { limit: { path: "/limit", initial: 0 } });
  const waiting = semaphore.acquire({ signal: stop.signal }).catch(() => {});
  await eventually(() => reader.item("lock", "/closed") ?? reader.item("lock", "/closed/locks"));
  expect(reader.item("lock", "/closed")).toMatchObject({ type: "semaphore", holders: [], waiting: [{}] });
  expect(reader.item("lock", "/closed/locks")).toBeUndefined();
  stop.abort();
  await waiting;
});

test("updates() reports a semaphore's holders and waiters", async () => {
  const semaphore = new Semaphore(client, "/exports", { limit: 2, id: "me" });
  const permits = [await semaphore.acquire(), await semaphore.acquire()];
  const third = semaphore.acquire();
  await eventually(() =>
    expect(reader.item("lock", "/exports")).toMatchObject({ type: "semaphore", holders: [{}, {}], waiting: [{}] }),
  );
  for (const permit of permits) await permit.release();
  await (await third).release();
  await eventually(() => reader.item("lock", "/exports") === undefined);
});

test("updates() reports an election's leader, standbys and proclamation", async () => {
  const terms = new LeaderLatch(client, "/leaders/orders", { id: "one" }).terms();
  const { value: term } = await terms.next();
  const standby = new AbortController();
  const waiting = new LeaderLatch(client, "/leaders/orders", { id: "two" }).terms({ signal: standby.signal }).next();
  await term?.proclaim("http://one");
  const leader = (): unknown => reader.item("leader", "/leaders/orders");
  const seen = { leader: { id: "one" }, standby: [{ id: "two" }], proclamation: "http://one" };
  await eventually(() => expect(leader()).toMatchObject(seen));
  await terms.return?.();
  await eventually(() => expect(leader()).toMatchObject({ leader: { id: "two" }, standby: [] }));
  expect(leader()).not.toHaveProperty("proclamation");
  standby.abort();
  await waiting;
});

test("updates() reports a service's instances, including drained ones", async () => {
  await using registry = new ServiceRegistry(client);
  const one = await registry.register({ name: "orders", id: "i1", address: "10.0.0.1", port: 80 });
  const service = (): unknown => reader.item("service", "/services/orders");
  const instance = { id: "i1", address: "10.0.0.1:80", enabled: true };
  await eventually(() => expect(service()).toMatchObject({ name: "orders", instances: [instance] }));
  await one.update({ enabled: false });
  await eventually(() => expect(service()).toMatchObject({ instances: [{ ...instance, enabled: false }] }));
  expect(reader.item("group", "/services/orders")).toBeUndefined();
});

test("updates() counts a queue's items by state", async () => {
  const queue = new Queue(client, "/mail", { id: "worker", maxAttempts: 1 });
  await queue.putMany(["a", "b"]);
  await queue.put("later", { delayMs: 3_600_000 });
  const item = await queue.take();
  const state = (): unknown => reader.item("queue", "/mail");
  const held = { ready: 1, delayed: 1, claimed: [{ id: "worker", item: item.id }], failed: [], failedCount: 0 };
  await eventually(() => expect(state()).toMatchObject(held));
  await item.release();
  await (await queue.take()).release();
  const failed = { ready: 0, claimed: [], failed: [{ attempts: 1 }, { attempts: 1 }], failedCount: 2 };
  await eventually(() => expect(state()).toMatchObject(failed));
});

test("updates() reports a schedule's past and upcoming runs", async () => {
  const schedule = new Schedule(client, "/nightly", { every: "1s", id: "me" });
  const stop = new AbortController();
  const running = schedule.run(() => {}, { signal: stop.signal });
  const state = (): unknown => reader.item("schedule", "/nightly");
  await eventually(() =>
    expect(state()).toMatchObject({
      timetable: "every 1s",
      participants: [{ id: "me" }],
      past: expect.arrayContaining([expect.objectContaining({ outcome: "done", by: "me" })]) as unknown,
      nextMs: expect.arrayContaining([expect.any(Number)]) as unknown,
    }),
  );
  // The znode that shows the process's spec belongs to the schedule.
  expect(reader.item("group", "/nightly")).toBeUndefined();
  stop.abort();
  await running.catch(() => {});
});

test("updates() reports no upcoming runs while a schedule is paused", async () => {
  const schedule = new Schedule(client, "/paused", { every: "1d" });
  const stop = new AbortController();
  await schedule.trigger();
  await schedule.run(() => stop.abort(), { signal: stop.signal });
  await schedule.pause();
  await eventually(() => expect(reader.item("schedule", "/paused")).toMatchObject({ nextMs: [] }));
  await schedule.resume();
  await eventually(() => expect(reader.item("schedule", "/paused")).toMatchObject({ nextMs: { length: 5 } }));
});

test("updates() reports the owner of each shard, with one hold record per shard", async () => {
  const stop = new AbortController();
  const running = new Shards(client, "/shards", { count: 3, id: "me" }).run(() => {}, { signal: stop.signal });
  const owner = { id: "me" };
  const owners = { 0: owner, 1: owner, 2: owner };
  await eventually(() =>
    expect(reader.item("shards", "/shards")).toMatchObject({ count: 3, members: [owner], owners }),
  );
  expect(new Set(reader.holds.map(({ shard }) => shard))).toEqual(new Set(["0", "1", "2"]));
  stop.abort();
  await running;
  await eventually(() =>
    expect(reader.item("shards", "/shards")).toEqual({
      kind: "shards",
      path: "/shards",
      count: 3,
      members: [],
      owners: {},
    }),
  );
  expect(reader.holds.every(({ toMs }) => toMs !== undefined)).toBe(true);
});

test("updates() reports a configuration, and configVersions() returns its history", async () => {
  await using config = await ConfigWatcher.open(client, "/settings/orders", { history: 5, default: {} });
  await config.set({ size: 1 });
  await config.set({ size: 2 });
  const item = (): unknown => reader.item("config", "/settings/orders");
  await eventually(() => expect(item()).toMatchObject({ version: 1, bytes: 10, earlier: 1 }));
  const versions = await inspection.configVersions("/settings/orders");
  expect(versions.map(({ version, text }) => [version, text])).toEqual([
    [1, '{"size":2}'],
    [0, '{"size":1}'],
  ]);
});

test("updates() reports each server's role and health", async () => {
  const expected = { role: "standalone", health: "ok", version: "3.9.6" };
  await eventually(() => expect(reader.item("server", server.connectString)).toMatchObject(expected));
});

test("updates() works on servers without recursive watches", async () => {
  await using old = await EmbeddedServer.start({ version: "3.4.13" });
  await using writer = await connect(old.connectString);
  await using otherInspection = await Inspection.open(writer);
  await using seen = new Reader(otherInspection);
  const lease = await new Mutex(writer, "/locks/backup", { id: "anna" }).acquire();
  await eventually(() => expect(seen.item("lock", "/locks/backup")).toMatchObject({ holders: [{ id: "anna" }] }));
  await lease.release();
  await eventually(() => seen.item("lock", "/locks/backup") === undefined);
});

test("an unreadable znode hides only its own subtree", async () => {
  await using jane = await connect(server.connectString, {
    auth: { scheme: "digest", username: "jane", password: "secret" },
    acl: creatorAcl,
  });
  await using _closed = await new Mutex(jane, "/closed/lock", { id: "jane" }).acquire();
  await client.create("/open");
  await using _held = await new Mutex(jane, "/open/lock", { id: "jane" }).acquire();
  await using _other = await new Mutex(client, "/open/other", { id: "anna" }).acquire();
  await eventually(() => expect(reader.item("lock", "/open/other")).toMatchObject({ holders: [{ id: "anna" }] }));
  expect(reader.item("lock", "/closed/lock")).toBeUndefined();
  expect(JSON.stringify(reader.updates)).not.toContain("jane");
});

test("updates() ends when the signal aborts during loading, and when the client closes", async () => {
  const stop = new AbortController();
  const ended = new Reader(await Inspection.open(client, { signal: stop.signal })).ended;
  stop.abort();
  await ended;
  await using own = await connect(server.connectString);
  const otherInspection = await Inspection.open(own);
  const reading = new Reader(otherInspection).ended;
  await own.close();
  await reading;
  await otherInspection.close();
});

test("updates() reports a connection after a reconnect, although new changes are always pending", async () => {
  await eventually(() => reader.last?.complete === true);
  using _busy = vi.spyOn(Items.prototype, "isChanged", "get").mockReturnValue(true);
  server.dropConnections();
  await eventually(() => reader.updates.some(({ complete, connection }) => complete && connection !== "connected"));
  await eventually(() => reader.last?.connection === "connected");
  expect(client.state).toBe("connected");
});
