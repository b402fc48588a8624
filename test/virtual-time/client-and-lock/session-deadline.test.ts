import { type Client, connect, type Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { settledResult, statesOf } from "../../faults/support/recorders.ts";
import { Routes } from "../../faults/support/routes.ts";
import { idOf, isLive, membersServing } from "../../faults/support/server-view.ts";
import { eventually } from "../../support/eventually.ts";
import { waitForContenders } from "../../support/recipes/lock-queue.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;

beforeAll(async () => {
  ensemble = await startServers();
});

beforeEach(async () => {
  routes = await Routes.open(ensemble);
});

afterEach(async () => {
  await routes.close();
});

afterAll(async () => {
  await ensemble?.close();
});

/** Connects a client to this member. */
async function connectTo(id: number, sessionTimeoutMs: number): Promise<Client> {
  const client = await connect(routes.through(id), { sessionTimeoutMs });
  client.setServers(routes.connectString);
  return client;
}

test.each(["leader", "follower"] as const)(
  "a client partitioned from a %s gives up its session and lock before the server expires them",
  async (role) => {
    await using client = await connectTo(await idOf(ensemble, role), 4_000);
    await using observer = await connect(ensemble.connectString, { sessionTimeoutMs: 10_000 });
    const path = `/silent/${role}`;
    const old = client.session;
    const lease = await new Mutex(client, path).acquire();
    const successor = new Mutex(observer, path).acquire();
    await eventually(async () => (await observer.children(path)).length === 2);

    const order: string[] = [];
    const heldAt: boolean[] = [];
    void (async () => {
      for await (const state of client.states()) order.push(state);
    })();
    lease.signal.addEventListener("abort", () => order.push("lease aborted"));
    const succeeded = successor.then((next) => {
      order.push("successor holds");
      heldAt.push(isHeld(lease));
      return next;
    });
    const writing = settledResult(old.create(`/silent/${role}-never`, ""));
    await writing;
    routes.mode = "blackhole";
    const unknown = settledResult(client.set(path, "lost"));

    await using next = await succeeded;
    expect(heldAt).toEqual([false]);
    await eventually(() => order.includes("lost"));
    expect(order.slice(0, 2)).toEqual(["connected", "suspended"]);
    expect(order.slice(2, 4).sort()).toEqual(["lease aborted", "lost"]);
    expect(order.slice(4)).toEqual(["successor holds"]);
    expect(old.signal.reason).toMatchObject({ code: "SESSION_EXPIRED", endedBy: "deadline" });
    expect(lease.signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "deadline-passed" });
    expect(next.fencingToken).toBeGreaterThan(lease.fencingToken);
    expect(await unknown).toMatchObject({ error: { code: "CONNECTION_LOSS", outcome: "unknown" } });
    expect(await settledResult(old.get("/"))).toMatchObject({
      error: { code: "SESSION_EXPIRED", outcome: "not-applied" },
    });
    expect(await settledResult(lease.transaction().set(path, "stale").commit())).toMatchObject({
      error: { code: "LEASE_LOST" },
    });
    await lease.release();
    expect(await isLive(ensemble, old.id)).toBe(false);

    routes.mode = "pass";
    await client.whenConnected({ timeoutMs: 20_000 });
    expect(client.session.id).not.toBe(old.id);
    expect(await membersServing(ensemble, client.session.id)).toHaveLength(1);
    expect((await observer.get(path)).data).toBeNull();
    expect(order.slice(5)).toEqual(["connected"]);
  },
);

test("on a follower partitioned from the leader, a large enough margin ends the lease before a successor acquires", async () => {
  const follower = await idOf(ensemble, "follower");
  // More than `syncLimit` ticks and a quarter of the timeout.
  const options = { sessionTimeoutMs: 8_000, sessionMarginMs: 5_000 };
  await using client = await connect(ensemble.member(follower).connectString, options);
  await using observer = await connectTo(await idOf(ensemble, "leader"), 10_000);
  const lease = await new Mutex(client, "/cut-off").acquire();
  const successor = new Mutex(observer, "/cut-off").acquire();
  await waitForContenders(observer, "/cut-off", 2);
  await ensemble.partition([follower]);
  try {
    await using next = await successor;
    expect(isHeld(lease)).toBe(false);
    expect(next.fencingToken).toBeGreaterThan(lease.fencingToken);
    await eventually(() => lease.signal.aborted);
    expect(lease.signal.reason).toMatchObject({ reason: "deadline-passed" });
  } finally {
    await ensemble.heal();
    await ensemble.ready();
  }
});

/** Whether `assertHeld()` passes. */
function isHeld(lease: Lease): boolean {
  try {
    lease.assertHeld();
    return true;
  } catch {
    return false;
  }
}

test("pings keep an idle session alive and extend validUntil", async () => {
  // Long enough to survive the stalls of a busy machine.
  await using client = await connect(routes.connectString, { sessionTimeoutMs: 8_000 });
  const { session } = client;
  expect(session.negotiatedTimeoutMs).toBe(8_000);
  const states = statesOf(client);
  const first = session.validUntil;
  await eventually(() => session.validUntil > first + 2 * session.negotiatedTimeoutMs);
  expect(states).toEqual(["connected"]);
  expect(client.session).toBe(session);
  expect(await isLive(ensemble, session.id)).toBe(true);
});

test("validUntil counts from when a request was sent, not from its response", async () => {
  await using client = await connect(routes.connectString, { sessionTimeoutMs: 6_000 });
  const { session } = client;
  for (const proxy of routes.proxies.values()) proxy.delayMs = 300;
  for (let round = 0; round < 3; round++) {
    const { requests } = routes;
    const reply = client.get("/");
    await eventually(() => routes.requests > requests);
    const sentBefore = performance.now();
    await reply;
    expect(session.validUntil).toBeLessThanOrEqual(sentBefore + session.negotiatedTimeoutMs * 0.75);
  }
});

test("short disconnects keep both the session and the lock", async () => {
  await using client = await connect(routes.connectString, { sessionTimeoutMs: 10_000 });
  await using observer = await connect(ensemble.connectString);
  const states = statesOf(client);
  const { id } = client.session;
  await using lease = await new Mutex(client, "/blinking").acquire();
  for (let round = 0; round < 5; round++) {
    routes.mode = "refuse";
    routes.cut();
    await eventually(() => client.state === "suspended");
    lease.assertHeld();
    routes.mode = "pass";
    await eventually(() => client.state === "connected");
  }
  expect(lease.signal.aborted).toBe(false);
  lease.assertHeld();
  await lease.transaction().create("/blinking-fenced").commit();
  expect(client.session.id).toBe(id);
  expect(new Set(states)).toEqual(new Set(["connected", "suspended"]));
  await observer.sync("/blinking");
  const [name] = await observer.children("/blinking");
  expect((await observer.exists(`/blinking/${name}`))?.ephemeralOwner).toBe(id);
});

test("the server rejects a fenced write that is in flight when the holder's znode is deleted", async () => {
  await using client = await connect(routes.connectString, { sessionTimeoutMs: 40_000 });
  await using observer = await connect(ensemble.connectString);
  await observer.create("/fenced", "before");
  const lease = await new Mutex(client, "/fenced-lock").acquire();
  await observer.sync("/fenced-lock");
  const [name] = await observer.children("/fenced-lock");
  // Delay the write, so that the deletion arrives first.
  for (const proxy of routes.proxies.values()) proxy.delayMs = 2_000;
  const stale = settledResult(lease.transaction().set("/fenced", "stale").commit());
  await observer.delete(`/fenced-lock/${name}`);
  await using next = await new Mutex(observer, "/fenced-lock").acquire();
  await next.transaction().set("/fenced", "successor").commit();
  expect(await stale).toMatchObject({ error: { code: "LEASE_LOST", reason: "node-deleted" } });
  expect(Buffer.from((await observer.get("/fenced")).data ?? []).toString()).toBe("successor");
  expect(isHeld(lease)).toBe(false);
  expect(lease.signal.aborted).toBe(true);
});
