import { type Client, connect, openAcl, type Stat } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import { Mutex } from "@quorate/lock";
import type { ReplyMatch } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { eventsOf, settledResult, statesOf } from "../../faults/support/recorders.ts";
import { Routes } from "../../faults/support/routes.ts";
import { bytes } from "../../support/bytes.ts";
import { eventually } from "../../support/eventually.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let client: Client;
let observer: Client;

beforeAll(async () => {
  ensemble = await startServers();
  routes = await Routes.open(ensemble);
  observer = await connect(ensemble.connectString);
});

beforeEach(async () => {
  client = await connect(routes.connectString);
});

afterEach(async () => {
  await client.close();
});

afterAll(async () => {
  await observer?.close();
  await routes?.close();
  await ensemble?.close();
});

/** The error for a write whose response was lost. */
const unknown = { error: { code: "CONNECTION_LOSS", outcome: "unknown" } };
const creates = ["create", "create2"] as const;

/**
 * Calls `run` while dropping the responses to the matching requests, in this order. The servers still apply each
 * request.
 */
async function losing<T>(matches: readonly ReplyMatch[], run: () => Promise<T>): Promise<T> {
  const lost: ReplyMatch[] = [];
  let callOff = (): void => {};
  let isOver = false;
  void (async () => {
    for (const match of matches) {
      const drop = routes.dropReply(match);
      callOff = drop.cancel;
      await drop.dropped;
      if (isOver) return;
      lost.push(match);
    }
  })();
  const result = await run();
  isOver = true;
  callOff();
  expect(lost, "these requests were made").toEqual(matches);
  return result;
}

/**
 * The children of `path`, read by the observer. Empty if `path` is gone, as a container is some time after its last
 * child.
 */
async function children(path: string): Promise<readonly string[]> {
  await observer.sync(path, { quorum: true });
  return (await ignoreNoNode(observer.children(path))) ?? [];
}

async function newestStat(path: string): Promise<Stat | undefined> {
  await observer.sync(path, { quorum: true });
  return await observer.exists(path);
}

async function versionOf(path: string): Promise<number | undefined> {
  return (await newestStat(path))?.version;
}

describe("a lost response to an applied request", () => {
  test("create() reports outcome unknown and creates one znode", async () => {
    await client.create("/plain");
    const created = await losing([{ op: creates, path: "/plain/one" }], () =>
      settledResult(client.create("/plain/one", "1")),
    );
    expect(created).toMatchObject(unknown);
    expect(created).toMatchObject({ error: { op: "create", path: "/plain/one" } });
    expect(await children("/plain")).toEqual(["one"]);
    const sequential = await losing([{ op: creates, path: "/plain/s-" }], () =>
      settledResult(client.create("/plain/s-", "1", { mode: "persistent-sequential" })),
    );
    expect(sequential).toMatchObject(unknown);
    expect(await children("/plain")).toHaveLength(2);
  });

  test.each([
    { mode: "ephemeral-sequential", by: "client", also: [] },
    { mode: "persistent-sequential", by: "client", also: [] },
    { mode: "ephemeral-sequential", by: "session", also: ["sync"] },
    { mode: "ephemeral-sequential", by: "session", also: ["getChildren", "exists"] },
  ] as const)(
    "a protected $mode create() by the $by returns its single znode, with the responses to $also lost too",
    async ({ mode, by, also }) => {
      const directory = `/protected-${mode}-${by}-${also.join("-")}`;
      await client.create(directory);
      const matches = [
        { op: creates, path: new RegExp(`^${directory}/`) },
        ...also.map((op) => (op === "sync" ? { path: /_sync_/ } : { op })),
      ];
      const operations = by === "client" ? client : client.session;
      const { path, stat } = await losing(matches, () =>
        operations.create(`${directory}/n-`, "1", { mode, protected: true }),
      );
      const [name, ...others] = await children(directory);
      expect(others).toEqual([]);
      expect(path).toBe(`${directory}/${name}`);
      expect(await observer.exists(path)).toEqual(stat);
      expect(stat.ephemeralOwner).toBe(mode === "ephemeral-sequential" ? client.session.id : 0n);
    },
  );

  test("a protected create() with missing parents creates one znode", async () => {
    const { path } = await losing(
      [
        { op: creates, path: "/made" },
        { op: creates, path: /^\/made\/here\/_c_/ },
      ],
      () =>
        client.session.create("/made/here/n-", "1", { mode: "ephemeral-sequential", protected: true, parents: true }),
    );
    expect(await children("/made/here")).toEqual([path.slice("/made/here/".length)]);
  });

  const versioned: readonly (readonly [
    op: "setData" | "delete" | "setAcl",
    call: (path: string) => Promise<unknown>,
  ])[] = [
    ["setData", (path) => client.set(path, "1", { version: 0 })],
    ["delete", (path) => client.delete(path, { version: 0 })],
    ["setAcl", (path) => client.setAcl(path, openAcl, { version: 0 })],
  ];

  test.each(versioned)("a versioned %s reports outcome unknown and is applied once", async (op, call) => {
    const path = `/versioned-${op}`;
    await client.create(path, "0");
    expect(await losing([{ op }], () => settledResult(call(path)))).toMatchObject(unknown);
    const stat = await newestStat(path);
    expect(stat && [stat.version, stat.aversion]).toEqual({ setData: [1, 0], setAcl: [0, 1], delete: undefined }[op]);
  });

  test.each(versioned)("a versioned %s does not touch a znode that was recreated in the meantime", async (op, call) => {
    const path = `/recreated-${op}`;
    await client.create(path, "0");
    const replaced = routes.dropReply({ op }).dropped.then(async () => {
      routes.mode = "refuse";
      await observer.sync(path, { quorum: true });
      if (op !== "delete") await observer.delete(path);
      await observer.create(path, "another");
      routes.mode = "pass";
    });
    const [written] = await Promise.all([settledResult(call(path)), replaced]);
    expect(written).toMatchObject(unknown);
    await client.sync(path);
    expect(await client.get(path)).toMatchObject({ data: bytes("another"), stat: { version: 0, aversion: 0 } });
  });

  test.each(versioned)("a versioned %s that never reached a server is retried and applied once", async (op, call) => {
    const path = `/never-came-${op}`;
    await client.create(path, "0");
    routes.mode = "blackhole";
    const written = settledResult(call(path));
    routes.cut();
    routes.mode = "pass";
    expect(await written).toHaveProperty("value");
    const stat = await newestStat(path);
    expect(stat && [stat.version, stat.aversion]).toEqual({ setData: [1, 0], setAcl: [0, 1], delete: undefined }[op]);
  });

  test("set() and delete() report outcome unknown and are applied once", async () => {
    await client.create("/once", "0");
    await client.create("/once/deleted");
    const set = await losing([{ op: "setData", path: "/once" }], () => settledResult(client.set("/once", "1")));
    expect(set).toMatchObject(unknown);
    expect(await versionOf("/once")).toBe(1);
    const deleted = await losing([{ op: "delete" }], () => settledResult(client.delete("/once/deleted")));
    expect(deleted).toMatchObject(unknown);
    expect(await versionOf("/once/deleted")).toBeUndefined();
  });

  test("a transaction reports outcome unknown and is applied once", async () => {
    await client.create("/at-once", "0");
    const committed = await losing([{ op: "multi", path: "/at-once" }], () => {
      const transaction = client.transaction().set("/at-once", "1");
      return settledResult(transaction.create("/at-once/s-", "", { mode: "persistent-sequential" }).commit());
    });
    expect(committed).toMatchObject(unknown);
    expect(await versionOf("/at-once")).toBe(1);
    expect(await children("/at-once")).toHaveLength(1);
  });

  test("reads are retried unless retry is false", async () => {
    await client.create("/read", "data");
    await client.create("/read/child");
    const states = statesOf(client);
    const { data } = await losing([{ op: "getData" }, { op: "getData" }], () => client.get("/read"));
    expect(Buffer.from(data ?? []).toString()).toBe("data");
    expect(await losing([{ op: ["getChildren", "getChildren2"] }], () => client.children("/read"))).toEqual(["child"]);
    expect(await losing([{ op: "exists" }], () => client.exists("/read/missing"))).toBeUndefined();
    await losing([{ op: "sync" }], () => client.sync("/read"));
    expect(new Set(states)).toEqual(new Set(["connected", "suspended"]));
    const alone = await connect(routes.connectString, { retry: false });
    expect(await losing([{ op: "getData" }], () => settledResult(alone.get("/read")))).toMatchObject({
      error: { code: "CONNECTION_LOSS" },
    });
    await alone.close();
  });

  test.each(["node", "recursive"] as const)("a %s watch is still armed and reports each change once", async (mode) => {
    const path = `/armed-${mode}`;
    await client.create(path, "0");
    const watch = client.watch(path, { mode });
    const events = eventsOf(watch);
    await losing([{ op: "addWatch" }], () => watch.ready);
    await eventually(() => watch.current);
    const before = events.length;
    for (let count = 1; count <= 5; count++) await observer.set(path, String(count));
    await eventually(() => events.length - before >= 5);
    await client.sync(path);
    await client.exists(path);
    expect(events.slice(before)).toEqual(Array(5).fill(`dataChanged ${path}`));
  });
});

describe("Mutex with a lost response", () => {
  const contender = /\/_c_[^/]*-lock-$/;

  test.each([
    ["its create", [{ op: creates, path: contender }]],
    ["its listing", [{ op: "getChildren" }]],
    [
      "its create and to both requests that look for the znode",
      [{ op: creates, path: contender }, { path: /_sync_/ }, { op: "getChildren" }],
    ],
    ["the parent's create", [{ op: "createContainer" }]],
    ["the parent's create and its own", [{ op: "createContainer" }, { op: creates, path: contender }]],
  ] as readonly (readonly [string, readonly ReplyMatch[]])[])(
    "acquire() creates exactly one contender after losing the response to %s",
    async (name, matches) => {
      const path = `/lock ${name}`;
      if (matches[0]?.op !== "createContainer") await observer.create(path, null, { mode: "container" });
      const lease = await losing(matches, () => new Mutex(client, path).acquire());
      const [child, ...others] = await children(path);
      expect(others).toEqual([]);
      const stat = await observer.exists(`${path}/${child}`);
      expect(stat?.ephemeralOwner).toBe(client.session.id);
      expect(stat?.czxid).toBe(lease.fencingToken);
      lease.assertHeld();
      await lease.transaction().set(`${path}/${child}`, "fenced").commit();
      await lease.release();
      expect(await children(path)).toEqual([]);
    },
  );

  test("tryAcquire() of a held lock returns undefined and leaves no contender", async () => {
    await using held = await new Mutex(observer, "/try").acquire();
    const tried = await losing([{ op: creates, path: contender }], () => new Mutex(client, "/try").tryAcquire());
    expect(tried).toBeUndefined();
    expect(await children("/try")).toHaveLength(1);
    held.assertHeld();
  });

  test("an aborted acquire() leaves no contender", async () => {
    await using held = await new Mutex(observer, "/given-up").acquire();
    const controller = new AbortController();
    const dropped = routes.dropReply({ op: creates, path: contender }).dropped.then(() => controller.abort());
    await expect(new Mutex(client, "/given-up").acquire({ signal: controller.signal })).rejects.toMatchObject({
      code: "ABORTED",
    });
    await dropped;
    await eventually(async () => (await children("/given-up")).length === 1);
    held.assertHeld();
    // None appears later either: after this sync, all earlier requests of the session have completed.
    await client.sync("/given-up");
    expect(await children("/given-up")).toHaveLength(1);
  });

  test("a fenced write reports outcome unknown, is applied once, and keeps the lock", async () => {
    await client.create("/guarded", "0");
    await using lease = await new Mutex(client, "/guarding").acquire();
    const written = await losing([{ op: "multi" }], () =>
      settledResult(lease.transaction().set("/guarded", "1").commit()),
    );
    expect(written).toMatchObject(unknown);
    expect(await versionOf("/guarded")).toBe(1);
    await client.whenConnected();
    await lease.transaction().set("/guarded", "2", { version: 1 }).commit();
    expect(await versionOf("/guarded")).toBe(2);
    lease.assertHeld();
    expect(lease.signal.aborted).toBe(false);
  });
});

describe("a lost response when the client's deadline passes before the session expires", () => {
  let dying: Client;

  beforeEach(async () => {
    // The client gives up the session after a quarter of the servers' timeout.
    const options = { sessionTimeoutMs: 4_000, sessionMarginMs: 3_000, operationTimeoutMs: 10_000 };
    dying = await connect(routes.connectString, options);
  });

  afterEach(async () => {
    await dying.close();
  });

  /** Drops the response, and keeps all servers unreachable until the client gives up the session. */
  async function losingTheSession<T>(run: () => Promise<T>): Promise<T> {
    const { session } = dying;
    const dropped = routes.dropReply({ op: creates, path: /\/_c_/ }).dropped.then(() => {
      routes.mode = "refuse";
    });
    const running = run();
    running.catch(() => {});
    await dropped;
    await eventually(() => session.signal.aborted);
    routes.mode = "pass";
    return await running;
  }

  test("a protected create() replaces the old session's znode", async () => {
    await observer.create("/dying");
    const old = dying.session.id;
    const { path, stat } = await losingTheSession(() =>
      dying.create("/dying/n-", "1", { mode: "ephemeral-sequential", protected: true }),
    );
    expect(dying.session.id).not.toBe(old);
    expect(stat.ephemeralOwner).toBe(dying.session.id);
    expect(await children("/dying")).toEqual([path.slice("/dying/".length)]);
    expect(path).toMatch(/0000000001$/);
  });

  test("a protected session.create() rejects, and its znode is deleted with the session", async () => {
    await observer.create("/pinned");
    const { session } = dying;
    const created = await losingTheSession(() =>
      settledResult(session.create("/pinned/n-", "1", { mode: "ephemeral-sequential", protected: true })),
    );
    expect(created).toMatchObject({ error: { code: "SESSION_EXPIRED" } });
    expect(await children("/pinned")).toHaveLength(1);
    await eventually(async () => (await children("/pinned")).length === 0);
  });

  test("acquire() ignores its old contender and gets the lock in the new session", async () => {
    await observer.create("/dying-lock", null, { mode: "container" });
    const old = dying.session.id;
    const lease = await losingTheSession(() => new Mutex(dying, "/dying-lock").acquire());
    const [name, ...others] = await children("/dying-lock");
    expect(others).toEqual([]);
    const stat = await observer.exists(`/dying-lock/${name}`);
    expect(dying.session.id).not.toBe(old);
    expect(stat?.ephemeralOwner).toBe(dying.session.id);
    expect(stat?.czxid).toBe(lease.fencingToken);
    await lease.release();
    expect(await children("/dying-lock")).toEqual([]);
  });
});
