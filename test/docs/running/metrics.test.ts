import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as textOf } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { RunningProcess } from "../../support/process/running-process.ts";
import { CompiledBlocks } from "../compile.ts";
import { type CodeBlock, codeBlock } from "../documents.ts";
import { portOf } from "../service-samples.ts";
import { withoutOtlp } from "./scenes.ts";
import { Stage } from "./stage.ts";
import { startBlock } from "./start-block.ts";

const setUp = codeBlock("docs/operating/metrics.md#set-up");
const provider = codeBlock("docs/operating/metrics.md#nestjs");
const application = codeBlock("docs/operating/nestjs.md#nestjs");
const service = codeBlock("docs/operating/service.md#with-jobs-probes-and-metrics");

/** Joins samples into one module, without repeated imports. */
function paste(...samples: readonly string[]): CodeBlock {
  const imported = new Set<string>();
  const code = samples.join("\n").replace(/(?<=^import (?:type )?\{ ).+(?= \})/gm, (list) => {
    const names = list.split(", ").filter((name) => !imported.has(name));
    for (const name of names) imported.add(name);
    return names.join(", ");
  });
  return { ...setUp, code };
}

// The exporter's own server cannot choose a free port.
const onFreePort = setUp.code.replace(
  '{ host: "0.0.0.0" });',
  `{ preventServerStart: true });
  import { createServer } from "node:http";
  const scraped = createServer((request, response) => exporter.getMetricsRequestHandler(request, response));
  scraped.listen(0, "127.0.0.1", () => console.log("metrics on port " + scraped.address().port)).unref();`,
);
const page = paste(onFreePort, provider.code);
const nest = paste(
  onFreePort.slice(0, onFreePort.indexOf("const client")),
  provider.code,
  application.code.replace("providers: [Books]", "providers: [Books, monitoring(instrumentation)]"),
);
const compiled = new CompiledBlocks([page, nest, service]);

afterAll(() => compiled[Symbol.dispose]());

const start = (block: CodeBlock, stage: Stage, env: object = {}): Promise<RunningProcess> =>
  startBlock(compiled.fileOf(block), { env: () => ({ PORT: "0", ...withoutOtlp, ...env }) }, stage);

async function metricsPortOf(running: RunningProcess): Promise<number> {
  const line = /metrics on port (\d+)\n/;
  await running.waitForOutput(line);
  return Number(line.exec(running.stdout)?.[1]);
}

/** Returns a function that lists the values of a metric, optionally only of the series with a label value. */
async function scrape(port: number): Promise<(name: string, label?: string) => number[]> {
  const lines = (await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).split("\n");
  return (name, label) =>
    lines
      .filter((line) => line.startsWith(`${name}{`) && (label === undefined || line.includes(`="${label}"`)))
      .map((line) => Number(line.split(" ").at(-1)));
}

test("the samples of the metrics page, pasted together, export every gauge and count once", async () => {
  await using stage = await Stage.open();
  await using running = await start(page, stage);
  await running.waitForOutput("leading");
  const values = await scrape(await metricsPortOf(running));
  const text = readFileSync(setUp.path, "utf8");
  const gauges = text.slice(text.indexOf("## Elections")).match(/(?<=^\| `)quorate\.[\w.]+/gm) ?? [];
  expect(gauges).toHaveLength(10);
  expect(gauges.filter((name) => values(name.replaceAll(".", "_")).length === 0)).toEqual([]);
  expect(values("quorate_election_has_leader", "/leaders/feed")).toEqual([1]);
  expect(values("quorate_lease_acquisitions_total", "/leaders/feed")).toEqual([1]);
  expect(values("quorate_client_transitions_total", "connected")).toEqual([1]);
});

test.for([200, 400])(
  "the set-up exports metrics and spans, and exits with code 0 if the spans' receiver responds with %i",
  async (status, { onTestFinished }) => {
    let spans = "";
    const receiver = createServer((request, response) => {
      void textOf(request).then((body) => {
        spans += body;
        return response.writeHead(status).end("{}");
      });
    });
    onTestFinished(() => void receiver.close());
    await once(receiver.listen(0, "127.0.0.1"), "listening");
    await using stage = await Stage.open();
    await using running = await start(page, stage, {
      OTEL_TRACES_EXPORTER: "otlp",
      OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "http/json",
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
    });
    await running.waitForOutput("leading");
    const values = await scrape(await metricsPortOf(running));
    expect(values("quorate_election_has_leader", "/leaders/feed")).toEqual([1]);
    expect(values("quorate_lease_acquisitions_total", "/leaders/feed")).toEqual([1]);
    running.kill("SIGTERM");
    expect(await running.result).toMatchObject({ status: 0 });
    expect(spans).toMatch(/"quorate\.znode\.path".{0,30}"\/leaders\/feed/);
  },
);

test("the NestJS provider exports the election, the locks and the schedule of the decorators", async () => {
  await using stage = await Stage.open();
  await using running = await start(nest, stage);
  await (await fetch(`http://127.0.0.1:${await portOf(running)}/orders/17`, { method: "POST" })).text();
  const port = await metricsPortOf(running);
  await eventually(async () => {
    const current = await scrape(port);
    const isDue = current("quorate_schedule_due_time", "/schedules/close-books").some((time) => time > 0);
    return isDue && current("quorate_lease_count", "leadership").includes(1);
  });
  const values = await scrape(port);
  expect(values("quorate_election_has_leader", "/leaders/outbox")).toEqual([1]);
  expect(values("quorate_lease_acquisitions_total", "/leaders/outbox")).toEqual([1]);
  expect(values("quorate_lease_acquisitions_total", "lock")).toEqual([1]);
  expect(values("quorate_lock_hold_age", "/locks/orders")).toEqual([0]);
  expect(values("quorate_client_transitions_total", "connected")).toEqual([1]);
  expect(await stage.client.children("/leaders/outbox")).toHaveLength(1);
});

test("the whole service exports its locks, its registration and a rejected configuration", async () => {
  await using stage = await Stage.open();
  await stage.client.create("/config/orders", '{"drainMs":0}', { parents: true });
  await using running = await start(service, stage);
  const port = await portOf(running);
  const values = await scrape(port);
  expect(values("quorate_lock_hold_age", "/locks/orders")).toEqual([0]);
  expect(values("quorate_registration_absent", "orders")).toEqual([0]);
  expect(values("quorate_config_outdated", "/config/orders")).toEqual([0]);
  await stage.client.set("/config/orders", '{"drainMs":-1}');
  await eventually(async () => (await scrape(port))("quorate_config_outdated", "/config/orders").includes(1));
});
