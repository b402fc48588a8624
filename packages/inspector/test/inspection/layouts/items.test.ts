import { unknownStat } from "@quorate/core/internal";
import { expect, test } from "vitest";
import { cachedData } from "../../../src/inspection/cached-data.ts";
import { Items } from "../../../src/inspection/items.ts";
import { FakeTree } from "./tree.ts";

/** The items in a tree of these znodes, by kind and path. */
function itemsIn(znodes: ConstructorParameters<typeof FakeTree>[0]): Readonly<Record<string, unknown>> {
  const tree = new FakeTree(znodes);
  const items = new Items(tree);
  for (const znode of tree.all) items.found(znode);
  // One refresh() has a time limit, so it may leave items for the next.
  const changes = [];
  while (items.isChanged) changes.push(...items.refresh(0));
  return Object.fromEntries(changes.map(({ item }) => [`${item?.kind} ${item?.path}`, item]));
}

const persistent = { session: 0n };

test("Items recognizes the znodes of Apache Curator", () => {
  const entry = { name: "orders", id: "i1", address: "10.0.0.1", port: null, sslPort: 443, registrationTimeUTC: 1 };
  const found = itemsIn({
    "/lock/_c_1f-lock-0000000002": "10.0.0.8",
    "/lock/_c_2f-lock-0000000001": "10.0.0.7",
    "/leader/_c_1f-latch-0000000001": "one",
    "/leader/_c_2f-latch-0000000002": "two",
    "/services/orders/i1": JSON.stringify(entry),
    "/members/host-1": "data",
    "/jobs/queue-0000000001": persistent,
    "/simple/qn-0000000001": persistent,
  });
  const first = { path: "/lock/_c_2f-lock-0000000001", host: "10.0.0.7", sinceMs: 5, session: "0x7" };
  expect(found).toMatchObject({
    "lock /lock": { type: "mutex", holders: [first], waiting: [{ host: "10.0.0.8" }] },
    "leader /leader": { leader: { id: "one" }, standby: [{ id: "two" }] },
    "service /services/orders": { name: "orders", instances: [{ id: "i1", address: "10.0.0.1:443", enabled: true }] },
    "group /members": { members: [{ id: "host-1" }] },
    "queue /jobs": { ready: 1 },
    "queue /simple": { ready: 1 },
  });
  expect(Object.keys(found)).toHaveLength(6);
});

test("Items recognizes the znodes of Spring Cloud Zookeeper", () => {
  const payload = {
    "@class": "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance",
    id: "orders-1",
    name: "orders",
    metadata: { instance_status: "OUT_OF_SERVICE" },
  };
  const entry = { name: "orders", id: "i1", address: "h", port: 80, registrationTimeUTC: 1, payload };
  const found = itemsIn({
    "/services/orders/i1": JSON.stringify(entry),
    "/config/orders/db.url": { data: "jdbc:...", ...persistent },
    "/config/orders": persistent,
  });
  expect(found).toMatchObject({
    "service /services/orders": { instances: [{ address: "h:80", enabled: false }] },
    "config /config/orders/db.url": { bytes: 8, earlier: 0 },
  });
  expect(Object.keys(found)).toHaveLength(2);
});

test("Items recognizes the znodes of kazoo", () => {
  const found = itemsIn({
    "/lock/ab__lock__0000000000": "worker@py",
    "/party/ab__party__": "anna",
    "/queue/entry-100-0000000001": persistent,
    "/locking/entries/entry-100-0000000001": persistent,
    "/locking/entries/entry-100-0000000002": persistent,
    "/locking/taken/entry-100-0000000001": "consumer",
  });
  expect(found).toMatchObject({
    "lock /lock": { holders: [{ id: "worker@py" }] },
    "group /party": { members: [{ id: "anna" }] },
    "queue /queue": { ready: 1, claimed: [] },
    "queue /locking": { ready: 1, claimed: [{ id: "consumer", item: "entry-100-0000000001" }] },
  });
  expect(Object.keys(found)).toHaveLength(4);
});

test("Items takes four bytes below config for a counter only if the first is 0", () => {
  const found = itemsIn({
    "/config/limit": { data: Uint8Array.of(0, 0, 0, 8) },
    "/config/latin": { data: Buffer.from("Köln", "latin1") },
    "/config/packed": { data: Uint8Array.of(0x81, 0xa1, 0x6e, 0) },
  });
  expect(Object.keys(found).toSorted()).toEqual([
    "config /config/latin",
    "config /config/packed",
    "counter /config/limit",
  ]);
});

test.for([0, 20_000])("Items recognizes an instance by its uriSpec, with a payload of %i bytes", (bytes) => {
  const uriSpec = { parts: [{ value: "http://orders", variable: false }] };
  const entry = { name: "orders", id: "i1", registrationTimeUTC: 0, uriSpec, payload: "x".repeat(bytes) };
  const data = cachedData({ path: "/orders/i1", data: Buffer.from(JSON.stringify(entry)), stat: unknownStat }) ?? "";
  expect(Object.keys(itemsIn({ "/orders/i1": { data, session: 7n } }))).toEqual(["service /orders"]);
});

test("Items ignores malformed znodes, or omits their invalid parts", () => {
  const fires = { settledUntil: "2026-01-01T00:00:00.000Z", fires: [] };
  const found = itemsIn({
    "/a/state": { data: '{"settledUntil":1,"fires":{}}', ...persistent },
    "/b/state": {
      data: JSON.stringify({ ...fires, timetable: { cron: "never", timeZone: "Nowhere" } }),
      ...persistent,
    },
    "/c/i1": { data: '{"name":["orders"],"id":"i1","registrationTimeUTC":1}', ...persistent },
    "/d/members/_c_1-member-0000000000": '{"count":1e9}',
    "/e/x-lock-0000000000": { data: "\0".repeat(4_000), session: 7n },
    "/f/x-lock-0000000000": { session: -1n, unreadable: true },
    [`/g/${"long".repeat(1_000)}-lock-0000000000`]: "me",
    "/zookeeper/config": { data: "server.1=...", ...persistent },
  });
  expect(found).toMatchObject({
    "schedule /b": { timetable: "never (Nowhere)", past: [], nextMs: [] },
    "shards /d": { count: 0, members: [{ id: "_c_1-member-0000000000" }], owners: {} },
    "lock /e": { holders: [{ id: expect.stringMatching(/^.{500}\.\.\.$/s) as string }] },
    "lock /f": { holders: [{ path: "/f/x-lock-0000000000", unreadable: true }] },
  });
  expect(Object.keys(found)).toHaveLength(4);
});

test("a lock lists its first 500 waiters and counts the rest", () => {
  const names = Array.from({ length: 1_200 }, (_, index) => `/lock/x-lock-${String(index).padStart(10, "0")}`);
  const found = itemsIn(Object.fromEntries(names.map((path) => [path, "me"])));
  const { holders, waiting, more } = found["lock /lock"] as { holders: []; waiting: []; more: number };
  expect([holders.length, waiting.length, more]).toEqual([1, 500, 699]);
});

test("refresh() recomputes only the items whose znodes have changed", () => {
  const tree = new FakeTree({ "/locks/a/x-lock-0000000000": "anna", "/locks/b/x-lock-0000000000": "boris" });
  const listed: string[] = [];
  const items = new Items({
    get: (path) => tree.get(path),
    children: (path) => {
      listed.push(path);
      return tree.children(path);
    },
  });
  const [znode] = tree.all;
  if (znode === undefined) throw new Error("there is no znode");
  items.onChange({ type: "added", path: znode.path, node: znode });
  expect(items.refresh(0).map(({ item }) => item?.path)).toEqual(["/locks/a"]);
  expect(new Set(listed)).toEqual(new Set(["/locks/a", "/locks/a/leases"]));
  items.onChange({ type: "updated", path: znode.path, node: znode, before: znode });
  expect(items.refresh(0)).toEqual([]);
});
