import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect, digestAcl, openAcl, wireDriver } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { eventsOf, settledResult, sinceResync, statesOf } from "../../faults/support/recorders.ts";
import { Routes } from "../../faults/support/routes.ts";
import { isLive, membersServing } from "../../faults/support/server-view.ts";
import { SessionKiller } from "../../faults/support/session-killer.ts";
import { eventually } from "../../support/eventually.ts";
import { contendersAt } from "../../support/recipes/lock-queue.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let killer: SessionKiller;
let client: Client;
let observer: Client;

beforeAll(async () => {
  ensemble = await startServers();
});

beforeEach(async () => {
  routes = await Routes.open(ensemble);
  killer = new SessionKiller(ensemble);
  observer = await connect(ensemble.connectString);
  client = await connect(routes.connectString, { driver: killer.driver });
});

afterEach(async () => {
  await client.close();
  await observer.close();
  await routes.close();
});

afterAll(async () => {
  await ensemble?.close();
});

/** Ends the client's session on the servers. */
async function expire(): Promise<void> {
  await killer.endSession(client.session.id);
}

test("after a session expires, the client reports lost and opens a new one, and the old leases and znodes end", async () => {
  const old = client.session;
  const states = statesOf(client);
  await client.create("/ended", "0");
  await client.create("/ended/mine", "", { mode: "ephemeral" });
  const lease = await new Mutex(client, "/ended-lock").acquire();
  const watch = client.watch("/ended", { mode: "recursive" });
  const events = eventsOf(watch);
  await watch.ready;

  await expire();
  await eventually(() => client.state === "connected" && client.session.id !== old.id);
  expect(states.filter((state) => state === "lost")).toHaveLength(1);
  expect(states.slice(states.indexOf("lost"))).toEqual(["lost", "connected"]);
  expect(old.signal.reason).toMatchObject({ code: "SESSION_EXPIRED", endedBy: "server" });
  expect(old.validUntil).toBeLessThanOrEqual(performance.now());
  // The lease's znode is deleted with the session, and a connected client may receive that event first.
  const reason = expect.stringMatching(/^(session-ended|node-deleted)$/);
  expect(lease.signal.reason).toMatchObject({ code: "LEASE_LOST", reason });
  expect(() => lease.assertHeld()).toThrow(expect.objectContaining({ code: "LEASE_LOST" }));
  expect(await settledResult(lease.transaction().set("/ended", "stale").commit())).toMatchObject({
    error: { code: "LEASE_LOST" },
  });
  const refused = { error: { code: "SESSION_EXPIRED", outcome: "not-applied" } };
  expect(await settledResult(old.get("/ended"))).toMatchObject(refused);
  expect(await settledResult(old.set("/ended", "stale"))).toMatchObject(refused);
  expect(
    await settledResult(old.create("/ended/late", "", { mode: "ephemeral-sequential", protected: true })),
  ).toMatchObject(refused);
  expect(await settledResult(old.whenConnected())).toMatchObject({ error: { code: "SESSION_EXPIRED" } });
  await lease.release();

  await observer.sync("/ended");
  expect(await observer.children("/ended")).toEqual([]);
  expect(await contendersAt(observer, "/ended-lock")).toEqual([]);
  expect((await observer.get("/ended")).stat.version).toBe(0);
  expect(await isLive(ensemble, old.id)).toBe(false);
  expect(await membersServing(ensemble, client.session.id)).toHaveLength(1);

  // The client's watch continues in the new session.
  await eventually(() => watch.current);
  await observer.create("/ended/child");
  await eventually(() => sinceResync(events).length > 0);
  expect(sinceResync(events)).toEqual(["created /ended/child"]);
  await using again = await new Mutex(client, "/ended-lock").acquire();
  expect(again.fencingToken).toBeGreaterThan(lease.fencingToken);
});

test("a write in flight is never replayed in the next session, but an unsent one is sent there", async () => {
  const old = client.session;
  await client.create("/replay", "0");
  routes.mode = "blackhole";
  const inFlight = [
    settledResult(client.create("/replay/plain")),
    settledResult(client.create("/replay/sequential-", "", { mode: "persistent-sequential" })),
    settledResult(client.create("/replay/ephemeral", "", { mode: "ephemeral" })),
    settledResult(client.set("/replay", "1")),
    settledResult(client.set("/replay", "1", { version: 0 })),
    ...(client.capabilities.has("transactions")
      ? [settledResult(client.transaction().create("/replay/transacted").commit())]
      : []),
  ];
  const pinnedInFlight = settledResult(
    old.create("/replay/pinned", "", { mode: "ephemeral-sequential", protected: true }),
  );
  const read = client.get("/replay");
  await expire();
  await eventually(() => client.state === "suspended");
  const pinnedWaiting = settledResult(old.create("/replay/pinned-waiting"));
  const waiting = client.create("/replay/waiting", "", { mode: "ephemeral" });
  routes.mode = "pass";

  const unknown = { error: { code: "CONNECTION_LOSS", outcome: "unknown" } };
  for (const write of inFlight) expect(await write).toMatchObject(unknown);
  expect(await pinnedInFlight).toMatchObject({ error: { code: "SESSION_EXPIRED" } });
  expect(await pinnedWaiting).toMatchObject({ error: { code: "SESSION_EXPIRED", outcome: "not-applied" } });
  expect((await read).stat.version).toBe(0);
  const { stat } = await waiting;
  expect(client.session.id).not.toBe(old.id);
  expect(stat.ephemeralOwner).toBe(client.session.id);
  await observer.sync("/replay");
  expect(await observer.children("/replay")).toEqual(["waiting"]);
  expect((await observer.get("/replay")).stat.version).toBe(0);
});

test("a waiting acquire() enqueues again exactly once in the new session", async () => {
  const old = client.session;
  const held = await new Mutex(observer, "/line").acquire();
  const acquiring = new Mutex(client, "/line").acquire();
  const contenders = async (): Promise<readonly bigint[]> => {
    const names = await contendersAt(observer, "/line");
    const stats = await Promise.all(names.map((name) => observer.exists(`/line/${name}`)));
    return stats.flatMap((stat) => stat?.ephemeralOwner ?? []);
  };
  await eventually(async () => (await contenders()).includes(old.id));
  await expire();
  await eventually(async () => {
    const owners = await contenders();
    return owners.length === 2 && !owners.includes(old.id);
  });
  expect(new Set(await contenders())).toEqual(new Set([observer.session.id, client.session.id]));
  held.assertHeld();
  await held.release();
  const lease = await acquiring;
  lease.assertHeld();
  expect(await contenders()).toEqual([client.session.id]);
  await lease.release();
  expect(await contenders()).toEqual([]);
});

test("the client survives five expiries in a row, and each session's ephemeral znodes are deleted", async () => {
  await client.create("/again");
  const ids = new Set<bigint>();
  for (let round = 0; round < 5; round++) {
    const { session } = client;
    ids.add(session.id);
    await client.create(`/again/${round}`, "", { mode: "ephemeral" });
    await expire();
    await eventually(() => session.signal.aborted);
    await client.whenConnected();
  }
  expect(ids.size).toBe(5);
  await client.sync("/again");
  expect(await client.children("/again")).toEqual([]);
  for (const id of ids) expect(await isLive(ensemble, id)).toBe(false);
  expect(await isLive(ensemble, client.session.id)).toBe(true);
});

test.for([
  ["ConfigWatcher", "expiry"],
  ["ConfigTree", "expiry"],
  ["ConfigTree", "new key"],
] as const)("%s is stale without read permission, and recovers despite the %s meanwhile", async ([reader, event]) => {
  const path = `/denied-${reader}-${event}`;
  const auth = { scheme: "digest", username: "operator", password: "secret" } as const;
  await using operator = await connect(ensemble.connectString, { auth, driver: wireDriver() });
  await client.create(path, '{"size":1}');
  await using config = await (reader === "ConfigTree"
    ? ConfigTree.open(client, path)
    : ConfigWatcher.open(client, path));
  const { id } = client.session;
  await operator.setAcl(path, [digestAcl(auth.username, auth.password)]);
  if (event === "expiry") {
    await expire();
    await eventually(() => client.state === "connected" && client.session.id !== id);
  } else await operator.create(`${path}/key`, "1");
  await eventually(() => config.unreadable.includes(path));
  expect(config).toMatchObject({ stale: true, value: { size: 1 } });
  await operator.setAcl(path, openAcl);
  await operator.set(path, '{"size":2}');
  await eventually(() => !config.stale && (config.value as { size: number }).size === 2);
  expect(config.unreadable).toEqual([]);
});

// The watch finds a new znode with `exists`, and the cache then reads it with `getData`.
test.for(["exists", "getData"] as const)(
  "ConfigTree with one-shot watches publishes only whole transactions if the session expires during %s",
  async (op, { skip }) => {
    skip(client.capabilities.has("persistent-watches"));
    // The native driver has no transactions.
    await using writer = await connect(ensemble.connectString, { driver: wireDriver() });
    const path = `/torn-${op}`;
    const [user, password] = [`${path}/db/user`, `${path}/password`];
    await client.create(password, "0", { parents: true });
    await using tree = await ConfigTree.open(client, path);
    const values: unknown[] = [];
    tree.on("change", ({ value }) => values.push(value));
    const { dropped } = routes.dropReply({ op, path: user });
    const refusing = dropped.then(() => {
      routes.mode = "refuse";
    });
    await writer.transaction().set(password, "1").create(`${path}/db`).create(user, "1").commit();
    await refusing;
    await expire();
    await writer.transaction().set(password, "2").set(user, "2").commit();
    // The outage outlasts the tree's wait for one-shot watches.
    await eventually(() => tree.ageMs > 1_000);
    routes.mode = "pass";
    await eventually(() => !tree.stale);
    expect(values).toEqual([{ db: { user: 2 }, password: 2 }]);
  },
);
