import { type Attributes, createNoopMeter, metrics as globalMetrics } from "@opentelemetry/api";
import { PrometheusExporter } from "@opentelemetry/exporter-prometheus";
import { registerInstrumentations } from "@opentelemetry/instrumentation";
import { MeterProvider } from "@opentelemetry/sdk-metrics";
import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { simulate } from "@quorate/testing/simulation";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { type ObservedQueue, QuorateInstrumentation, type QuorateInstrumentationConfig } from "../src/index.ts";

let server: EmbeddedServer;
let reader: PrometheusExporter;
let meterProvider: MeterProvider;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  onTestFinished(() => server.close());
  reader = new PrometheusExporter({ preventServerStart: true });
  meterProvider = new MeterProvider({ readers: [reader] });
});

async function open(chroot = ""): Promise<Client> {
  const client = await connect(server.connectString + chroot, { logger: false });
  onTestFinished(() => client.close());
  return client;
}

function register(config?: QuorateInstrumentationConfig): QuorateInstrumentation {
  const instrumentation = new QuorateInstrumentation(config);
  onTestFinished(registerInstrumentations({ instrumentations: [instrumentation], meterProvider }));
  return instrumentation;
}

async function series(
  name: string,
  from = reader,
): Promise<{ readonly attributes: Attributes; readonly value: unknown }[]> {
  const all = (await from.collect()).resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics);
  return [...(all.find(({ descriptor }) => descriptor.name === `quorate.${name}`)?.dataPoints ?? [])];
}

async function values(name: string, from = reader): Promise<unknown[]> {
  return (await series(name, from)).map(({ value }) => value);
}

async function chroots(name: string): Promise<unknown[]> {
  return (await series(name)).map(({ attributes }) => attributes["quorate.chroot"]);
}

describe("a late registration", () => {
  it("counts the open clients and held leases until they end, also after a restart", async () => {
    const [client, closed] = [await open(), await open()];
    await new Mutex(closed, "/locks/closed").acquire();
    await closed.close();
    await new Mutex(client, "/locks/released").run(() => {});
    const lease = await new Mutex(client, "/locks/held").acquire();
    const instrumentation = register();
    instrumentation.observeLocks({ path: "/locks" });
    expect([await values("client.count"), await values("lease.count")]).toEqual([[1], [1]]);
    const [age] = await values("lock.hold.age");
    expect(age).toBeGreaterThan(0);

    instrumentation.setConfig({});
    expect([await values("client.count"), await values("lease.count")]).toEqual([[1], [1]]);
    expect(await values("lease.acquisitions")).toEqual([0, 0]);
    await lease.release();
    await client.close();
    for (const name of ["client.count", "lease.count", "lock.hold.age"]) expect(await values(name)).toEqual([0]);
  });

  it("does not count the clients that a simulation has left open", async () => {
    await simulate({ seed: 1 }, async (world) => {
      await connect(world.ensemble({ members: 1 }).connectString, { logger: false });
    });
    register();
    expect(await values("client.count")).toEqual([]);
  });
});

it("instrumentations with one meter provider count once, and each exports its recipes until disable()", async () => {
  const [first, second] = [register(), register({ metricPath: ({ path }) => path })];
  const client = await open();
  first.observeQueue(new Queue(client, "/first"));
  second.observeQueue(new Queue(client, "/second"));
  await new Mutex(client, "/lock").run(() => {});
  expect(await series("lease.acquisitions")).toMatchObject([
    { value: 0 },
    { value: 1, attributes: { "quorate.lease.path": "/lock" } },
  ]);
  expect(await values("queue.item.waiting")).toEqual([0, 0]);

  first.disable();
  await new Mutex(client, "/lock").run(() => {});
  expect([await values("lease.acquisitions"), await values("client.count")]).toEqual([
    [0, 2],
    [0, 1],
  ]);
  expect(await series("queue.item.waiting")).toMatchObject([{ attributes: { "quorate.queue.path": "/second" } }]);
});

it("setMeterProvider() keeps a real provider if it is given a no-op one", async () => {
  const instrumentation = register();
  registerInstrumentations({ instrumentations: [instrumentation] });
  await new Mutex(await open(), "/lock").run(() => {});
  instrumentation.disable();
  instrumentation.setMeterProvider({ getMeter: createNoopMeter });
  instrumentation.enable();
  await new Mutex(await open(), "/lock").run(() => {});
  expect(await values("lease.acquisitions")).toEqual([0, 2]);
});

describe("a global meter provider", () => {
  /** As `NodeSDK.start()` does, which creates a provider even if it has only been configured for traces. */
  function registerGlobally(instrumentation: QuorateInstrumentation): PrometheusExporter {
    const globalReader = new PrometheusExporter({ preventServerStart: true });
    globalMetrics.setGlobalMeterProvider(new MeterProvider({ readers: [globalReader] }));
    onTestFinished(() => globalMetrics.disable());
    onTestFinished(registerInstrumentations({ instrumentations: [instrumentation] }));
    return globalReader;
  }

  it.for(["before", "after"])("that is registered %s another one gets the metrics too", async (order) => {
    const instrumentation = new QuorateInstrumentation();
    const registerOwn = () => registerInstrumentations({ instrumentations: [instrumentation], meterProvider });
    if (order === "after") registerOwn();
    const globalReader = registerGlobally(instrumentation);
    if (order === "before") registerOwn();
    await new Mutex(await open(), "/lock").run(() => {});
    for (const each of [reader, globalReader]) expect(await values("lease.acquisitions", each)).toEqual([0, 1]);

    instrumentation.disable();
    for (const each of [reader, globalReader]) expect(await values("client.count", each)).toEqual([]);
  });

  it("does not keep a later provider from replacing an earlier one", async () => {
    const instrumentation = register();
    registerGlobally(instrumentation);
    const later = new PrometheusExporter({ preventServerStart: true });
    instrumentation.setMeterProvider(new MeterProvider({ readers: [later] }));
    await new Mutex(await open(), "/lock").run(() => {});
    expect([await values("lease.acquisitions"), await values("lease.acquisitions", later)]).toEqual([[0], [0, 1]]);
  });
});

describe("quorate.chroot", () => {
  it("separates the gauges of equal paths and names", async () => {
    const instrumentation = register();
    for (const client of [await open(), await open("/eu")]) {
      const registry = new ServiceRegistry(client);
      instrumentation.observeRegistration(await registry.register({ name: "orders", address: "10.0.0.1" }));
      instrumentation.observeRegistration(await EphemeralNode.keep(client, "/node"));
      instrumentation.observeService(await registry.discover("orders"));
      instrumentation.observeElection(new LeaderLatch(client, "/leader"));
      instrumentation.observeQueue(new Queue(client, "/queue"));
      instrumentation.observeSchedule(new Schedule(client, "/schedule", { every: "1h" }));
      instrumentation.observeConfig(await ConfigWatcher.open(client, "/config", { default: {} }));
      instrumentation.observeConfig(await ConfigTree.open(client, "/tree", { default: {} }));
    }
    for (const name of [
      "election.has_leader",
      "queue.item.removed",
      "schedule.due_time",
      "schedule.consecutive_failures",
    ]) {
      expect(await chroots(name)).toEqual([undefined, "/eu"]);
    }
    for (const name of ["registration.absent", "service.instance.count", "config.outdated"]) {
      expect(await chroots(name)).toEqual([undefined, undefined, "/eu", "/eu"]);
    }
  });

  it("is on the metrics of a lease only together with its path", async () => {
    const instrumentation = register({ metricPath: ({ kind, path }) => (kind === "lock" ? path : undefined) });
    const [eu, us] = [await open("/eu"), await open("/us")];
    instrumentation.observeElection(new LeaderLatch(eu, "/leader"));
    for (const client of [eu, us]) await new LeaderLatch(client, "/leader").run(() => {});
    await new Mutex(us, "/lock").run(() => {});
    expect(await chroots("lease.acquisitions")).toEqual([undefined, "/eu", "/us"]);
    expect(await values("lease.acquisitions")).toEqual([1, 1, 1]);
    expect(await chroots("lease.wait.duration")).toEqual(["/us"]);
  });
});

describe.for(["first", "last"])("a shared series whose failing recipe was observed %s", (position) => {
  const ordered = <T>(failing: T, ...others: T[]): T[] =>
    position === "first" ? [failing, ...others] : [...others, failing];

  it("has the smallest count among the views of a service", async () => {
    const instrumentation = register();
    for (const instances of ordered([], [{ enabled: true }]))
      instrumentation.observeService({ name: "orders", instances });
    expect(await values("service.instance.count")).toEqual([0, 0]);
  });

  it("has no leader", async () => {
    const instrumentation = register();
    for (const leader of ordered(undefined, {}))
      instrumentation.observeElection({ path: "/leader", leader: async () => leader });
    expect(await values("election.has_leader")).toEqual([0]);
  });

  it("has the earliest due time and the most failures", async () => {
    const instrumentation = register();
    for (const due of ordered<Date | undefined>(new Date(1_000), undefined, new Date(2_000))) {
      const history = [{ outcome: due?.getTime() === 1_000 ? "failed" : "done" }];
      instrumentation.observeSchedule({ path: "/schedule", dueAt: async () => due, history: async () => history });
    }
    expect([await values("schedule.due_time"), await values("schedule.consecutive_failures")]).toEqual([[1], [1]]);
  });

  it("has the most dead letters, and no progress while one queue is stalled", async () => {
    const instrumentation = register();
    const queue = (failed: number, removed: () => number): ObservedQueue => ({
      path: "/queue",
      progress: async () => ({ ready: 1, delayed: 0, claimed: 0, failed, waiting: 1, removed: removed() }),
    });
    let ended = 0;
    const [stalled, busy] = [queue(3, () => 2), queue(0, () => ended++)];
    for (const each of ordered(stalled, busy)) instrumentation.observeQueue(each);
    expect(await values("queue.item.count")).toEqual([1, 0, 0, 3]);
    for (let exports = 0; exports < 4; exports++) expect(await values("queue.item.removed")).toEqual([2]);
  });
});
