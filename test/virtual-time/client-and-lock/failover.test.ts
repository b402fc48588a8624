import { type Client, connect } from "@quorate/core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { eventsOf, type SettledResult, settledResult, sinceResync, statesOf } from "../../faults/support/recorders.ts";
import { Routes } from "../../faults/support/routes.ts";
import { idOf, isLive, memberOf, membersServing, treeAt } from "../../faults/support/server-view.ts";
import { eventually } from "../../support/eventually.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;

beforeAll(async () => {
  ensemble = await startServers();
});

afterEach(async () => {
  await routes?.close();
  for (const { id } of ensemble.members) {
    await ensemble.start(id);
    await ensemble.resume(id);
  }
  await ensemble.ready();
});

afterAll(async () => {
  await ensemble?.close();
});

/** Connects a client to this member, and then allows it to use the others too. */
async function connectTo(id: number, sessionTimeoutMs: number): Promise<Client> {
  routes = await Routes.open(ensemble);
  const client = await connect(routes.through(id), { sessionTimeoutMs });
  client.setServers(routes.connectString);
  return client;
}

/** Connects a client directly to a member other than this one, bypassing the routes. */
function connectToOthers(id: number): Promise<Client> {
  const others = ensemble.members.filter((member) => member.id !== id);
  return connect(others.map(({ connectString }) => connectString).join(","), { sessionTimeoutMs: 60_000 });
}

/** Keeps setting a znode to 1, 2, 3... until it is stopped or the client is closed. */
function writer(client: Client, path: string): { stop(): Promise<readonly SettledResult<unknown>[]> } {
  const endings: SettledResult<unknown>[] = [];
  let isStopped = false;
  const running = (async () => {
    while (!isStopped && client.state !== "closed") {
      endings.push(await settledResult(client.set(path, String(endings.length + 1))));
    }
  })();
  return {
    stop: async () => {
      isStopped = true;
      await running;
      return endings;
    },
  };
}

test.each([
  ["kill", "follower"],
  ["kill", "leader"],
  ["stop", "leader"],
  ["pause", "follower"],
  ["pause", "leader"],
] as const)(
  "after %s of the %s that it is connected to, a client keeps its session, watches and reads",
  async (verb, role) => {
    const member = await idOf(ensemble, role);
    // The session must outlast an election, whose duration depends on the machine.
    await using client = await connectTo(member, role === "leader" ? 60_000 : 20_000);
    await using observer = await connectToOthers(member);
    const { id } = client.session;
    const states = statesOf(client);
    const root = `/${verb}-${role}`;
    await client.create(root, "");
    await client.create(`${root}/node`, "0");
    await client.create(`${root}/written`, "0");
    await client.create(`${root}/mine`, "", { mode: "ephemeral" });
    const watches = [
      client.watch(`${root}/node`),
      client.watch(root, { mode: "children" }),
      client.watch(root, { mode: "recursive" }),
    ] as const;
    const [node, children, recursive] = [eventsOf(watches[0]), eventsOf(watches[1]), eventsOf(watches[2])];
    await Promise.all(watches.map(({ ready }) => ready));
    expect(await membersServing(ensemble, id)).toEqual([member]);
    await observer.set(`${root}/node`, "1");
    await eventually(() => recursive.length > 0 && node.length > 0);
    expect(recursive).toEqual([`dataChanged ${root}/node`]);

    const writing = writer(client, `${root}/written`);
    routes.mode = "refuse";
    await ensemble[verb](member);
    // The client detects a paused follower by its silence. With the long timeout, that would take 40 s.
    if (verb === "pause" && role === "leader") routes.cut();
    await eventually(() => states.includes("suspended"));
    await ensemble.ready();
    await eventually(() => observer.set(`${root}/node`, "while away"));
    await eventually(async () => (await observer.exists(`${root}/away`)) ?? (await observer.create(`${root}/away`)));
    const read = client.get(`${root}/node`);
    routes.mode = "pass";
    expect(Buffer.from((await read).data ?? []).toString()).toBe("while away");
    const writes = await writing.stop();
    expect(await memberOf(ensemble, client)).not.toBe(member);

    // Each watch reports the missed changes as one resync, and later changes individually.
    for (const events of [node, children, recursive]) {
      await eventually(() => events.some((event) => event.startsWith("resync ")));
      expect(events.filter((event) => event.startsWith("resync "))).toHaveLength(1);
    }
    await Promise.all(watches.map((watch) => eventually(() => watch.current)));
    // This sync completes after the watches are armed on the new member. That member may have lagged, so old changes may
    // still arrive after the resync. The event for `caught-up` marks their end.
    await client.sync(root);
    const before = children.length;
    await observer.create(`${root}/caught-up`);
    await eventually(() => recursive.includes(`created ${root}/caught-up`) && children.length > before);
    await client.sync(root);
    const seen = [node.length, children.length, recursive.length] as const;
    const changes: string[] = [];
    for (let count = 1; count <= 20; count++) {
      await observer.set(`${root}/node`, `after ${count}`);
      await observer.create(`${root}/child-${count}`);
      changes.push(`dataChanged ${root}/node`, `created ${root}/child-${count}`);
    }
    const newEvents = (): string[][] => [node.slice(seen[0]), children.slice(seen[1]), recursive.slice(seen[2])];
    if (client.capabilities.has("persistent-watches")) {
      await eventually(() => recursive.length - seen[2] >= changes.length && children.length > seen[1]);
      const [ofNode, ofList, ofTree] = newEvents();
      expect([ofNode, ofTree]).toEqual([Array(20).fill(changes[0]), changes]);
      // Next to a recursive watch, the child list uses a one-shot watch, which may merge changes in quick succession.
      expect(new Set(ofList)).toEqual(new Set([`childrenChanged ${root}`]));
    } else {
      // One-shot watches reread after each event, so they may merge changes of one type in quick succession.
      const once = [new Set([changes[0]]), new Set([`childrenChanged ${root}`]), new Set(changes)];
      await eventually(() => {
        expect(newEvents().map((events) => new Set(events))).toEqual(once);
        return true;
      });
    }

    // Both the client and the servers agree that the session survived.
    expect(client.session.id).toBe(id);
    expect(states).toEqual(["connected", "suspended", "connected"]);
    await observer.sync(root);
    expect((await observer.exists(`${root}/mine`))?.ephemeralOwner).toBe(id);

    // Each write was applied at most once, and its result was reported correctly.
    const unknown = writes.filter((write) => "error" in write);
    for (const write of unknown)
      expect(write).toMatchObject({ error: { code: "CONNECTION_LOSS", outcome: "unknown" } });
    expect(unknown.length).toBeLessThanOrEqual(1);
    const { version } = (await observer.exists(`${root}/written`)) ?? expect.fail("gone");
    expect(version).toBeGreaterThanOrEqual(writes.length - unknown.length);
    expect(version).toBeLessThanOrEqual(writes.length);
    expect(await treeAt(client, root)).toEqual(await treeAt(observer, root));
  },
);

test("setServers() moves the session to another server", async () => {
  await using client = await connectTo(1, 9_000);
  await using observer = await connectToOthers(1);
  const { id } = client.session;
  await client.create("/moved", "0");
  await client.create("/moved/mine", "", { mode: "ephemeral" });
  const watch = client.watch("/moved");
  const events = eventsOf(watch);
  await watch.ready;
  client.setServers(routes.through(1, 3));
  await client.set("/moved", "1");
  expect(await membersServing(ensemble, id)).toEqual([1]);
  expect(events).toEqual(["dataChanged /moved"]);

  const reads = Array.from({ length: 50 }, () => client.get("/moved"));
  client.setServers(routes.through(2));
  await Promise.all(reads);
  expect(await memberOf(ensemble, client)).toBe(2);
  await eventually(() => events.at(-1) === "resync /moved");
  client.setServers(routes.through(3));
  await eventually(async () => (await memberOf(ensemble, client)) === 3);
  await eventually(() => events.length === 3 && watch.current);
  // This sync completes after the watch is armed on the new member.
  await client.sync("/moved");
  await observer.set("/moved", "2");
  await eventually(() => events.length === 4);
  expect(events).toEqual(["dataChanged /moved", "resync /moved", "resync /moved", "dataChanged /moved"]);
  expect(client.session.id).toBe(id);
  await observer.sync("/");
  expect((await observer.exists("/moved/mine"))?.ephemeralOwner).toBe(id);
});

test("a quorum loss shorter than the session timeout suspends the client, and pending calls complete afterwards", async () => {
  const leader = await idOf(ensemble, "leader");
  const follower = await idOf(ensemble, "follower");
  await using client = await connectTo(follower, 60_000);
  const { id } = client.session;
  await client.create("/outage", "0");
  await client.create("/outage/mine", "", { mode: "ephemeral" });
  const watch = client.watch("/outage");
  const events = eventsOf(watch);
  await watch.ready;
  const states = statesOf(client);
  const down = ensemble.members.map((member) => member.id).filter((member) => member !== follower);
  expect(down).toContain(leader);

  await Promise.all(down.map((member) => ensemble.kill(member)));
  await eventually(() => client.state === "suspended");
  const read = client.get("/outage");
  const write = client.set("/outage", "1");
  const checked = client.set("/outage", "2", { version: 1 });
  await expect(client.set("/outage", "never", { timeoutMs: 50 })).rejects.toMatchObject({
    code: "TIMEOUT",
    outcome: "not-applied",
  });
  await expect(client.get("/outage", { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "ABORTED" });
  await Promise.all(down.map((member) => ensemble.start(member)));

  await Promise.all([read, write, checked]);
  expect(client.session.id).toBe(id);
  expect(states).toEqual(["connected", "suspended", "connected"]);
  await eventually(() => watch.current);
  expect(events.filter((event) => event.startsWith("resync "))).toEqual(["resync /outage"]);
  await using observer = await connectToOthers(follower);
  await observer.sync("/");
  expect((await observer.exists("/outage/mine"))?.ephemeralOwner).toBe(id);
  expect(await treeAt(observer, "/outage")).toEqual(
    new Map([
      ["/outage", "2"],
      ["/outage/mine", ""],
    ]),
  );
  expect((await observer.get("/outage")).stat.version).toBe(2);
});

test("a quorum loss longer than the session timeout leads to a new session and deletes the old ephemeral znodes", async () => {
  const follower = await idOf(ensemble, "follower");
  await using client = await connectTo(follower, 4_000);
  const old = client.session;
  await client.create("/long-outage", "");
  await client.create("/long-outage/mine", "", { mode: "ephemeral" });
  const watch = client.watch("/long-outage");
  const events = eventsOf(watch);
  await watch.ready;
  const states = statesOf(client);
  const down = ensemble.members.map((member) => member.id).filter((member) => member !== follower);

  await Promise.all(down.map((member) => ensemble.kill(member)));
  // Check the history, because the state may already be `lost`.
  await eventually(() => states.includes("suspended"));
  const pinned = settledResult(old.create("/long-outage/pinned", "", { mode: "ephemeral" }));
  const tooLate = settledResult(client.set("/long-outage", "given up"));
  await eventually(() => old.signal.aborted);
  expect(client.state).toBe("lost");
  expect(await pinned).toMatchObject({ error: { code: "SESSION_EXPIRED", outcome: "not-applied" } });
  expect(await tooLate).toMatchObject({ error: { code: "CONNECTION_LOSS", outcome: "not-applied" } });
  // Longer than the default operation timeout, which could end this read as it did the write.
  const read = settledResult(client.get("/long-outage", { timeoutMs: 60_000 }));
  await Promise.all(down.map((member) => ensemble.start(member)));

  await client.whenConnected({ timeoutMs: 60_000 });
  expect(await read).toHaveProperty("value");
  expect(client.session.id).not.toBe(old.id);
  expect(states).toEqual(["connected", "suspended", "lost", "connected"]);
  await eventually(async () => !(await isLive(ensemble, old.id)));
  await using observer = await connectToOthers(follower);
  await observer.sync("/long-outage");
  expect(await observer.children("/long-outage")).toEqual([]);
  expect(await isLive(ensemble, client.session.id)).toBe(true);

  await eventually(() => watch.current);
  await observer.set("/long-outage", "after");
  await eventually(() => sinceResync(events).length > 0);
  expect(sinceResync(events)).toEqual(["dataChanged /long-outage"]);
});
