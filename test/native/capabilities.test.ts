import { ConfigWatcher, deleteConfig } from "@quorate/config";
import {
  type Client,
  type ConnectOptions,
  connect,
  creatorAcl,
  type DriverSession,
  readAcl,
  wireDriver,
} from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { native } from "@quorate/native";
import { CountDownLatch, DoubleBarrier, Queue } from "@quorate/sync";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { observing } from "../support/client/observing.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";
import { addressOf } from "../support/network/wire.ts";

let server: EmbeddedServer;
let client: Client;
/** The driver's session, for requests that bypass the client. */
let session: DriverSession;

beforeAll(async () => {
  server = await EmbeddedServer.start();
  const { name, capabilities, open } = native();
  const driver = {
    name,
    capabilities,
    open: (...given: Parameters<typeof open>) => {
      session = open(...given);
      return session;
    },
  };
  client = await connect(server.connectString, { driver });
});

afterAll(async () => {
  await client?.close();
  await server?.close();
});

const unsupported = { code: "UNSUPPORTED", message: expect.stringContaining("the default driver") };

describe("the native driver rejects with UNSUPPORTED and names the default driver", () => {
  test.each<[string, () => Promise<unknown>]>([
    ["a transaction", () => client.transaction().create("/t").commit()],
    ["a znode created with an ACL", () => client.create("/acl", "", { acl: creatorAcl })],
    ["new Queue()", async () => new Queue(client, "/queue")],
    ["getAcl", () => client.getAcl("/")],
    ["whoAmI", () => client.whoAmI()],
    ["ephemerals", () => client.ephemerals()],
    ["countDescendants", () => client.countDescendants("/")],
    ["a raw addWatch request", () => session.request({ op: "addWatch", path: "/", mode: 0 })],
    ["a raw removeWatches request", () => session.request({ op: "removeWatches", path: "/", type: 3 })],
    ["a raw multi request", () => session.request({ op: "multi", operations: [] })],
    ["a raw getAcl request for a missing znode", () => session.request({ op: "getAcl", path: "/missing" })],
  ])("for %s", async (_what, call) => {
    expect(await failureOf(call())).toMatchObject(unsupported);
    // The process and its session are still usable.
    expect(await client.exists("/missing")).toBeUndefined();
  });

  test.each<[string, ConnectOptions]>([
    ["TLS", { tls: true }],
    ["SASL", { auth: { scheme: "sasl", username: "jo", password: "secret" } }],
    ["read-only mode", { readOnly: true }],
    ["a default ACL", { acl: readAcl }],
  ])("for %s, before it connects", async (_what, options) => {
    expect(await failureOf(connect(server.connectString, { driver: native(), ...options }))).toMatchObject(unsupported);
  });

  test("for a double barrier and a latch reset, before it creates any znode", async () => {
    expect(await failureOf(new DoubleBarrier(client, "/gate/double", { members: 2 }).enter())).toMatchObject(
      unsupported,
    );
    expect(await failureOf(new CountDownLatch(client, "/gate/latch", { count: 2 }).reset())).toMatchObject(unsupported);
    expect(await client.exists("/gate")).toBeUndefined();
  });

  test("without waiting for a connection while disconnected", async () => {
    await using proxy = await FaultProxy.listen({ target: addressOf(server.connectString) });
    await using disconnected = await connect(proxy.connectString, { driver: native() });
    const { session: pinned } = disconnected;
    proxy.mode = "refuse";
    proxy.cut();
    await eventually(() => expect(disconnected.state).toBe("suspended"));
    for (const request of [
      disconnected.transaction().create("/t").commit(),
      pinned.transaction().create("/t").commit(),
      disconnected.create("/acl", "", { acl: creatorAcl }),
      pinned.create("/acl", "", { acl: creatorAcl }),
      disconnected.getAcl("/"),
      pinned.getAcl("/"),
      disconnected.whoAmI(),
      disconnected.ephemerals(),
      disconnected.countDescendants("/"),
      new DoubleBarrier(disconnected, "/gate", { members: 2 }).enter(),
    ]) {
      expect(await failureOf(request)).toMatchObject(unsupported);
    }
    expect(disconnected.state).toBe("suspended");
  });

  test("in the Mutex constructor if lockDelayMs is set", () => {
    expect(() => new Mutex(client, "/delayed", { lockDelayMs: 100 })).toThrow(expect.objectContaining(unsupported));
  });

  test("in ConfigWatcher.open() with history, before it creates any znode", async () => {
    const opened = ConfigWatcher.open(client, "/with/history", { default: 1, history: 4 });
    expect(await failureOf(opened)).toMatchObject(unsupported);
    expect(await client.exists("/with")).toBeUndefined();
  });

  test.for(["a version", "a history"])("in deleteConfig() with %s, and changes no znode", async (need) => {
    const path = `/delete-${need.slice(2)}`;
    await using writer = await connect(server.connectString, { driver: wireDriver() });
    const history = need === "a history" ? 4 : undefined;
    await using config = await ConfigWatcher.open(writer, path, { default: 0, history });
    const written = await config.set(1);
    const stats = () => Promise.all([writer.exists(path), writer.exists(`/.history${path}`)]);
    const before = await stats();
    const version = need === "a version" ? written : undefined;
    expect(await failureOf(deleteConfig(client, path, { version }))).toMatchObject(unsupported);
    expect(await stats()).toEqual(before);
  });
});

test("a Mutex works with the native driver, except for lease.transaction()", async () => {
  await using lease = await new Mutex(client, "/lock").acquire();
  lease.assertHeld();
  expect(await failureOf(lease.transaction().create("/fenced").commit())).toMatchObject(unsupported);
  expect(lease.signal.aborted).toBe(false);
  await lease.release();
  expect(await client.children("/lock")).toEqual([]);
});

test("a LeaderLatch works with the native driver, except for proclaim()", async () => {
  const latch = new LeaderLatch(client, "/leader", { id: "one" });
  await latch.run(async (term) => {
    term.assertHeld();
    expect(await failureOf(latch.proclaim("word"))).toMatchObject(unsupported);
  });
});

test('the native driver distinguishes null data, empty data and the string "null"', async () => {
  for (const [data, found] of [
    [null, null],
    [undefined, null],
    ["", new Uint8Array(0)],
    ["null", Buffer.from("null")],
  ] as const) {
    const { path } = await client.create("/data-", data, { mode: "persistent-sequential" });
    const znode = await client.get(path);
    expect(znode.data === null ? null : Buffer.from(znode.data)).toEqual(found === null ? null : Buffer.from(found));
  }
});

test("a path that the C client rejects fails with BAD_ARGUMENTS without affecting later requests", async () => {
  for (const path of ["relative", "/with/../dots", ""]) {
    const request = session.request({ op: "exists", path, watch: false });
    expect(await failureOf(request)).toMatchObject({ code: "BAD_ARGUMENTS" });
  }
  expect(await client.exists("/lock")).toBeDefined();
  expect(await client.exists("/missing")).toBeUndefined();
});

test("a path with a NUL character is rejected instead of truncated", async () => {
  expect(await failureOf(session.request({ op: "delete", path: "/lock\0x", version: -1 }))).toMatchObject({
    code: "BAD_ARGUMENTS",
  });
  expect(await client.exists("/lock")).toBeDefined();
});

test("watches whose paths exceed one frame survive a reconnect", async () => {
  await using proxy = await FaultProxy.listen({ target: addressOf(server.connectString) });
  await using watching = await connect(proxy.connectString, { driver: native() });
  const paths = Array.from({ length: 1200 }, (_, index) => `/${String(index).padStart(1000, "w")}`);
  const seen = new Set<string>();
  const watches = paths.map((path) => watching.watch(path));
  for (const watch of watches) {
    void (async () => {
      for await (const { type, path } of watch) if (type === "created") seen.add(path);
    })();
  }
  await Promise.all(watches.map(({ ready }) => ready));
  const { id } = watching.session;
  await using other = await connect(server.connectString, observing);
  proxy.cut();
  await Promise.all(paths.map((path) => other.create(path)));
  await eventually(() => expect(seen.size).toBe(paths.length));
  expect(watching.session.id).toBe(id);
  // An oversized frame would have made the server close the second connection too.
  expect(proxy.stats().connections).toBe(2);
});
