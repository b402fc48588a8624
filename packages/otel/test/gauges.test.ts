import { createNoopMeter, type Meter, type Observable, type ObservableCallback } from "@opentelemetry/api";
import { PrometheusExporter, PrometheusSerializer } from "@opentelemetry/exporter-prometheus";
import { MeterProvider } from "@opentelemetry/sdk-metrics";
import { type Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../test/support/zookeeper.ts";
import { QuorateInstrumentation } from "../src/index.ts";
import { observeGauge, type Reading } from "../src/observe.ts";

let client: Client;
let instrumentation: QuorateInstrumentation;
let exporters: [PrometheusExporter, PrometheusExporter];

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  exporters = [
    new PrometheusExporter({ preventServerStart: true }),
    new PrometheusExporter({ preventServerStart: true }),
  ];
  instrumentation = new QuorateInstrumentation();
  instrumentation.setMeterProvider(new MeterProvider({ readers: exporters }));
  client = await zookeeper.open();
});

afterEach(() => {
  instrumentation.disable();
});

/** The exported lines whose metric name matches. */
async function scrape(name = "quorate_(queue|schedule|service)_", exporter = exporters[0]): Promise<string[]> {
  const text = new PrometheusSerializer().serialize((await exporter.collect()).resourceMetrics);
  return text.split("\n").filter((line) => new RegExp(`^${name}`).test(line));
}

async function valueOf(name: string): Promise<number> {
  return Number((await scrape(name))[0]?.split(" ").at(-1));
}

describe("the gauges of an observation", () => {
  async function observeAll(): Promise<(() => void)[]> {
    const stops = [
      instrumentation.observeQueue(new Queue(client, "/queue")),
      instrumentation.observeSchedule(new Schedule(client, "/schedule", { every: "1h" })),
      instrumentation.observeService(await new ServiceRegistry(client).discover("orders")),
    ];
    expect(await scrape()).toHaveLength(10);
    return stops;
  }

  it("end for every reader when it is stopped, and return when it starts again", async () => {
    for (const stop of await observeAll()) stop();
    expect(await scrape(undefined, exporters[1])).toEqual([]);
    expect(await scrape()).toEqual([]);
    await observeAll();
  });

  it("end when the client is closed", async () => {
    await observeAll();
    await client.close();
    expect(await scrape()).toEqual([]);
  });

  it("end when the instrumentation is disabled, as does the count of clients", async () => {
    await observeAll();
    instrumentation.disable();
    expect(await scrape("quorate_(queue|schedule|service|client_count)")).toEqual([]);
  });

  it("end when the service is closed", async () => {
    const service = await new ServiceRegistry(client).discover("orders");
    instrumentation.observeService(service);
    expect(await scrape()).toHaveLength(2);
    await service.close();
    expect(await scrape()).toEqual([]);
  });

  it("are omitted while its queue is unreadable, without affecting other queues", async () => {
    const [a, b] = [new Queue(client, "/a"), new Queue(client, "/b")];
    for (const queue of [a, b]) instrumentation.observeQueue(queue);
    await a.put(1);
    await scrape();
    await client.setAcl("/a/items", [{ id: { scheme: "digest", id: "other:secret" }, perms: 31 }]);
    await b.put(1);
    expect(await scrape("quorate_queue_item_waiting")).toEqual([expect.stringMatching(/"\/b".* 1$/)]);
  });

  it("end with NaN if the SDK cannot forget a series", async () => {
    let callback: ObservableCallback | undefined;
    const gauge: ReturnType<Meter["createObservableGauge"]> = Object.assign(
      Object.create(createNoopMeter().createObservableGauge("gauge")),
      {
        addCallback: (added: ObservableCallback) => void (callback = added),
      },
    );
    const readings: Reading[] = [{ value: 5, attributes: { path: "/a" } }];
    observeGauge(gauge, async () => readings.splice(0));
    const values: number[] = [];
    for (let exports = 0; exports < 3; exports++) await callback?.({ observe: (value) => void values.push(value) });
    expect(values).toEqual([5, Number.NaN]);
  });

  it("keep the value of a series that continues if the SDK cannot forget a series", async () => {
    const exporter = new PrometheusExporter({ preventServerStart: true });
    const gauge = new MeterProvider({ readers: [exporter] }).getMeter("test").createObservableGauge("depth");
    const withoutPrivateState: Observable = {
      addCallback: (callback) => gauge.addCallback(callback),
      removeCallback: (callback) => gauge.removeCallback(callback),
    };
    let paths = ["/ends", "/continues"];
    observeGauge(withoutPrivateState, async () => paths.map((path) => ({ value: 5, attributes: { path } })));
    await scrape("depth", exporter);
    paths = ["/continues"];
    expect(await scrape("depth", exporter)).toEqual([
      expect.stringMatching(/"\/ends".* NaN$/i),
      expect.stringMatching(/"\/continues".* 5$/),
    ]);
  });
});

it("observeQueue() counts due items as waiting, and an ack but no release as progress", async () => {
  const queue = new Queue(client, "/queue");
  instrumentation.observeQueue(queue);
  await queue.put("ready");
  await queue.put("due", { delayMs: 1 });
  await queue.put("later", { delayMs: 3_600_000 });
  await eventually(async () => (await valueOf("quorate_queue_item_waiting")) === 2);
  await (await queue.take()).release();
  expect(await valueOf("quorate_queue_item_removed")).toBe(0);
  await (await queue.take()).ack();
  expect([await valueOf("quorate_queue_item_waiting"), await valueOf("quorate_queue_item_removed")]).toEqual([1, 1]);
});

it("observeQueue() counts no retry as progress, and a job that has failed twice as waiting", async () => {
  const queue = new Queue(client, "/queue");
  instrumentation.observeQueue(queue);
  const counts = async (): Promise<number[]> => [
    await valueOf("quorate_queue_item_waiting"),
    await valueOf("quorate_queue_item_removed"),
  ];
  await queue.putMany(["once", "twice"]);
  await (await queue.take()).release({ delayMs: 3_600_000 });
  await (await queue.take()).release({ delayMs: 1 });
  await (await queue.take()).release({ delayMs: 1 });
  const item = await queue.take();
  expect(await counts()).toEqual([1, 0]);
  await item.deadLetter();
  expect(await counts()).toEqual([0, 1]);
});

it("observeSchedule() exports the due time without a running process, and 0 during a pause", async () => {
  const dueMs = async (): Promise<number> => Math.round((await valueOf("quorate_schedule_due_time")) * 1_000);
  const schedule = new Schedule(client, "/schedule", { cron: "0 0 0 1 1 * 2090" });
  instrumentation.observeSchedule(schedule);
  expect(await dueMs()).toBe(0);
  const stop = new AbortController();
  const running = schedule.run(() => {}, { signal: stop.signal });
  await eventually(async () => (await dueMs()) === Date.UTC(2090, 0));
  stop.abort();
  await running;
  expect(await dueMs()).toBe(Date.UTC(2090, 0));
  await schedule.pause();
  expect(await dueMs()).toBe(0);
  await schedule.resume();
  const triggered = await schedule.trigger();
  expect(await dueMs()).toBe(triggered.getTime());
});

it("observeSchedule() keeps exporting the time of the first missed run", async () => {
  const schedule = new Schedule(client, "/schedule", { every: "1s" });
  instrumentation.observeSchedule(schedule);
  const stop = new AbortController();
  await schedule.run(() => stop.abort(), { signal: stop.signal });
  const missed = ((await schedule.history())[0]?.at.getTime() ?? 0) + 1_000;
  await eventually(() => Date.now() > missed);
  expect(await valueOf("quorate_schedule_due_time")).toBe(missed / 1_000);
});

it.for<[string[], number]>([
  [[], 0],
  [["done", "failed"], 0],
  [["running", "failed", "skipped", "interrupted", "done", "failed"], 2],
])("observeSchedule() counts the consecutive failures of the history %j", async ([outcomes, count]) => {
  const history = async (): Promise<{ outcome: string }[]> => outcomes.map((outcome) => ({ outcome }));
  instrumentation.observeSchedule({ path: "/schedule", dueAt: async () => undefined, history });
  expect(await valueOf("quorate_schedule_consecutive_failures")).toBe(count);
});
