import { context, SpanStatusCode, trace } from "@opentelemetry/api";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { AtomicCounter, Barrier, IdGenerator, Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { Exported } from "./support/exported.ts";

let server: EmbeddedServer;
let exported: Exported;
let client: Client;
/** The name of each trace, by its id. */
let names: Map<string, string>;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  exported = new Exported();
  names = new Map();
  client = await inTrace("connect", () => connect(server.connectString));
});

afterEach(async () => {
  vi.useRealTimers();
  await client.close();
  await exported[Symbol.asyncDispose]();
  await server.close();
});

async function inTrace<T>(name: string, callback: () => Promise<T>): Promise<T> {
  const span = exported.tracers.getTracer("the application").startSpan(name);
  names.set(span.spanContext().traceId, name);
  try {
    return await context.with(trace.setSpan(context.active(), span), callback);
  } finally {
    span.end();
  }
}

/** The requests so far. `in` is undefined outside the application's traces. */
function requests(): { op: string; path: unknown; in: string | undefined; links: (string | undefined)[] }[] {
  return exported.spans
    .filter(({ attributes }) => "db.operation.name" in attributes)
    .map((span) => ({
      op: span.name,
      path: span.attributes["quorate.znode.path"],
      in: names.get(span.spanContext().traceId),
      links: span.links.map((link) => names.get(link.context.traceId)),
    }));
}

it("locks that are acquired together have their listings in their own traces", async () => {
  const tenants = ["a", "b", "c"];
  await Promise.all(tenants.map((name) => inTrace(name, () => new Mutex(client, `/${name}`).run(() => {}))));
  const listings = requests().filter(({ op }) => op === "getChildren");
  expect(new Set(listings.map((listing) => `${String(listing.path)} ${listing.in}`))).toEqual(
    new Set(["/a a", "/b b", "/c c"]),
  );
});

describe.for<[string, () => () => Promise<unknown>]>([
  ["Mutex.run()", () => () => new Mutex(client, "/shared").run(() => {})],
  [
    "AtomicCounter.add()",
    () =>
      (
        (counter) => () =>
          counter.add(1)
      )(new AtomicCounter(client, "/shared")),
  ],
  [
    "Queue.put()",
    () =>
      (
        (queue) => () =>
          queue.put("item")
      )(new Queue(client, "/shared")),
  ],
  [
    "Barrier.wait()",
    () =>
      (
        (barrier) => () =>
          barrier.wait()
      )(new Barrier(client, "/shared")),
  ],
])("%s", ([, prepare]) => {
  it("keeps the requests of a lone caller in its trace", async () => {
    await inTrace("a", prepare());
    expect(requests()[0]).toMatchObject({ in: "a", links: [] });
    expect(requests().filter(({ links }) => links.length > 0)).toEqual([]);
  });

  it("puts a request of two callers outside their traces, with links to both", async () => {
    const call = prepare();
    await Promise.all([inTrace("a", call), inTrace("b", call)]);
    const links = expect.arrayContaining(["a", "b"]);
    expect(requests()).toContainEqual(expect.objectContaining({ in: undefined, links }));
  });
});

it("a counter's write is not in the trace of the caller that started the previous write", async () => {
  const counter = new AtomicCounter(client, "/counter");
  await counter.add(1);
  const first = inTrace("a", () => counter.add(1));
  await Promise.all([first, first.then(() => inTrace("b", () => counter.add(1)))]);
  const writes = requests().filter(({ op }) => op === "setData");
  expect(writes.map((write) => write.in)).toEqual(["a", "b"]);
});

it("a queue's batched acks link to their callers, and its cleanup is in no trace", async () => {
  const queue = new Queue(client, "/queue");
  await inTrace("put", () => queue.putMany([1, 2]));
  const [a, b] = await Promise.all([inTrace("take a", () => queue.take()), inTrace("take b", () => queue.take())]);
  await Promise.all([inTrace("ack a", () => a.ack()), inTrace("ack b", () => b.ack())]);
  await eventually(() => requests().filter(({ op }) => op === "delete").length >= 2);
  const transactions = requests().filter(({ op }) => op === "multi");
  expect(transactions.slice(-2)).toMatchObject([
    { in: undefined, links: ["take a", "take b"] },
    { in: undefined, links: ["ack a", "ack b"] },
  ]);
  expect(requests().filter((request) => request.op === "delete" && request.in !== undefined)).toEqual([]);
});

it("a queue makes no request after its client has closed", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  // Only a server that starts under fake timers makes its clients follow them.
  await using ownServer = await EmbeddedServer.start();
  const producer = await connect(ownServer.connectString);
  await new Queue(producer, "/queue").put("item");
  await producer.close();
  const before = requests().length;
  await vi.advanceTimersByTimeAsync(1000);
  expect(requests().slice(before)).toEqual([]);
});

it("an IdGenerator reserves blocks in advance outside its caller's trace", async () => {
  const ids = new IdGenerator(client, "/ids", { blockSize: 1 });
  await inTrace("a", () => ids.next());
  await eventually(() => requests().some(({ op }) => op === "setData"));
  expect(requests().find(({ op }) => op === "setData")).toMatchObject({ in: undefined, links: [] });
});

it("a cache loads in its caller's trace, and reads changes outside all traces", async () => {
  await client.create("/cached", "1");
  await using _cache = await inTrace("open", () => client.cache("/cached", { mode: "node" }));
  expect(requests().at(-1)).toMatchObject({ in: "open" });
  const before = requests().length;
  await inTrace("write", () => client.set("/cached", "2"));
  const reads = () =>
    requests()
      .slice(before)
      .filter(({ op }) => op === "getData");
  await eventually(() => reads().length > 0);
  expect(reads()).toMatchObject([{ in: undefined }]);
});

it("a registration is written in its callers' traces, and recreated outside all traces after a session expiry", async () => {
  await using registry = new ServiceRegistry(client);
  const instance = { name: "orders", address: "127.0.0.1", port: 80 };
  const registration = await inTrace("register", () => registry.register(instance));
  expect(requests()).toContainEqual(expect.objectContaining({ op: "create2", in: "register" }));
  await inTrace("update", () => registration.update({ enabled: false }));
  expect(requests().filter((request) => request.in === "update")).not.toEqual([]);
  const before = requests().length;
  server.expireSession(client.session.id);
  await eventually(() =>
    requests()
      .slice(before)
      .some(({ op }) => op === "create2"),
  );
  expect(
    requests()
      .slice(before)
      .filter((request) => request.in !== undefined),
  ).toEqual([]);
});

it("a listener of the session's signal does not run in the trace of connect()", async () => {
  const ended = new Promise((resolve) =>
    client.session.signal.addEventListener("abort", () => resolve(trace.getActiveSpan())),
  );
  server.expireSession(client.session.id);
  expect(await ended).toBeUndefined();
});

describe("a quorum sync", () => {
  it("is recorded as one successful sync", async () => {
    await client.sync("/", { quorum: true });
    const attributes = { "db.system.name": "zookeeper", "db.operation.name": "sync" };
    expect(await exported.values("db.client.operation.duration")).toEqual([{ attributes, value: 1 }]);
    expect(exported.spans.at(-1)).toMatchObject({ name: "sync", status: { code: SpanStatusCode.UNSET } });
    expect(exported.spans.at(-1)?.attributes).toEqual({ ...attributes, "quorate.znode.path": "/" });
  });

  it("is recorded as an error if it fails", async () => {
    await client.close();
    await expect(client.sync("/", { quorum: true })).rejects.toThrow("closed");
    expect(exported.spans.at(-1)).toMatchObject({ name: "sync", attributes: { "error.type": "CLOSED" } });
  });
});
