import { readFileSync } from "node:fs";
import { PrometheusSerializer } from "@opentelemetry/exporter-prometheus";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import { Exported } from "./support/exported.ts";
import { isSelected, parseQuery, type Sample, samplesIn } from "./support/samples.ts";

const read = (file: string): string => readFileSync(new URL(`../monitoring/${file}`, import.meta.url), "utf8");

interface Dashboard {
  readonly panels: readonly {
    readonly title: string;
    readonly description?: string;
    readonly targets: readonly { readonly expr: string }[];
  }[];
}

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly alert: string; readonly expr: string }[] }[];
}

const panels = (JSON.parse(read("dashboard.json")) as Dashboard).panels.flatMap(({ title, description, targets }) =>
  // Grafana fills these in.
  targets.map(({ expr }) => ({
    name: title,
    description,
    query: expr.replaceAll("$job", ".*").replaceAll("$__rate_interval", "5m"),
  })),
);
const alerts = (parse(read("alerts.yaml")) as Rules).groups.flatMap(({ rules }) =>
  rules.map(({ alert, expr }) => ({ name: alert, query: expr })),
);

/** The Prometheus export of a process that has used each feature once. */
let text: string;
let samples: readonly Sample[];

beforeAll(async () => {
  await using server = await EmbeddedServer.start();
  await using exported = new Exported();
  await using client = await connect(`${server.connectString}/eu`);
  await new Mutex(client, "/locks/a").run(() => {});
  const latch = new LeaderLatch(client, "/leaders/a");
  exported.instrumentation.observeElection(latch);
  await latch.run(() => {});
  exported.instrumentation.observeLocks({ path: "/locks" });
  exported.instrumentation.observeConfig(await ConfigWatcher.open(client, "/config/a", { default: {} }));
  const registry = new ServiceRegistry(client);
  exported.instrumentation.observeRegistration(await registry.register({ name: "orders", address: "10.0.0.1" }));
  exported.instrumentation.observeService(await registry.discover("orders"));
  exported.instrumentation.observeQueue(new Queue(client, "/queues/a"));
  exported.instrumentation.observeSchedule(new Schedule(client, "/schedules/a", { every: "1h" }));
  await expect(client.delete("/", { version: 99 })).rejects.toThrow();
  const closed = await connect(server.connectString);
  await closed.close();
  await expect(closed.get("/a")).rejects.toThrow("closed");
  text = new PrometheusSerializer().serialize(await exported.metrics());
  samples = samplesIn(text);
});

test.for([...panels, ...alerts])("$name: $query matches exported series", ({ query }) => {
  const { selectors, groupedBy } = parseQuery(query);
  expect(selectors).not.toEqual([]);
  for (const matchers of selectors) {
    const selected = samples.filter((sample) => isSelected(sample, matchers));
    expect(selected).not.toEqual([]);
    // Prometheus adds the first three itself.
    const labels = new Set(["namespace", "job", "instance", ...selected.flatMap((each) => [...each.labels.keys()])]);
    expect(groupedBy.filter((label) => !labels.has(label))).toEqual([]);
  }
});

test("the dashboard shows every metric, and there are twelve alerts", () => {
  const names = [...text.matchAll(/^# TYPE (?!target_info)(\w+)/gm)].map(([, name = ""]) => name);
  expect(names).toHaveLength(17);
  expect(names.filter((name) => !read("dashboard.json").includes(name))).toEqual([]);
  expect(alerts).toHaveLength(12);
});

test.for(alerts)("$name has a panel that names it and separates namespaces", ({ name }) => {
  const own = panels.filter(({ description }) => description?.includes(name));
  expect(own).not.toEqual([]);
  for (const { query } of own) expect(parseQuery(query).groupedBy).toContain("namespace");
});
