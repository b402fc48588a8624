import { type Client, connect, NoNodeError } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { simulate } from "@quorate/testing/simulation";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../support/eventually.ts";

/** Loads a second copy of the packages. */
async function reload() {
  vi.resetModules();
  return {
    ...(await import("@quorate/core")),
    ...(await import("@quorate/config")),
    ...(await import("@quorate/lock")),
    ...(await import("@quorate/leader")),
    ...(await import("@quorate/liveness")),
    ...(await import("@quorate/registry")),
    ...(await import("@quorate/sync")),
    ...(await import("@quorate/testing/simulation")),
  };
}

let server: EmbeddedServer;
let client: Client;
let copy: Awaited<ReturnType<typeof reload>>;

beforeAll(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  copy = await reload();
});

afterAll(async () => {
  await client.close();
  await server.close();
  vi.resetModules();
});

test("instanceof matches the errors of another copy by their class", async () => {
  expect(copy.NoNodeError).not.toBe(NoNodeError);
  const error = await client.get("/missing").catch((caught: unknown) => caught);
  const types = [copy.NoNodeError, copy.ServerError, copy.QuorateError, copy.NodeExistsError];
  expect(types.map((type) => error instanceof type)).toEqual([true, true, true, false]);
});

test("a reloaded Mutex waits for the old one on the same client, and reports the loss of its lease", async () => {
  const old = await new Mutex(client, "/lock").acquire();
  const mutex = new copy.Mutex(client, "/lock");
  expect(await mutex.tryAcquire()).toBeFalsy();
  const acquiring = mutex.acquire();
  await old.release();
  const lease = await acquiring;
  expect(server.leaks().ephemerals).toHaveLength(1);
  server.expireSession(client.session.id);
  await eventually(() => expect(lease.signal.aborted).toBe(true));
  await client.whenConnected();
});

test("drain() stops the run() of a reloaded LeaderLatch", async () => {
  await using draining = await connect(server.connectString);
  const latch = new copy.LeaderLatch(draining, "/drained");
  const running = latch.run((term) => term.ended);
  await eventually(() => latch.isLeader);
  await draining.drain();
  expect(latch.isLeader).toBe(false);
  await running;
});

test("a reloaded Mutex shares the count of maxPending with the old one", async () => {
  const first = new Mutex(client, "/lock", { maxPending: 1 }).run(() => "ran");
  const second = new copy.Mutex(client, "/lock", { maxPending: 1 }).run(() => "ran");
  expect(await Promise.allSettled([first, second])).toMatchObject([
    { value: "ran" },
    { reason: { code: "PENDING_LIMIT" } },
  ]);
});

test("reloaded recipes work with the old client, also under fake timers", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  {
    await using _node = await copy.EphemeralNode.keep(client, "/alive/a", "up");
    await using lease = await new copy.Mutex(client, "/lock").acquire();
    vi.advanceTimersByTime(3_600_000);
    lease.assertHeld();
    await new copy.SharedValue<number>(client, "/value").set(1);
    await new copy.SharedValue<number>(client, "/value").edit((value) => value + 1);
    expect((await client.get("/value")).data).toEqual(expect.objectContaining({ 0: "2".charCodeAt(0) }));
    expect(server.leaks().ephemerals).toHaveLength(2);
  }
  expect(server.leaks().ephemerals).toEqual([]);
});

test("a reloaded ConfigWatcher follows its znode through the old client", async () => {
  await client.create("/config", "1");
  await using config = await copy.ConfigWatcher.open(client, "/config");
  await client.set("/config", "2");
  await eventually(() => expect(config.value).toBe(2));
});

test("a reloaded registry registers and discovers through the old client", async () => {
  await using registry = new copy.ServiceRegistry(client);
  await using orders = await registry.discover("orders");
  await registry.register({ name: "orders", id: "a", address: "10.0.0.1", port: 80 });
  await eventually(() => expect(orders.instances).toMatchObject([{ id: "a", address: "10.0.0.1" }]));
});

test("a reloaded CountDownLatch counts down through the old client", async () => {
  const latch = new copy.CountDownLatch(client, "/latch", { count: 1 });
  await latch.countDown();
  await latch.wait({ timeoutMs: 5_000 });
  expect(await client.children("/latch")).not.toEqual([]);
});

test("a reloaded simulate() serves the old connect(), and excludes the old simulate()", async () => {
  const running = copy.simulate({ seed: 1 }, async (world) => {
    await new Mutex(await connect(world.ensemble().connectString), "/lock").run(() => world.run("1m"));
  });
  await expect(simulate({ seed: 1 }, () => {})).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await running;
});
