import { channel, tracingChannel } from "node:diagnostics_channel";
import { context, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import * as conventions from "@opentelemetry/semantic-conventions";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import type { QuorateInstrumentationConfig } from "../src/index.ts";
import { Exported } from "./support/exported.ts";

let server: EmbeddedServer;
let exported: Exported;
let client: Client;

async function begin(config?: QuorateInstrumentationConfig): Promise<void> {
  exported = new Exported(config);
  client = await connect(server.connectString);
}

beforeEach(async () => {
  server = await EmbeddedServer.start();
});

afterEach(async () => {
  await client.close();
  await exported[Symbol.asyncDispose]();
  await server.close();
});

/** Runs the callback in a new span, and returns the span's id. */
async function inSpan(callback: () => Promise<unknown>): Promise<string> {
  const span = exported.tracers.getTracer("the application").startSpan("request");
  await context.with(trace.setSpan(context.active(), span), callback);
  span.end();
  return span.spanContext().spanId;
}

describe("a ZooKeeper request", () => {
  it("creates a child span without znode data, and is recorded in db.client.operation.duration", async () => {
    await begin();
    const request = await inSpan(() => client.create("/a", "secret"));
    const [span] = exported.spans;
    expect(span).toMatchObject({ name: "create2", kind: SpanKind.CLIENT, parentSpanContext: { spanId: request } });
    const attributes = { "db.system.name": "zookeeper", "db.operation.name": "create2" };
    expect(span?.attributes).toEqual({ ...attributes, "quorate.znode.path": "/a" });
    expect(await exported.values("db.client.operation.duration")).toEqual([{ attributes, value: 1 }]);
  });

  it("omits the query of an encoded URL from its span", async () => {
    await begin();
    await client.exists("/a%3Ftoken%3Dsecret");
    expect(exported.spans).toMatchObject([{ name: "exists", attributes: { "quorate.znode.path": "/a%3F..." } }]);
  });

  it("marks its span as an error if it fails, except for expected codes such as NO_NODE", async () => {
    await begin();
    await expect(client.get("/missing")).rejects.toThrow("/missing");
    await client.close();
    await expect(client.get("/a")).rejects.toThrow("closed");
    const [missing, closed] = exported.spans;
    expect(missing).toMatchObject({
      status: { code: SpanStatusCode.UNSET },
      attributes: { "db.response.status_code": "NO_NODE" },
    });
    expect(closed).toMatchObject({ status: { code: SpanStatusCode.ERROR }, attributes: { "error.type": "CLOSED" } });
  });

  it("creates no span without an active parent if requireParentSpan is set", async () => {
    await begin({ requireParentSpan: true });
    await client.exists("/a");
    const request = await inSpan(() => client.exists("/b"));
    expect(exported.spans.map(({ attributes }) => attributes["quorate.znode.path"])).toEqual(["/b", undefined]);
    expect(exported.spans[0]?.parentSpanContext?.spanId).toBe(request);
  });
});

describe("a wait for a lock", () => {
  it("creates one span that contains its requests but not those of the run() callback", async () => {
    await begin();
    await using other = await connect(server.connectString);
    const held = await new Mutex(other, "/locks/a").acquire();
    const mutex = new Mutex(client, "/locks/a");
    const request = await inSpan(async () => {
      const running = mutex.run(() => client.exists("/in-the-body"));
      await eventually(async () => (await mutex.queue()).length === 1);
      server.expireSession(client.session.id);
      await eventually(() => exported.spans.some(({ events }) => events.length > 0) || client.state === "connected");
      await held.release();
      await running;
    });
    const [wait, ...others] = exported.spans.filter(
      ({ name, parentSpanContext }) => name === "acquire lock" && parentSpanContext?.spanId === request,
    );
    expect(others).toEqual([]);
    expect(wait?.attributes).toEqual({ "quorate.lease.kind": "lock", "quorate.lease.path": "/locks/a" });
    expect(wait?.events.map(({ attributes }) => attributes?.["quorate.client.state"])).toContain("lost");
    const below = exported.spans.filter(
      ({ parentSpanContext: parent }) => parent?.spanId === wait?.spanContext().spanId,
    );
    // The mutex created one contender in each session.
    expect(below.filter(({ name }) => name === "create2").length).toBeGreaterThanOrEqual(2);
    const inBody = exported.spans.find(({ attributes }) => attributes["quorate.znode.path"] === "/in-the-body");
    expect(inBody?.parentSpanContext?.spanId).toBe(request);
  });

  it("is not the parent of requests from a later onRevoke callback", async () => {
    await begin();
    const mutex = new Mutex(client, "/locks/a");
    const request = await inSpan(async () => {
      const revoked = new Promise<void>((resolve) => {
        const onRevoke = (): Promise<void> => client.exists("/in-the-callback").then(() => resolve());
        void mutex.run(() => revoked, { onRevoke });
      });
      await eventually(() => mutex.revoke());
      await revoked;
    });
    const inCallback = exported.spans.find(({ attributes }) => attributes["quorate.znode.path"] === "/in-the-callback");
    expect(inCallback?.parentSpanContext?.spanId).toBe(request);
  });

  it.for([
    ["throws", () => JSON.parse("{") as never],
    ["rejects", () => Promise.reject(new Error("broken")) as never],
  ] as const)("is recorded without a path if metricPath %s", async ([, metricPath]) => {
    await begin({ metricPath });
    await new Mutex(client, "/locks/ledger").run(() => {});
    expect(await exported.values("quorate.lease.wait.duration")).toEqual([
      { attributes: { "quorate.lease.kind": "lock" }, value: 1 },
    ]);
  });

  it("is recorded as PENDING_LIMIT for each call that maxPending rejects", async () => {
    await begin();
    const mutex = new Mutex(client, "/locks/ledger", { maxPending: 1 });
    await Promise.allSettled([1, 2, 3].map(() => mutex.run(() => {})));
    expect(await exported.values("quorate.lease.wait.duration")).toContainEqual({
      attributes: { "quorate.lease.kind": "lock", "error.type": "PENDING_LIMIT" },
      value: 2,
    });
  });

  it("is recorded by lock kind, and by path only if metricPath returns one", async () => {
    await begin({ metricPath: ({ path }) => (path === "/locks/ledger" ? path : undefined) });
    await new Mutex(client, "/locks/ledger").run(() => {});
    await new Mutex(client, "/locks/order-17").run(() => {});
    await expect(new Mutex(client, "/locks/order-17").acquire({ signal: AbortSignal.abort() })).rejects.toThrow();
    expect(await exported.values("quorate.lease.wait.duration")).toEqual([
      { attributes: { "quorate.lease.kind": "lock", "quorate.lease.path": "/locks/ledger" }, value: 1 },
      { attributes: { "quorate.lease.kind": "lock" }, value: 1 },
      { attributes: { "quorate.lease.kind": "lock", "error.type": "ABORTED" }, value: 1 },
    ]);
  });
});

describe("lease metrics", () => {
  const lossReasons = async (): Promise<unknown[]> => {
    const losses = await exported.values("quorate.lease.losses");
    return losses.filter(({ value }) => value > 0).map(({ attributes }) => attributes["quorate.lease.loss.reason"]);
  };

  it("count held leases, acquisitions, and losses by reason", async () => {
    await begin();
    const kept = await new Mutex(client, "/locks/a").acquire();
    const leased = { "quorate.lease.kind": "lock" };
    expect(await exported.values("quorate.lease.count")).toEqual([{ attributes: leased, value: 1 }]);
    await kept.release();
    expect(await exported.values("quorate.lease.count")).toEqual([{ attributes: leased, value: 0 }]);
    expect(await lossReasons()).toEqual([]);

    const lost = await new Mutex(client, "/locks/a").acquire();
    server.expireSession(client.session.id);
    await eventually(() => lost.signal.aborted);
    await lost.release();
    expect(await exported.values("quorate.lease.count")).toEqual([{ attributes: leased, value: 0 }]);
    expect(await exported.values("quorate.lease.acquisitions")).toEqual([
      { attributes: { "quorate.lease.kind": "leadership" }, value: 0 },
      { attributes: leased, value: 2 },
    ]);
    expect(await lossReasons()).toEqual(["session-ended"]);
  });

  it("start the series of leadership terms at 0 before any election", async () => {
    await begin();
    expect(await exported.values("quorate.lease.acquisitions")).toEqual([
      { attributes: { "quorate.lease.kind": "leadership" }, value: 0 },
    ]);
  });

  it("start the series of a waiting candidate's metricPath at 0", async () => {
    await begin({ metricPath: ({ path }) => path });
    // A leader in another process.
    await client.create("/leaders/a/latch-", "other", { mode: "ephemeral-sequential", parents: true });
    await expect(new LeaderLatch(client, "/leaders/a").run(() => {}, { timeoutMs: 200 })).rejects.toThrow();
    const attributes = { "quorate.lease.kind": "leadership", "quorate.lease.path": "/leaders/a" };
    expect(await exported.values("quorate.lease.acquisitions")).toContainEqual({ attributes, value: 0 });
    expect(await exported.values("quorate.lease.losses")).toContainEqual({
      attributes: { ...attributes, "quorate.lease.loss.reason": "session-ended" },
      value: 0,
    });
  });

  it("count a leader's term as a lease of kind leadership", async () => {
    await begin();
    await new LeaderLatch(client, "/leaders/a").run(() => {});
    expect(await exported.values("quorate.lease.acquisitions")).toEqual([
      { attributes: { "quorate.lease.kind": "leadership" }, value: 1 },
    ]);
  });
});

it("every name outside the quorate namespace is a stable semantic convention", async () => {
  await begin();
  await new Mutex(client, "/locks/a").run(() => {});
  await client.close();
  await expect(client.get("/a")).rejects.toThrow("closed");
  const metrics = (await exported.metrics()).scopeMetrics.flatMap((scope) => scope.metrics);
  const attributes = [
    ...exported.spans,
    ...metrics.flatMap(({ dataPoints }): readonly { attributes: object }[] => dataPoints),
  ].flatMap((each) => Object.keys(each.attributes));
  const names = [...metrics.map(({ descriptor }) => descriptor.name), ...attributes];
  expect(new Set(names.filter((name) => !name.startsWith("quorate.")))).toEqual(
    new Set([
      conventions.METRIC_DB_CLIENT_OPERATION_DURATION,
      conventions.ATTR_DB_SYSTEM_NAME,
      conventions.ATTR_DB_OPERATION_NAME,
      conventions.ATTR_DB_RESPONSE_STATUS_CODE,
      conventions.ATTR_ERROR_TYPE,
    ]),
  );
  expect(names.filter((name) => !/^[a-z]+(?:[._][a-z]+)+$/.test(name))).toEqual([]);
});

it("quorate.client.count counts clients by connection state", async () => {
  await begin();
  await using other = await connect(server.connectString);
  const inState = async (state: string): Promise<number | undefined> => {
    const counts = await exported.values("quorate.client.count");
    return counts.find(({ attributes }) => attributes["quorate.client.state"] === state)?.value;
  };
  expect(await inState("connected")).toBe(2);
  await other.close();
  expect(await inState("connected")).toBe(1);
  await server.close();
  await eventually(async () => (await inState("suspended")) === 1);
  expect(await inState("connected")).toBe(0);
});

it.each([
  ["quorate.client.count", "connected"],
  ["quorate.lease.count", undefined],
])("%s does not count a session whose deadline passed while the event loop was blocked", async (name, state) => {
  await begin();
  await using blocked = await connect(server.connectString, { sessionTimeoutMs: 4_000, logger: false });
  await client.close();
  await new Mutex(blocked, "/blocked").acquire();
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 3_500);
  const counts = await exported.values(name).finally(() => clock.mockRestore());
  const counted = counts.filter(({ attributes }) => attributes["quorate.client.state"] === state);
  expect(counted.map(({ value }) => value)).toEqual([0]);
});

it("observeQueue() and observeService() export counts, and only the queue costs requests", async () => {
  await begin();
  const queue = new Queue(client, "/queues/a");
  await queue.put("one");
  // The queue removes the put's receipt a moment later, and that request must not count below.
  await eventually(() => exported.spans.some(({ name }) => name === "delete"));
  const registry = new ServiceRegistry(client);
  const registration = await registry.register({ name: "orders", address: "127.0.0.1", port: 80 });
  await registration.update({ enabled: false });
  await using orders = await registry.discover("orders");
  await eventually(() => orders.instances[0]?.enabled === false);
  const stop = exported.instrumentation.observeQueue(queue);
  exported.instrumentation.observeService(orders);

  const items = await exported.values("quorate.queue.item.count");
  expect(items.map(({ attributes, value }) => [attributes["quorate.queue.item.state"], value])).toEqual([
    ["ready", 1],
    ["delayed", 0],
    ["claimed", 0],
    ["failed", 0],
  ]);
  expect(items[0]?.attributes["quorate.queue.path"]).toBe("/queues/a");

  const service = { "quorate.service.name": "orders" };
  expect(await exported.values("quorate.service.instance.count")).toEqual([
    { attributes: { ...service, "quorate.service.instance.state": "enabled" }, value: 0 },
    { attributes: { ...service, "quorate.service.instance.state": "drained" }, value: 1 },
  ]);

  stop();
  const requests = exported.spans.length;
  await exported.metrics();
  expect(exported.spans).toHaveLength(requests);
  await registration.close();
  await registry.close();
});

it("disable() unsubscribes from all diagnostics channels", async () => {
  await begin();
  const hasSubscribers = (): boolean[] => [
    tracingChannel("quorate:operation").hasSubscribers,
    tracingChannel("quorate:wait").hasSubscribers,
    channel("quorate:lease").hasSubscribers,
    channel("quorate:state").hasSubscribers,
    ...["contender", "caller", "shared"].map((name) => channel(`quorate:${name}`).hasSubscribers),
  ];
  exported.instrumentation.enable();
  expect(hasSubscribers()).toEqual(Array(7).fill(true));
  exported.instrumentation.disable();
  expect(hasSubscribers()).toEqual(Array(7).fill(false));
});
