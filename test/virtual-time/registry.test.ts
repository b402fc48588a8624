import { type Client, connect } from "@quorate/core";
import { type Service, type ServiceChange, ServiceRegistry } from "@quorate/registry";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../faults/support/fault-fixture.ts";
import { eventsOf } from "../faults/support/recorders.ts";
import type { Routes } from "../faults/support/routes.ts";
import { allCaughtUp, isLive } from "../faults/support/server-view.ts";
import { eventually } from "../support/eventually.ts";
import { kindsOf, type SeenNode, seenBy } from "../support/recipes/kept-nodes.ts";
import type { Servers } from "../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let client: Client;
let observer: Client;
let basePath: string;
let registry: ServiceRegistry;
let theirs: ServiceRegistry;
let expire: FaultFixture["expire"];
let cut: FaultFixture["cut"];

useFaultFixture("registry", (fixture) => {
  ({ ensemble, routes, client, observer, expire, cut, path: basePath } = fixture);
  registry = new ServiceRegistry(client, { basePath });
  theirs = new ServiceRegistry(observer, { basePath });
});

interface Seen extends SeenNode {
  readonly entry: Record<string, unknown>;
}

/** The entry as the servers have it. */
async function seen(at: string): Promise<Seen | undefined> {
  const node = await seenBy(observer, at);
  return node && { ...node, entry: JSON.parse(node.data) as Seen["entry"] };
}

function entryOf(id: string, port: number): string {
  return JSON.stringify({ name: "orders", id, address: "h", port, serviceType: "DYNAMIC" });
}

async function collectEvents(service: Service): Promise<readonly string[]> {
  const words: string[] = [];
  const word = (change: ServiceChange): string =>
    change.type === "snapshot"
      ? `snapshot ${change.instances.length}`
      : `${change.type} ${change.instance.id}:${change.instance.port}`;
  void (async () => {
    for await (const change of service.watch()) words.push(word(change));
  })();
  await eventually(() => words.length > 0);
  return words;
}

function portsOf(service: Service): Record<string, number | undefined> {
  return Object.fromEntries(service.instances.map(({ id, port }) => [id, port]));
}

describe("Registration", () => {
  test("is not touched by a reconnect within the same session, so watchers see no event", async () => {
    await using registration = await registry.register({ name: "orders", id: "1", port: 1 });
    const kinds = kindsOf(registration);
    await using service = await theirs.discover("orders");
    const words = await collectEvents(service);
    await service.waitFor();
    const before = await seen(registration.instance.path);
    await using watch = observer.watch(basePath, { mode: "recursive" });
    const events = eventsOf(watch);
    await watch.ready;
    const wordsBefore = words.length;
    for (let round = 0; round < 3; round++) {
      await cut();
      routes.mode = "pass";
      await eventually(() => client.state === "connected");
    }
    await observer.create(`${basePath}/marker`);
    await eventually(() => events.length > 0);
    expect(events).toEqual([`created ${basePath}/marker`]);
    expect(await seen(registration.instance.path)).toEqual(before);
    expect(words.length).toBe(wordsBefore);
    expect(kinds).toEqual(["present"]);
  });

  test("is recreated once, with the latest details, after the session expires", async () => {
    await using registration = await registry.register({ name: "orders", id: "1", port: 1 });
    const { path } = registration.instance;
    await using service = await theirs.discover("orders");
    await service.waitFor();
    const words = await collectEvents(service);
    await registration.update({ port: 2 });
    // A client with one-shot watches has to read each value before the next change.
    await eventually(() => expect(words).toEqual(["snapshot 1", "updated 1:2"]));
    const old = client.session;
    await expire();
    await eventually(async () => (await seen(path))?.owner === client.session.id && client.session.id !== old.id);
    expect(await isLive(ensemble, old.id)).toBe(false);
    await eventually(() => registration.isPresent);
    await eventually(() => expect(words).toEqual(["snapshot 1", "updated 1:2", "removed 1:2", "added 1:2"]));
  });

  test("replaces its own entry when the client abandons a session that is still alive on the servers", async () => {
    await using early = await connect(routes.connectString, { sessionTimeoutMs: 10_000, sessionMarginMs: 5_000 });
    const own = new ServiceRegistry(early, { basePath });
    await using registration = await own.register({ name: "orders", id: "1", port: 1 });
    const { path } = registration.instance;
    const old = early.session;
    routes.mode = "blackhole";
    await eventually(() => early.state === "lost");
    expect(registration.isPresent).toBe(false);
    routes.mode = "pass";
    routes.cut();
    await eventually(() => registration.isPresent);
    const after = await seen(path);
    expect(await isLive(ensemble, old.id)).toBe(true);
    expect(after?.owner).toBe(early.session.id);
    await eventually(async () => !(await isLive(ensemble, old.id)));
    expect(await seen(path)).toEqual(after);
  });

  test("update() calls made while disconnected are applied in one write after the reconnect", async () => {
    await using registration = await registry.register({ name: "orders", id: "1", port: 1 });
    const { path } = registration.instance;
    const { id } = client.session;
    await using service = await theirs.discover("orders");
    await service.waitFor();
    const words = await collectEvents(service);
    await cut();
    const updates = [2, 3, 4].map((port) => registration.update({ port }));
    await expect(registration.update({ sslPort: 5 }, { timeoutMs: 20 })).rejects.toMatchObject({ code: "TIMEOUT" });
    expect(registration.instance).toMatchObject({ port: 4, sslPort: 5 });
    routes.mode = "pass";
    await Promise.all(updates);
    await eventually(async () => (await seen(path))?.entry["port"] === 4);
    expect(client.session.id).toBe(id);
    await eventually(() => expect(words).toEqual(["snapshot 1", "updated 1:4"]));
  });

  test("close() while disconnected removes the entry after the reconnect, for good", async () => {
    const registration = await registry.register({ name: "orders", id: "1", port: 1 });
    const { path } = registration.instance;
    await cut();
    const closing = registration.close();
    expect((await seen(path))?.entry["port"]).toBe(1);
    routes.mode = "pass";
    await closing;
    expect(await seen(path)).toBeUndefined();
    const old = client.session.id;
    await expire();
    await eventually(() => client.state === "connected" && client.session.id !== old);
    await using again = await registry.register({ name: "orders", id: "2", port: 2 });
    expect(again.isPresent).toBe(true);
    expect(await seen(path)).toBeUndefined();
  });

  test.each(["DYNAMIC", "DYNAMIC_SEQUENTIAL", "STATIC"] as const)(
    "register() creates exactly one %s entry if the response is lost",
    async (serviceType) => {
      await observer.create(basePath);
      await observer.create(`${basePath}/orders`);
      const drop = routes.dropReply({ op: "create", path: new RegExp(`^${basePath}/orders/.`) });
      const registration = await registry.register({ name: "orders", id: "1", port: 1, serviceType });
      await drop.dropped;
      await observer.sync(basePath);
      const names = await observer.children(`${basePath}/orders`);
      expect(names.length).toBe(1);
      expect(registration.state).toMatchObject({ kind: "present", path: `${basePath}/orders/${names[0]}` });
      await registration.close();
      await observer.sync(basePath);
      expect(await observer.children(`${basePath}/orders`)).toEqual([]);
    },
  );

  test("register() leaves no entry behind if it times out while disconnected", async () => {
    await cut();
    const given = registry.register({ name: "orders", id: "1", address: "h", port: 1, timeoutMs: 50 });
    await expect(given).rejects.toMatchObject({ code: "TIMEOUT" });
    routes.mode = "pass";
    await eventually(() => client.state === "connected");
    await using other = await registry.register({ name: "orders", id: "2", port: 2 });
    expect(other.isPresent).toBe(true);
    expect(await seen(`${basePath}/orders/1`)).toBeUndefined();
  });
});

describe("Service", () => {
  test("serves its cached instances as stale while disconnected, then reports the missed changes", async () => {
    const path = (id: string): string => `${basePath}/orders/${id}`;
    for (const id of ["a", "b", "c", "d"]) await observer.create(path(id), entryOf(id, 1), { parents: true });
    await client.sync(basePath);
    await using service = await registry.discover("orders");
    const words = await collectEvents(service);
    await cut();
    expect(service.stale).toBe(true);
    expect(Object.keys(portsOf(service)).sort()).toEqual(["a", "b", "c", "d"]);
    expect(service.pick()).toBeDefined();
    // a is recreated with the same data and version, b is changed, c is deleted, e is added and d is untouched.
    await observer.transaction().delete(path("a")).create(path("a"), entryOf("a", 1)).commit();
    await observer.set(path("b"), entryOf("b", 2));
    await observer.delete(path("c"));
    await observer.create(path("e"), entryOf("e", 5));
    await allCaughtUp(ensemble);
    routes.mode = "pass";
    await eventually(() => !service.stale);
    expect(portsOf(service)).toEqual({ a: 1, b: 2, d: 1, e: 5 });
    await eventually(() =>
      expect([...words.slice(1)].sort()).toEqual([
        "added a:1",
        "added e:5",
        "removed a:1",
        "removed c:1",
        "updated b:2",
      ]),
    );
    expect(words.indexOf("removed a:1")).toBeLessThan(words.indexOf("added a:1"));
  });

  test("catches up in the next session after its session expires", async () => {
    await using kept = await theirs.register({ name: "orders", id: "kept", port: 1 });
    const gone = await theirs.register({ name: "orders", id: "gone", port: 1 });
    await client.sync(basePath);
    await using service = await registry.discover("orders");
    await using names = await registry.services();
    const words = await collectEvents(service);
    const old = client.session.id;
    routes.mode = "refuse";
    routes.cut();
    await gone.close();
    await theirs.register({ name: "payments", id: "1" });
    await expire(old);
    routes.mode = "pass";
    await eventually(() => client.state === "connected" && client.session.id !== old);
    await eventually(() => expect(words).toEqual(["snapshot 2", "removed gone:1"]));
    await kept.update({ port: 2 });
    await eventually(() => expect(words.at(-1)).toBe("updated kept:2"));
    await eventually(() => expect(names.names).toEqual(["orders", "payments"]));
  });

  test("discover() waits while no server is reachable, up to its timeout", async () => {
    await theirs.register({ name: "orders", id: "1", port: 1 });
    // After this sync, the client never connects to a server that lacks the entry.
    await client.sync(basePath);
    await cut();
    await expect(registry.discover("orders", { timeoutMs: 50 })).rejects.toMatchObject({ code: "TIMEOUT" });
    const discovering = registry.discover("orders");
    routes.mode = "pass";
    await using service = await discovering;
    expect(portsOf(service)).toEqual({ 1: 1 });
  });

  test("keeps its instances and sees new ones when the leader is killed", async () => {
    await using registration = await registry.register({ name: "orders", id: "1", port: 1 });
    await using service = await registry.discover("orders");
    await service.waitFor();
    const words = await collectEvents(service);
    const { id } = await eventually(() => ensemble.leader());
    await ensemble.kill(id);
    await using other = await theirs.register({ name: "orders", id: "2", port: 2 });
    await eventually(() => expect(portsOf(service)).toEqual({ 1: 1, 2: 2 }));
    await eventually(() => registration.isPresent && other.isPresent && !service.stale);
    // The registration's session may have expired if the election was slow.
    expect(words.filter((word) => word !== "removed 1:1" && word !== "added 1:1")).toEqual(["snapshot 1", "added 2:2"]);
  });

  test("serves its cached instances while the quorum is lost, and catches up afterwards", async () => {
    await using first = await registry.register({ name: "orders", id: "1", port: 1 });
    await using second = await theirs.register({ name: "orders", id: "2", port: 2 });
    await using service = await registry.discover("orders");
    await service.waitFor({ atLeast: 2 });
    const killed = ensemble.members.slice(0, 2).map(({ id }) => id);
    await Promise.all(killed.map((id) => ensemble.kill(id)));
    await eventually(() => client.state === "suspended" || client.state === "lost");
    const update = second.update({ port: 3 });
    expect(service.stale).toBe(true);
    expect(portsOf(service)).toEqual({ 1: 1, 2: 2 });
    expect(service.pick()).toBeDefined();
    for (const id of killed) await ensemble.start(id);
    await ensemble.ready();
    await update;
    await eventually(() => first.isPresent && second.isPresent && !service.stale);
    await eventually(() => expect(portsOf(service)).toEqual({ 1: 1, 2: 3 }));
    for (const { instance } of [first, second]) expect((await seen(instance.path))?.entry["port"]).toBe(instance.port);
  });

  test("with 2,000 instances, reads only the changed entry and reports nothing else after a reconnect", async () => {
    const size = 2_000;
    await observer.create(basePath);
    await observer.create(`${basePath}/orders`);
    const ids = Array.from({ length: size }, (_, index) => `${index}`);
    for (let at = 0; at < size; at += 500) {
      const some = ids.slice(at, at + 500);
      await Promise.all(some.map((id) => observer.create(`${basePath}/orders/${id}`, entryOf(id, 1))));
    }
    await client.sync(basePath);
    await using service = await registry.discover("orders");
    expect(service.instances.length).toBe(size);
    const words = await collectEvents(service);
    const requestsBefore = routes.requests;
    await observer.set(`${basePath}/orders/1234`, entryOf("1234", 2));
    await eventually(() => expect(words).toEqual([`snapshot ${size}`, "updated 1234:2"]));
    // One read, plus any heartbeats.
    expect(routes.requests - requestsBefore).toBeLessThan(50);
    await cut();
    await observer.set(`${basePath}/orders/77`, entryOf("77", 3));
    routes.mode = "pass";
    await eventually(() => !service.stale);
    await eventually(() => expect(words.slice(2)).toEqual(["updated 77:3"]));
    expect(service.instances.length).toBe(size);
  });
});
