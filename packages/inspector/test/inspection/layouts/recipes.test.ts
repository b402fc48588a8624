import { type Client, connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { AtomicCounter, CountDownLatch, DoubleBarrier, Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../../test/support/zookeeper.ts";
import { Inspection } from "../../../src/inspection/inspection.ts";
import type { ItemKind } from "../../../src/view.ts";
import { Reader } from "../support/reader.ts";

let server: EmbeddedServer;
let client: Client;
let inspection: Inspection;
let reader: Reader;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.create("/app");
  inspection = zookeeper.use(await Inspection.open(client, { path: "/app" }));
  reader = zookeeper.use(new Reader(inspection));
});

const uuid = "0b0e5c1e-3b1f-4c6a-9d55-6f1f0c9a7e11";
const ephemeral = { mode: "ephemeral", parents: true } as const;

function shows(kind: ItemKind, path: string, expected: object): Promise<unknown> {
  return eventually(() => expect(reader.item(kind, path)).toMatchObject(expected));
}

test("a lock names a holder that was revoked before the inspector started", async () => {
  const mutex = new Mutex(client, "/backup", { id: "anna" });
  await mutex.acquire();
  await mutex.revoke();
  await using later = await Inspection.open(client);
  await using updates = new Reader(later);
  await eventually(() => expect(updates.item("lock", "/backup")?.holders).toMatchObject([{ id: "anna", asked: true }]));
});

test("a semaphore's shared limit follows its znode, also under a chroot", async () => {
  await using inside = await connect(`${server.connectString}/app`);
  const semaphore = new Semaphore(inside, "/exports", { limit: { path: "/limits/exports", initial: 2 } });
  await semaphore.acquire();
  await shows("lock", "/app/exports", { permits: 1, limit: 2 });
  await semaphore.setLimit(5);
  await shows("lock", "/app/exports", { permits: 1, limit: 5 });
  await inside.set("/limits/exports", "1000");
  await eventually(() => expect(reader.item("lock", "/app/exports")).not.toHaveProperty("limit"));
});

test("a semaphore has no limit if it is not stated, disputed or outside the subtree", async () => {
  await client.create("/app/old/leases/_c_1-lease-0000000000", '{"id":"a","host":"h"}', ephemeral);
  for (const limit of [2, 3]) await new Semaphore(client, "/app/disputed", { limit }).acquire();
  await new Semaphore(client, "/app/outside", { limit: { path: "/limit", initial: 2 } }).acquire();
  for (const [name, permits] of Object.entries({ old: 1, disputed: 2, outside: 1 })) {
    await shows("lock", `/app/${name}`, { permits });
    expect(reader.item("lock", `/app/${name}`)).not.toHaveProperty("limit");
  }
});

test("a double barrier reports a lost member during the round and after it", async () => {
  const other = await connect(server.connectString);
  const barrier = new DoubleBarrier(client, "/app/round", { members: 2, id: "anna" });
  await Promise.all([barrier.enter(), new DoubleBarrier(other, "/app/round", { members: 2, id: "boris" }).enter()]);
  await other.close();
  await shows("double-barrier", "/app/round", { size: 2, inside: [{ id: "anna" }], lost: ["boris"] });
  await barrier.leave();
  await shows("double-barrier", "/app/round", { inside: [], lost: ["boris"] });
});

test("members without a marker are a group until `ready` shows a double barrier", async () => {
  await client.create(`/app/round/${uuid}`, "10.0.0.1", ephemeral);
  await shows("group", "/app/round", { members: [{ id: uuid }] });
  await client.create("/app/round/ready");
  await shows("double-barrier", "/app/round", { inside: [{ id: uuid }] });
  await eventually(() => reader.item("group", "/app/round") === undefined);
});

test("a latch stays listed after reset(), and is inferred from its path before a count-down", async () => {
  const latch = new CountDownLatch(client, "/app/start", { count: 2 });
  await latch.countDown({ id: "db" });
  await shows("latch", "/app/start", { count: 2, remaining: 1, countedDown: ["db"] });
  await latch.reset();
  await shows("latch", "/app/start", { remaining: 2, countedDown: [] });
  await new CountDownLatch(client, "/app/latches/new", { count: 3 }).count();
  await shows("latch", "/app/latches/new", { remaining: 3, inferred: true });
});

test.each([
  ["int64", -(2n ** 63n)],
  ["int64", 0n],
  ["int32", -7n],
  ["text", 2n ** 63n - 1n],
] as const)("a counter in the %s layout has the exact value %d", async (layout, value) => {
  await new AtomicCounter(client, "/app/counters/builds", { layout }).set(value);
  await shows("counter", "/app/counters/builds", { layout, value: String(value) });
});

test("ordinary znodes, groups, items and configurations are not taken for barriers, latches, counters or worker ids", async () => {
  const znodes = {
    empty: "",
    port: "8080",
    word: "password",
    umlaut: "größe\n",
    "encounters/total": "12",
    replicas: "3",
    "replicas/a": "up",
    "config/counter": "5",
    "config/key": new Uint8Array(8),
  };
  for (const [name, data] of Object.entries(znodes)) await client.create(`/app/${name}`, data, { parents: true });
  await new Queue(client, "/app/queue", { codec: "bytes" }).put(new Uint8Array(8));
  await new Group(client, "/app/pods").join(uuid, '{"id":"anna","host":"h"}');
  await new Group(client, "/app/workers").join("worker-1-0000000001");
  await shows("group", "/app/workers", { members: [{ id: "worker-1-0000000001" }] });
  await shows("group", "/app/pods", { members: [{ id: uuid }] });
  const kinds = new Set(reader.updates.flatMap(({ put }) => put.map(({ kind }) => kind)));
  kinds.delete("server");
  expect(kinds).toEqual(new Set(["config", "queue", "group"]));
});
