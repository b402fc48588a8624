import { randomUUID } from "node:crypto";
import {
  BadVersionError,
  type Client,
  type ConnectOptions,
  connect,
  creatorAcl,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  ServerError,
  SessionExpiredError,
} from "@quorate/core";
import { FaultProxy } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, inject, test } from "vitest";
import { bytes, text } from "../support/bytes.ts";
import { statesOf, treeOf } from "../support/client/cached-tree.ts";
import { follow } from "../support/client/watching.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";
import { addressOf } from "../support/network/wire.ts";
import { recordedRelease } from "./support/real-cluster.ts";
import { sessionTimeoutLimits } from "./support/settings.ts";
import { type RunningTarget, targets } from "./targets.ts";

describe.each(targets)("a client of $name", (target) => {
  let running: RunningTarget;
  let server: string;
  let root: string;
  let client: Client;
  let other: Client;
  const opened: AsyncDisposable[] = [];

  async function open(options: ConnectOptions = {}, at: string = server): Promise<Client> {
    const opening = await connect(`${at}${root}`, { driver: target.driver(), retry: false, ...options });
    opened.push(opening);
    return opening;
  }

  /** Opens a client through a fault proxy. */
  async function openBehindProxy(options: ConnectOptions = {}): Promise<{ client: Client; proxy: FaultProxy }> {
    const proxy = await FaultProxy.listen({ target: addressOf(server) });
    opened.unshift(proxy);
    return { client: await open(options, proxy.connectString), proxy };
  }

  beforeAll(async () => {
    running = await target.start();
    server = running.servers[0] as string;
  });

  afterAll(async () => {
    await running?.[Symbol.asyncDispose]();
  });

  beforeEach(async () => {
    root = `/conformance-${randomUUID()}`;
    await using setup = await connect(server, { driver: target.driver() });
    await setup.create(root);
    client = await open();
    other = await open();
  });

  afterEach(async () => {
    for (const resource of opened.splice(0).toReversed()) await resource[Symbol.asyncDispose]();
  });

  test("create(), get(), set(), children() and delete() round-trip data and stats", async () => {
    const created = await client.create("/a/b", "one", { parents: true });
    expect(created).toMatchObject({ path: "/a/b", stat: { version: 0, dataLength: 3, ephemeralOwner: 0n } });
    const { data, stat } = await client.get("/a/b");
    expect(text(data)).toBe("one");
    expect(stat).toEqual(created.stat);
    const changed = await client.set("/a/b", bytes("three"), { version: 0 });
    expect(changed).toMatchObject({ czxid: stat.czxid, ctime: stat.ctime, version: 1, dataLength: 5 });
    expect(changed.mzxid).toBeGreaterThan(stat.mzxid);
    expect(changed.mtime).toBeGreaterThanOrEqual(stat.mtime);
    expect(await client.children("/a")).toEqual(["b"]);
    expect(await client.countDescendants("/")).toBe(2);
    await client.delete("/a", { recursive: true });
    expect(await client.exists("/a/b")).toBeUndefined();
    await client.sync("/");
  });

  test("pipelined requests of any kind resolve in request order", async () => {
    const asked = Array.from({ length: 50 }, (_, round) => [
      client.create(`/${round}`, "1"),
      client.set(`/${round}`, "2"),
      client.get(`/${round}`),
      client.exists(`/${round}`),
      client.children("/"),
      client.transaction().delete(`/${round}`).commit(),
      client.exists(`/${round}`),
    ]).flat();
    const order: number[] = [];
    const results = await Promise.all(asked.map((call, index) => call.finally(() => order.push(index))));
    expect(order).toEqual(asked.map((_, index) => index));
    expect(results.slice(-5)).toEqual([
      expect.objectContaining({ data: bytes("2") }),
      expect.objectContaining({ version: 1 }),
      ["49"],
      [{ op: "delete", path: "/49" }],
      undefined,
    ]);
  });

  test("get() distinguishes null, empty and binary data", async () => {
    for (const data of [null, new Uint8Array(0), new Uint8Array([0, 255, 128])]) {
      const { path } = await client.create("/data-", data, { mode: "persistent-sequential" });
      expect((await other.get(path)).data).toEqual(data);
    }
  });

  test("server errors have typed classes and report the path without the chroot", async () => {
    await client.create("/a/b", null, { parents: true });
    const failures: readonly (readonly [Promise<unknown>, typeof ServerError, string])[] = [
      [client.get("/missing"), NoNodeError, "/missing"],
      [client.create("/a"), NodeExistsError, "/a"],
      [client.set("/a", null, { version: 7 }), BadVersionError, "/a"],
      [client.delete("/a"), NotEmptyError, "/a"],
    ];
    for (const [call, type, path] of failures) {
      const error = await failureOf(call);
      expect(error).toBeInstanceOf(type);
      expect(error.path).toBe(path);
    }
    expect(await failureOf(client.reconfig({ leaving: [3] }))).toMatchObject({ code: "RECONFIG_DISABLED" });
  });

  test("a transaction is atomic, and its error identifies the failed operation", async () => {
    const results = await client
      .transaction()
      .create("/a", "1")
      .create("/a/s-", null, { mode: "ephemeral-sequential" })
      .check("/a", 0)
      .set("/a", "2")
      .commit();
    expect(results).toHaveLength(4);
    const error = await failureOf(client.transaction().set("/a", "3").create("/a").delete("/a").commit());
    expect(error).toMatchObject({ code: "NODE_EXISTS", index: 1, path: "/a" });
    expect(text((await client.get("/a")).data)).toBe("2");
  });

  test("close() deletes the session's ephemeral znodes and notifies their watchers", async () => {
    const { path } = await client.create("/e-", null, { mode: "ephemeral-sequential" });
    expect((await other.exists(path))?.ephemeralOwner).toBe(client.session.id);
    expect(await client.ephemerals()).toEqual([path]);
    const watch = other.watch(path);
    const seen = follow(watch);
    await watch.ready;
    await client.close();
    await eventually(() => seen.includes(`deleted ${path}`));
    expect(await other.exists(path)).toBeUndefined();
  });

  test("node, children and recursive watches each report their own events in order", async () => {
    const modes = ["node", "children", "recursive"] as const;
    const watches = modes.map((mode) => client.watch("/w", { mode }));
    const [node = [], children = [], tree = []] = watches.map((watch) => follow(watch));
    await Promise.all(watches.map(({ ready }) => ready));
    // Up to 3.8, a child list under a recursive watch is reread after each event, and one read may cover two changes.
    // So wait for every watch.
    for (const [change, counts] of [
      [() => other.create("/w"), [1, 1, 1]],
      [() => other.create("/w/child"), [1, 2, 2]],
      [() => other.set("/w", "1"), [2, 2, 3]],
      [() => other.set("/w/child", "1"), [2, 2, 4]],
      [() => other.delete("/w/child"), [2, 3, 5]],
      [() => other.delete("/w"), [3, 4, 6]],
    ] as const) {
      await change();
      await eventually(() => expect([node.length, children.length, tree.length]).toEqual(counts));
    }
    expect(node).toEqual(["created /w", "dataChanged /w", "deleted /w"]);
    expect(children).toEqual(["created /w", "childrenChanged /w", "childrenChanged /w", "deleted /w"]);
    const branch = ["created /w", "created /w/child", "dataChanged /w", "dataChanged /w/child"];
    expect(tree).toEqual([...branch, "deleted /w/child", "deleted /w"]);
  });

  test("cache() stays in sync with the tree", async () => {
    await other.create("/c/old", "1", { parents: true });
    await using cache = await client.cache("/c");
    expect(statesOf(cache.entries())).toEqual(await treeOf(other, "/c"));
    await other.transaction().set("/c/old", "2").create("/c/new").create("/c/new/deep", "x").delete("/c/old").commit();
    const tree = await treeOf(other, "/c");
    await eventually(() => expect(statesOf(cache.entries())).toEqual(tree));
  });

  test("addAuth() grants access to a znode with a digest ACL", async () => {
    const auth = { scheme: "digest", username: "jo", password: "secret" } as const;
    const jo = await open({ auth });
    await jo.create("/jo", "mine", { acl: creatorAcl });
    expect(await failureOf(client.get("/jo"))).toBeInstanceOf(NoAuthError);
    await client.addAuth(auth);
    expect(text((await client.get("/jo")).data)).toBe("mine");
    expect(await client.whoAmI()).toContainEqual({ authScheme: "digest", user: "jo" });
  });

  test("the server reaps empty containers and expired TTL nodes", async () => {
    await client.create("/container", null, { mode: "container" });
    await client.create("/container/last");
    await client.create("/ttl", null, { ttlMs: 1 });
    await client.delete("/container/last");
    await eventually(async () => (await client.children("/")).length === 0);
  });

  test("negotiatedTimeoutMs is clamped to the server's limits", async () => {
    for (const [sessionTimeoutMs, granted] of [
      [100, sessionTimeoutLimits.minMs],
      [3_000, 3_000],
      [60_000, sessionTimeoutLimits.maxMs],
    ] as const) {
      expect((await open({ sessionTimeoutMs })).session.negotiatedTimeoutMs).toBe(granted);
    }
  });

  test("a session keeps its ephemeral znodes and watches across a reconnect", async () => {
    const { client: cut, proxy } = await openBehindProxy({ retry: {} });
    const { id } = cut.session;
    await cut.create("/e", null, { mode: "ephemeral" });
    const watch = cut.watch("/w");
    const seen = follow(watch);
    await watch.ready;
    proxy.cut();
    await eventually(() => seen.length > 0);
    expect(seen).toEqual(["resync /w"]);
    expect(cut.session.id).toBe(id);
    // After a resync the application rereads. That read follows the restored watch to the server, so no change is
    // missed.
    expect(await cut.exists("/w")).toBeUndefined();
    await other.create("/w");
    await eventually(() => seen.includes("created /w"));
    expect(await cut.ephemerals()).toEqual(["/e"]);
  });

  test("a session expires after a long disconnection, and the client opens a new one", async () => {
    const { client: lost, proxy } = await openBehindProxy({ sessionTimeoutMs: sessionTimeoutLimits.minMs });
    const { session } = lost;
    await lost.create("/e", null, { mode: "ephemeral" });
    proxy.mode = "refuse";
    proxy.cut();
    await eventually(async () => (await other.exists("/e")) === undefined);
    proxy.mode = "pass";
    const next = await lost.whenConnected();
    expect(next.id).not.toBe(session.id);
    expect(session.signal.reason).toBeInstanceOf(SessionExpiredError);
    expect(await failureOf(session.get("/"))).toBeInstanceOf(SessionExpiredError);
    await lost.create("/e");
  });
});

const cluster = inject("conformance");

test.skipIf(cluster === null || recordedRelease.zookeeperHome === undefined)(
  "the real cluster runs the unpacked 3.8",
  () => {
    expect(cluster?.version).toMatch(/^3\.8\./);
  },
);
