import { type Client, connect } from "@quorate/core";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../faults/support/fault-fixture.ts";
import { eventsOf } from "../faults/support/recorders.ts";
import type { Routes } from "../faults/support/routes.ts";
import { allCaughtUp, isLive, memberOf } from "../faults/support/server-view.ts";
import { eventually } from "../support/eventually.ts";
import { kindsOf, type SeenNode, seenBy } from "../support/recipes/kept-nodes.ts";
import type { Servers } from "../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let client: Client;
let observer: Client;
let path: string;
let expire: FaultFixture["expire"];
let cut: FaultFixture["cut"];

useFaultFixture("liveness", (fixture) => {
  ({ ensemble, routes, client, observer, path, expire, cut } = fixture);
});

/** The znode as the servers have it. */
const seen = (at: string): Promise<SeenNode | undefined> => seenBy(observer, at);

/** Collects the items of an iteration as strings. */
function collectEvents<T>(items: AsyncIterable<T>, format: (item: T) => string): readonly string[] {
  const words: string[] = [];
  void (async () => {
    for await (const item of items) words.push(format(item));
  })();
  return words;
}

describe("EphemeralNode", () => {
  test("is recreated with the latest data after the session expires", async () => {
    const node = await EphemeralNode.keep(client, `${path}/node`, "1");
    const kinds = kindsOf(node);
    const old = client.session;
    const setting = node.set("2");
    await expire();
    await eventually(async () => (await seen(node.path))?.owner === client.session.id && client.session.id !== old.id);
    await setting;
    await eventually(async () => (await seen(node.path))?.data === "2");
    await eventually(() => node.isPresent);
    // The znode is deleted with the session, and a connected client may be notified of the deletion first.
    expect(kinds.slice(-2)).toEqual([expect.stringMatching(/^(session-lost|deleted)$/), "present"]);
    expect(await isLive(ensemble, old.id)).toBe(false);
    await node.close();
    expect(await seen(node.path)).toBeUndefined();
  });

  test("replaces its own znode when the client abandons a session that is still alive on the servers", async () => {
    await using early = await connect(routes.connectString, { sessionTimeoutMs: 10_000, sessionMarginMs: 5_000 });
    await using node = await EphemeralNode.keep(early, `${path}/node`, "1");
    const old = early.session;
    const before = await seen(node.path);
    routes.mode = "blackhole";
    await eventually(() => early.state === "lost");
    expect(node.isPresent).toBe(false);
    routes.mode = "pass";
    routes.cut();
    await eventually(() => node.isPresent);
    const after = await seen(node.path);
    expect(await isLive(ensemble, old.id)).toBe(true);
    expect(after).toMatchObject({ owner: early.session.id, data: "1", version: 0 });
    expect(after?.czxid).toBeGreaterThan(before?.czxid ?? 0n);
    await eventually(async () => !(await isLive(ensemble, old.id)));
    expect(await seen(node.path)).toEqual(after);
  });

  test("is not touched by a reconnect within the same session, so watchers see no event", async () => {
    await using node = await EphemeralNode.keep(client, `${path}/node`, "1");
    const kinds = kindsOf(node);
    const before = await seen(node.path);
    await using watch = observer.watch(path, { mode: "recursive" });
    const events = eventsOf(watch);
    await watch.ready;
    for (let round = 0; round < 3; round++) {
      await cut();
      expect(node.isPresent).toBe(true);
      routes.mode = "pass";
      await eventually(() => client.state === "connected");
    }
    await observer.create(`${path}/marker`);
    await eventually(() => events.length > 0);
    expect(events).toEqual([`created ${path}/marker`]);
    expect(await seen(node.path)).toEqual(before);
    expect(kinds).toEqual(["present"]);
  });

  test("set() calls made while disconnected are coalesced and applied after the reconnect", async () => {
    await using node = await EphemeralNode.keep(client, `${path}/node`, "0");
    const { id } = client.session;
    await cut();
    const sets = ["1", "2", "3"].map((data) => node.set(data));
    await expect(node.set("4", { timeoutMs: 20 })).rejects.toMatchObject({ code: "TIMEOUT" });
    routes.mode = "pass";
    await Promise.all(sets);
    await eventually(async () => (await seen(node.path))?.data === "4");
    expect(client.session.id).toBe(id);
    expect((await seen(node.path))?.version).toBeLessThanOrEqual(2);
  });

  test("is recreated after a reconnect if it was deleted in the meantime", async () => {
    await using node = await EphemeralNode.keep(client, `${path}/node`, "1");
    const before = await seen(node.path);
    await cut();
    await observer.delete(node.path);
    routes.mode = "pass";
    await eventually(async () => (await seen(node.path))?.owner === client.session.id);
    expect((await seen(node.path))?.czxid).toBeGreaterThan(before?.czxid ?? 0n);
    await eventually(() => node.isPresent);
  });

  test("becomes occupied if another client replaced its znode during a disconnect", async () => {
    await using node = await EphemeralNode.keep(client, `${path}/node`, "ours");
    await cut();
    await observer.transaction().delete(node.path).create(node.path, "theirs", { mode: "ephemeral" }).commit();
    routes.mode = "pass";
    await eventually(() => node.state.kind === "absent" && node.state.reason === "occupied");
    expect(await seen(node.path)).toMatchObject({ data: "theirs", owner: observer.session.id });
    await observer.delete(node.path);
    await eventually(() => node.isPresent);
    expect((await seen(node.path))?.data).toBe("ours");
  });

  test.each([
    ["set()", (node: EphemeralNode) => node.set("late", { timeoutMs: 60_000 })],
    ["close()", (node: EphemeralNode) => node.close()],
  ])("%s does not touch a znode that replaced the node during a disconnect", async (_, change) => {
    const node = await EphemeralNode.keep(client, `${path}/node`, "ours");
    await cut();
    await observer.transaction().delete(node.path).create(node.path, "theirs", { mode: "ephemeral" }).commit();
    const theirs = await seen(node.path);
    const changing = change(node);
    routes.mode = "pass";
    await eventually(
      () => node.state.kind === "closed" || (node.state.kind === "absent" && node.state.reason === "occupied"),
    );
    expect(await seen(node.path)).toEqual(theirs);
    await observer.delete(node.path);
    await changing;
    if (node.state.kind !== "closed") expect((await seen(node.path))?.data).toBe("late");
    await node.close();
    expect(await seen(node.path)).toBeUndefined();
  });

  test.each(["ephemeral", "ephemeral-sequential"] as const)(
    "keep() in mode %s creates exactly one znode if the response is lost",
    async (mode) => {
      await observer.create(path);
      const drop = routes.dropReply({ op: "create", path: new RegExp(`^${path}/.`) });
      const node = await EphemeralNode.keep(client, `${path}/node`, "1", { mode });
      await drop.dropped;
      await observer.sync(path);
      const [name, ...others] = await observer.children(path);
      expect(others).toEqual([]);
      expect(node.state).toMatchObject({ kind: "present", path: `${path}/${name}` });
      expect(await seen(`${path}/${name}`)).toMatchObject({ data: "1", owner: client.session.id });
      await node.close();
      await eventually(async () => (await observer.children(path)).length === 0);
    },
  );

  test("keep() leaves no znode behind, whenever it times out", async () => {
    await observer.create(path);
    for (const proxy of routes.proxies.values()) proxy.delayMs = 20;
    for (let afterMs = 0; afterMs <= 80; afterMs += 20) {
      const options = { timeoutMs: afterMs };
      const kept = await EphemeralNode.keep(client, `${path}/node`, "1", options).catch(() => undefined);
      await kept?.close();
      await client.sync(path);
      await eventually(async () => (await observer.children(path)).length === 0);
    }
  });

  test("close() while disconnected removes the znode after the reconnect or with the session, for good", async () => {
    const node = await EphemeralNode.keep(client, `${path}/node`);
    await cut();
    const closing = node.close();
    routes.mode = "pass";
    await closing;
    expect(await seen(node.path)).toBeUndefined();
    const other = await EphemeralNode.keep(client, `${path}/other`);
    const old = client.session;
    routes.mode = "blackhole";
    await other.close();
    expect(old.signal.aborted).toBe(true);
    routes.mode = "pass";
    await eventually(() => client.state === "connected");
    await eventually(async () => !(await isLive(ensemble, old.id)));
    expect(await seen(other.path)).toBeUndefined();
    expect(await observer.children(path)).toEqual([]);
  });

  test("keeps the same znode when its server is killed", async () => {
    // Its session outlasts the election of another leader.
    await using patient = await connect(routes.connectString, { sessionTimeoutMs: 20_000 });
    await using node = await EphemeralNode.keep(patient, `${path}/node`);
    const before = await seen(node.path);
    const serving = await memberOf(ensemble, patient);
    await ensemble.kill(serving);
    await eventually(async () => patient.state === "connected" && (await memberOf(ensemble, patient)) !== serving);
    await node.set("after");
    expect(await seen(node.path)).toMatchObject({ czxid: before?.czxid, data: "after", version: 1 });
  });
});

test("Group.watch() yields the joins, leaves, rejoins and updates that it missed during a disconnect", async () => {
  const group = new Group(observer, path);
  await using stays = await group.join("stays", "1");
  const leaves = await group.join("leaves");
  const restarts = await group.join("restarts");
  await client.sync(path);
  const words = collectEvents(new Group(client, path).watch(), (event) =>
    event.type === "snapshot" ? event.members.map(({ id }) => id).join() : `${event.type} ${event.member.id}`,
  );
  await eventually(() => words.length === 1);
  await cut();
  await leaves.close();
  await restarts.close();
  await using restarted = await group.join("restarts");
  await using comes = await group.join("comes");
  await stays.set("2");
  expect([restarted.isPresent, comes.isPresent]).toEqual([true, true]);
  routes.mode = "pass";
  await eventually(() => words.length >= 6);
  expect(words[0]).toBe("stays,leaves,restarts");
  expect([...words.slice(1)].sort()).toEqual([
    "joined comes",
    "joined restarts",
    "left leaves",
    "left restarts",
    "updated stays",
  ]);
  expect(words.indexOf("left restarts")).toBeLessThan(words.indexOf("joined restarts"));
});

test("a group member leaves and rejoins when its session expires", async () => {
  await using member = await new Group(client, path).join("a");
  await observer.sync(path);
  const words = collectEvents(new Group(observer, path).watch(), ({ type }) => type);
  await eventually(() => words.length === 1);
  await expire();
  await eventually(() => words.length === 3);
  await eventually(() => member.isPresent);
  expect(words).toEqual(["snapshot", "left", "joined"]);
  expect((await new Group(observer, path).members())[0]?.stat.ephemeralOwner).toBe(client.session.id);
});

test("watchAlive() reports suspected while the watcher is disconnected, and the true status afterwards", async () => {
  const survivor = await EphemeralNode.keep(observer, `${path}/survivor`);
  const victim = await EphemeralNode.keep(observer, `${path}/victim`);
  const words = collectEvents(
    watchAlive(client, path, { mode: "children" }),
    (life) => `${life.path.slice(path.length + 1)} ${life.status}`,
  );
  await eventually(() => words.length === 2);
  await cut();
  await eventually(() => words.length === 4);
  await victim.close();
  await allCaughtUp(ensemble);
  routes.mode = "pass";
  await eventually(() => words.length >= 6);
  expect([...words.slice(0, 2)].sort()).toEqual(["survivor alive", "victim alive"]);
  expect([...words.slice(2, 4)].sort()).toEqual(["survivor suspected", "victim suspected"]);
  expect([...words.slice(4)].sort()).toEqual(["survivor alive", "victim dead"]);
  await survivor.close();
  await eventually(() => words.at(-1) === "survivor dead");
});
