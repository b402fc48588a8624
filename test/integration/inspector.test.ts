import { type Client, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { afterEach, beforeEach, expect, inject, test } from "vitest";
import { Inspection } from "../../packages/inspector/src/inspection/inspection.ts";
import { Reader } from "../../packages/inspector/test/inspection/support/reader.ts";
import { call } from "../../packages/quorate/test/support/call.ts";
import { eventually } from "../support/eventually.ts";
import type { Proxy } from "../support/network/proxies.ts";
import { proxyTo } from "../support/network/wire.ts";
import { ownPath } from "../support/servers/own-path.ts";

const { connectString, members } = inject("zookeeper");

let proxy: Proxy;
let watching: Client;
let working: Client;
let path: string;
let inspection: Inspection;
let reader: Reader;

beforeEach(async () => {
  proxy = await proxyTo(members[0]);
  watching = await connect(proxy.connectString, { sessionTimeoutMs: 4_000 });
  working = await connect(connectString);
  path = await ownPath(working);
  inspection = await Inspection.open(watching, { path, allowChanges: true });
  reader = new Reader(inspection);
});

afterEach(async () => {
  await reader[Symbol.asyncDispose]();
  await inspection.close();
  await Promise.all([watching.close(), working.close()]);
  await proxy.close();
});

test("the inspector reports a lock's hand-over, and marks the hold of an ended session as lost", async () => {
  const other = await connect(connectString);
  // The proof needs this parent, and the servers may remove an empty container at any time.
  await other.create(`${path}/workers`, null);
  await new Mutex(other, `${path}/lock`, { id: "anna" }).acquire();
  await new Group(other, `${path}/workers`).join("anna");
  const next = new Mutex(working, `${path}/lock`, { id: "boris" }).acquire();
  const lock = (): unknown => reader.item("lock", `${path}/lock`);
  await eventually(() => expect(lock()).toMatchObject({ holders: [{ id: "anna" }], waiting: [{ id: "boris" }] }));
  await other.close();
  await eventually(() => expect(lock()).toMatchObject({ holders: [{ id: "boris" }], waiting: [] }));
  await eventually(() => reader.holds[0]?.end === "lost");
  expect(reader.holds[1]).toMatchObject({ party: { id: "boris" }, fromMs: reader.holds[0]?.toMs });
  await (await next).release();
  await eventually(() => lock() === undefined);
});

test.each(["released", "forced"])("the inspector claims only that a %s hold's znode was deleted", async (how) => {
  await new Group(working, `${path}/workers`).join("anna");
  const lease = await new Mutex(working, `${path}/lock`, { id: "anna" }).acquire();
  await eventually(() => reader.holds.length === 1);
  if (how === "released") await lease.release();
  else
    expect(await call(["unlock", `${path}/lock`, "--force", "--yes"], { connectString })).toMatchObject({ status: 0 });
  await eventually(() => reader.holds[0]?.end !== undefined);
  expect(reader.holds).toMatchObject([{ party: { id: "anna" }, end: "deleted" }]);
  expect(await working.exists(reader.holds[0]?.party.path ?? "")).toBeUndefined();
});

test("the inspector catches up after a reconnect and after session expiry", async () => {
  await using _before = await new Mutex(working, `${path}/before`, { id: "anna" }).acquire();
  const gone = await new Mutex(working, `${path}/gone`, { id: "anna" }).acquire();
  await eventually(() => reader.item("lock", `${path}/gone`) !== undefined);
  for (const state of ["suspended", "lost"] as const) {
    proxy.mode = "refuse";
    proxy.cut();
    await eventually(() => reader.last?.connection === state);
    if (state === "suspended") await gone.release();
    else await new Mutex(working, `${path}/new`, { id: "boris" }).acquire();
    proxy.mode = "pass";
    await eventually(() => reader.last?.connection === "connected");
  }
  await eventually(() => expect(reader.item("lock", `${path}/new`)).toMatchObject({ holders: [{ id: "boris" }] }));
  expect(reader.item("lock", `${path}/gone`)).toBeUndefined();
  expect(reader.item("lock", `${path}/before`)).toMatchObject({ holders: [{ id: "anna" }] });
});

test("the inspector reports semaphores, services and queues, and applies changes to them", async () => {
  await using _permit = await new Semaphore(working, `${path}/exports`, { limit: 2, id: "anna" }).acquire();
  await using registry = new ServiceRegistry(working, { basePath: `${path}/services` });
  await registry.register({ name: "orders", id: "i1", address: "10.0.0.1", port: 80 });
  const queue = new Queue(working, `${path}/mail`, { maxAttempts: 1 });
  await queue.put("a");
  await (await queue.take()).release();
  const failed = await eventually(() => reader.item("queue", `${path}/mail`)?.failed[0]);
  await inspection.change({ do: "retry-failed-item", path: `${path}/mail`, item: failed.item });
  await inspection.change({ do: "set-enabled", path: `${path}/services/orders/i1`, enabled: false });
  await eventually(() => {
    expect(reader.item("queue", `${path}/mail`)).toMatchObject({ ready: 1, failedCount: 0 });
    expect(reader.item("service", `${path}/services/orders`)).toMatchObject({ instances: [{ enabled: false }] });
    expect(reader.item("lock", `${path}/exports`)).toMatchObject({ type: "semaphore", holders: [{ id: "anna" }] });
    return true;
  });
});

test("the inspector reports the role of each of the client's servers", async () => {
  await using all = await Inspection.open(working, { path });
  await using everybody = new Reader(all);
  const roles = (): unknown[] => members.map((member) => everybody.item("server", member)?.role);
  await eventually(() => expect(new Set(roles())).toEqual(new Set(["leader", "follower"])));
});
