import { type Client, ConnectionLossError, connect, NotReadOnlyError, wireDriver } from "@quorate/core";
import { ErrorCode, OpCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { EmbeddedServer, EmbeddedServerError, type TreeSnapshot } from "../../src/index.ts";
import { RawSession } from "./support/raw-session.ts";

let server: EmbeddedServer;
let client: Client;
const clients: Client[] = [];

async function open(options: Parameters<typeof connect>[1] = {}): Promise<Client> {
  const opened = await connect(server.connectString, { sessionTimeoutMs: 4000, ...options });
  clients.push(opened);
  return opened;
}

beforeEach(async () => {
  server = await EmbeddedServer.start({ tickTimeMs: 100, maxSessionTimeoutMs: 30_000 });
  client = await open();
});
afterEach(async () => {
  vi.useRealTimers();
  await Promise.all(clients.splice(0).map((each) => each.close()));
  await server.close();
});

describe("expireSession", () => {
  it("deletes the session's ephemeral znodes, and the client continues in a new session", async () => {
    await client.create("/e", "", { mode: "ephemeral" });
    const { session } = client;
    server.expireSession(session?.id ?? 0n);
    expect(server.leaks().ephemerals).toEqual([]);
    await eventually(() => expect(session?.signal.aborted).toBe(true));
    await eventually(() => expect(client.session?.id !== session?.id && client.state).toBe("connected"));
    expect(await client.exists("/e")).toBeUndefined();
  });

  it("throws for an unknown session", () => {
    expect(() => server.expireSession(1n)).toThrow(EmbeddedServerError);
  });

  it.each([undefined, "0x1", 1])("throws INVALID_ARGUMENT for the id %j, and names the argument", (id) => {
    expect(() => server.expireSession(id as never)).toThrow(
      expect.objectContaining({
        code: "INVALID_ARGUMENT",
        message: expect.stringContaining("sessionId must be a bigint, such as client.session.id"),
      }),
    );
  });
});

describe("dropConnections", () => {
  it("closes connections but keeps their sessions", async () => {
    const other = await open();
    await client.create("/e", "", { mode: "ephemeral" });
    const { session } = client;
    server.dropConnections({ sessionId: session?.id ?? 0n });
    await eventually(() => expect(server.stats.dropped.lever).toBe(1));
    expect((await client.get("/e")).stat.ephemeralOwner).toBe(session?.id);
    expect(client.session?.id).toBe(session?.id);
    server.dropConnections();
    expect((await other.get("/e")).stat.ephemeralOwner).toBe(session?.id);
    expect(server.stats.dropped.lever).toBe(3);
  });
});

describe("freeze", () => {
  it.each(["tcp", "memory"] as const)("withholds responses over %s until thaw()", async (way) => {
    const driver = way === "memory" ? { driver: wireDriver({ transport: server.transport }) } : {};
    const frozen = await open(driver);
    await frozen.create("/a");
    server.freeze();
    server.freeze();
    let responded = false;
    const read = frozen.get("/a").then(() => {
      responded = true;
    });
    await expect(
      connect(server.connectString, { ...driver, connectTimeoutMs: 200, attemptTimeoutMs: 100 }),
    ).rejects.toMatchObject({ code: "CONNECT" });
    expect(responded).toBe(false);
    expect(server.stats.sessions).toBe(2);
    server.thaw();
    await read;
  });

  it("thaw() expires the sessions that timed out during the freeze before it reads their requests", async () => {
    const other = await open({ sessionTimeoutMs: 400 });
    const { session } = other;
    server.freeze();
    await new Promise((resolve) => setTimeout(resolve, 700));
    expect(server.stats.sessions).toBe(2);
    server.thaw();
    expect(server.leaks().sessions).toEqual([client.session?.id]);
    await eventually(() => expect(session?.signal.aborted).toBe(true));
  });
});

describe("restart", () => {
  it("keeps znodes, sessions and the port", async () => {
    await client.create("/e", "x", { mode: "ephemeral" });
    const { session } = client;
    const { port } = server;
    await Promise.all([server.restart(), server.restart()]);
    expect(server.port).toBe(port);
    expect((await client.get("/e")).stat.ephemeralOwner).toBe(session?.id);
    expect(client.session?.id).toBe(session?.id);
  });

  it("ends a freeze, and clients restore their watches", async () => {
    const watch = client.watch("/w");
    await watch.ready;
    server.freeze();
    await server.restart();
    // Reads are retried until the client reconnects. A write could fail with a connection loss.
    await client.exists("/w");
    await client.create("/w");
    const types: string[] = [];
    for await (const { type } of watch) {
      types.push(type);
      if (type === "created") break;
    }
    expect(types).toContain("created");
  });
});

describe("failNext", () => {
  it("throws for an unknown when", () => {
    expect(() => server.failNext({ when: "afer" as never })).toThrow('when must be "before" or "after", got "afer"');
  });

  it('drops the request with when: "before", and the response with when: "after"', async () => {
    await client.create("/n", "0");
    const before = server.failNext({ op: "setData", path: "/n", when: "before" });
    await expect(client.set("/n", "1")).rejects.toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    expect(before.state).toBe("dropped");
    expect((await client.get("/n")).stat.version).toBe(0);
    const after = server.failNext({ op: "setData", path: "/n", when: "after" });
    await expect(client.set("/n", "1")).rejects.toBeInstanceOf(ConnectionLossError);
    expect(await after.settled).toBe("dropped");
    expect((await client.get("/n")).stat.version).toBe(1);
  });

  it("triggers once, on a matching request, including an operation in a multi", async () => {
    await client.create("/n", "0");
    const failure = server.failNext({ op: ["create2", "multi"], path: /^\/inner/, when: "after" });
    await client.create("/other");
    await expect(client.transaction().check("/n", 0).create("/inner").commit()).rejects.toMatchObject({
      code: "CONNECTION_LOSS",
    });
    expect(failure.state).toBe("dropped");
    await client.transaction().create("/inner/b").commit();
    expect(await client.children("/inner")).toEqual(["b"]);
  });

  it.each([{}, { mode: "container" }, { ttlMs: 60_000 }] as const)(
    'matches create(%o) with op: "create"',
    async (options) => {
      server.failNext({ op: "create", when: "before" });
      await client.set("/", "");
      await expect(client.create("/n", "", options)).rejects.toBeInstanceOf(ConnectionLossError);
    },
  );

  it.each([["set"], [["create", "set"]], [[]], ["toString"], [5]])("throws INVALID_ARGUMENT for the op %j", (op) => {
    expect(() => server.failNext({ op: op as never, when: "before" })).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", message: expect.stringContaining('"setData"') }),
    );
  });

  it("still responds to earlier pipelined requests", async () => {
    await client.create("/n", "0");
    server.failNext({ op: "delete", when: "before" });
    const replies = await Promise.allSettled([client.exists("/n"), client.delete("/n"), client.set("/n", "x")]);
    expect(replies.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "rejected"]);
    expect((await client.get("/n")).stat.version).toBe(0);
  });

  it("is cancelled by cancel() and by closing the server", async () => {
    const failure = server.failNext({ op: "create2", when: "before" });
    failure.cancel();
    await client.create("/n");
    expect(await failure.settled).toBe("cancelled");
    const left = server.failNext({ when: "before", op: "multi" });
    await server.close();
    expect(await left.settled).toBe("cancelled");
  });
});

describe("delay", () => {
  it("delays responses without reordering them", async () => {
    server.delay(150);
    const startedAt = performance.now();
    const order: string[] = [];
    const slow = client.create("/slow").then(() => order.push("slow"));
    await eventually(() => expect(server.stats.znodes).toBe(5));
    server.delay(0);
    const quick = client.exists("/slow").then(() => order.push("quick"));
    await Promise.all([slow, quick]);
    expect(order).toEqual(["slow", "quick"]);
    expect(performance.now() - startedAt).toBeGreaterThanOrEqual(149);
  });

  it("throws for a negative or infinite delay", () => {
    expect(() => server.delay(-1)).toThrow(EmbeddedServerError);
    expect(() => server.delay(Number.POSITIVE_INFINITY)).toThrow(EmbeddedServerError);
  });
});

describe("throttle", () => {
  it("rejects reads and writes without applying them, but not pings or the start and end of a session", async () => {
    server.throttle(1);
    const session = await RawSession.start(server.port);
    expect(await session.request("setData", { path: "/", data: null, version: -1 })).toBe(ErrorCode.THROTTLED_OP);
    expect(await session.request("exists", { path: "/", watch: true })).toBe(ErrorCode.THROTTLED_OP);
    expect(server.stats.watches).toBe(0);
    session.send(OpCode.ping, undefined, -2);
    expect(await session.reply()).toMatchObject({ xid: -2, err: 0 });
    expect(await session.request("closeSession", {})).toEqual({});
    server.throttle(0);
    expect((await client.exists("/"))?.version).toBe(0);
  });

  it("rejects only some requests with a fraction below 1", async () => {
    const writer = await open({ retry: false });
    server.throttle(0.5);
    const results = await Promise.allSettled(Array.from({ length: 100 }, () => writer.set("/", "")));
    const applied = results.filter(({ status }) => status === "fulfilled").length;
    server.throttle(0);
    expect([applied > 0, applied < 100, (await client.exists("/"))?.version]).toEqual([true, true, applied]);
  });

  it.each([-1, 1.5, Number.NaN, true as never])("throws for the fraction %s", (fraction) => {
    expect(() => server.throttle(fraction)).toThrow("fraction must be a number from 0 to 1");
  });

  it.each([{ version: "3.6.4" }, { keeper: true }])("throws on a server with %j", async (options) => {
    await using other = await EmbeddedServer.start({ listen: false, ...options });
    expect(() => other.throttle(1)).toThrow("throttling requires ZooKeeper 3.7 or later");
  });
});

describe("readOnly", () => {
  it("resumes an ordinary session on version 3.4", async () => {
    await using old = await EmbeddedServer.start({ version: "3.4.13" });
    const { sessionId = 0n, passwd = null } = (await RawSession.start(old.port)).response ?? {};
    old.readOnly(true);
    const resumed = await RawSession.start(old.port, { sessionId, passwd, readOnly: true });
    expect(resumed.response).toMatchObject({ sessionId, readOnly: true });
    expect(await resumed.request("setData", { path: "/", data: null, version: -1 })).toBe(ErrorCode.NOT_READ_ONLY);
  });

  it("serves reads to read-only clients in local sessions, and other clients resume their sessions afterwards", async () => {
    await client.create("/a", "x", { mode: "ephemeral" });
    const { session } = client;
    server.readOnly(true);
    expect(server.fourLetterWord("isro")).toBe("ro");
    const reader = await open({ readOnly: true });
    expect(reader.readOnly).toBe(true);
    expect(Buffer.from((await reader.get("/a")).data ?? []).toString()).toBe("x");
    await expect(reader.create("/b")).rejects.toBeInstanceOf(NotReadOnlyError);
    const local = reader.session?.id;
    expect(server.leaks().sessions).toContain(local);
    server.readOnly(false);
    expect(server.leaks().sessions).not.toContain(local);
    await client.set("/a", "y");
    expect(client.session?.id).toBe(session?.id);
    await eventually(() => expect(reader.readOnly).toBe(false));
    await reader.create("/b");
  });

  it("suspends the expiry of ordinary sessions until the server is writable again", async () => {
    const { port } = server;
    const other = await RawSession.start(port, { timeOut: 300 });
    server.readOnly(true);
    await new Promise((resolve) => setTimeout(resolve, 600));
    expect(server.leaks().sessions).toContain(other.id);
    server.readOnly(false);
    expect(server.leaks().sessions).toContain(other.id);
    await eventually(() => expect(server.leaks().sessions).not.toContain(other.id));
  });
});

describe("snapshot and load", () => {
  it("load() restores a JSON snapshot, including stats", async () => {
    const acl = [{ perms: 31, id: { scheme: "ip", id: "127.0.0.1" } }];
    await client.create("/a", Buffer.from([0, 255]), { acl });
    await client.create("/a/s-", null, { mode: "persistent-sequential" });
    await client.create("/c", "", { mode: "container" });
    await client.create("/t", "", { ttlMs: 60_000 });
    await client.set("/a", "v1");
    const stat = await client.exists("/a");
    const snapshot = JSON.parse(JSON.stringify(server.snapshot())) as TreeSnapshot;
    await using copy = await EmbeddedServer.start();
    copy.load(snapshot);
    const there = await connect(copy.connectString);
    expect(await there.exists("/a")).toEqual(stat);
    expect((await there.getAcl("/a")).acl).toEqual(acl);
    expect((await there.get("/a/s-0000000000")).data).toBeNull();
    expect((await there.create("/a/s-", "", { mode: "persistent-sequential" })).path).toBe("/a/s-0000000001");
    expect(await there.children("/zookeeper")).toHaveLength(2);
    expect(copy.stats.lastZxid).toBeGreaterThan(server.stats.lastZxid);
    await there.close();
  });

  it("load() gives a new mzxid only to the znodes whose data was edited in the snapshot", async () => {
    await client.create("/edited", "1");
    await client.create("/same", "1");
    const [edited, same] = [await client.get("/edited"), await client.get("/same")];
    const { zxid, znodes } = server.snapshot();
    server.load({ zxid, znodes: znodes.map((one) => (one.path === "/edited" ? { ...one, data: btoa("2") } : one)) });
    expect((await client.get("/edited")).stat.mzxid).toBeGreaterThan(same.stat.mzxid);
    expect((await client.get("/edited")).stat.czxid).toBe(edited.stat.czxid);
    expect((await client.get("/same")).stat).toEqual(same.stat);
  });

  it("load() gives an edited znode a new mzxid again if the same snapshot is loaded twice", async () => {
    await client.create("/edited", "1");
    const { stat } = await client.get("/edited");
    const { zxid, znodes } = server.snapshot();
    const edited = { zxid, znodes: znodes.map((one) => (one.path === "/edited" ? { ...one, data: btoa("2") } : one)) };
    server.load(edited);
    server.load(edited);
    expect((await client.get("/edited")).stat.mzxid).toBeGreaterThan(stat.mzxid);
  });

  it("load() triggers watches for the differences, and keeps only the ephemeral znodes of open sessions", async () => {
    await client.create("/stays", "0");
    await client.create("/e", "", { mode: "ephemeral" });
    const dying = await open();
    await dying.create("/orphan", "", { mode: "ephemeral" });
    const snapshot = server.snapshot();
    await dying.close();
    await client.set("/stays", "1");
    await client.create("/goes");
    const watch = client.watch("/", { mode: "recursive" });
    await watch.ready;
    server.load(snapshot);
    const changes: string[] = [];
    const reading = (async () => {
      for await (const { type, path } of watch) {
        if (type !== "resync") changes.push(`${type} ${path}`);
        if (path === "/end") return;
      }
    })();
    await client.create("/end");
    await reading;
    expect(changes).toEqual(["deleted /goes", "dataChanged /stays", "created /end"]);
    expect(await client.exists("/orphan")).toBeUndefined();
    expect(server.leaks().ephemerals.map(({ path }) => path)).toEqual(["/e"]);
    await client.close();
    expect(server.leaks().ephemerals).toEqual([]);
  });
});

describe("dump", () => {
  it("lists the znodes without their data", async () => {
    await client.create("/a", "password");
    await client.create("/e", "", { mode: "ephemeral" });
    const dump = server.dump();
    expect(dump).toContain("/a (8 bytes, version 0)");
    expect(dump).toContain(`/e (0 bytes, version 0 ephemeral of 0x${client.session?.id.toString(16)})`);
    expect(dump).not.toContain("password");
  });
});

it.each(["frozen", "read-only"])("restart() keeps the overdue sessions of a %s server", async (mode) => {
  await client.close();
  vi.useFakeTimers();
  await using own = await EmbeddedServer.start();
  const { id } = await RawSession.start(own.port);
  if (mode === "frozen") own.freeze();
  else own.readOnly(true);
  vi.advanceTimersByTime(120_000);
  await own.restart();
  expect(own.leaks().sessions).toEqual([id]);
  vi.advanceTimersByTime(120_000);
  // Only a quorum expires sessions.
  expect(own.leaks().sessions).toEqual(mode === "frozen" ? [] : [id]);
});
