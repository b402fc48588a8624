import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { PrometheusSerializer } from "@opentelemetry/exporter-prometheus";
import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { beforeAll, describe, expect, test } from "vitest";
import { Exported } from "./support/exported.ts";
import { monitoring, promtool, testRules } from "./support/promtool.ts";

/** The lines of a real Prometheus export. */
let lines: string[];

beforeAll(async () => {
  await using server = await EmbeddedServer.start();
  await using exported = new Exported();
  const client = await connect(server.connectString);
  await using other = await connect(server.connectString);
  exported.instrumentation.observeQueue(new Queue(other, "/queue"));
  exported.instrumentation.observeSchedule(new Schedule(other, "/backup", { every: "1h" }));
  exported.instrumentation.observeService({ name: "orders", instances: [] });
  await using eu = await connect(`${server.connectString}/eu`);
  await using us = await connect(`${server.connectString}/us`);
  for (const each of [eu, us]) exported.instrumentation.observeElection(new LeaderLatch(each, "/feed"));
  exported.instrumentation.observeSchedule(new Schedule(eu, "/backup", { every: "1h" }));
  await client.close();
  await expect(client.get("/a")).rejects.toThrow("closed");
  lines = new PrometheusSerializer().serialize(await exported.metrics()).split("\n");
});

/**
 * The pattern of an exported series, its values in promtool's notation with one sample per minute, and its target.
 */
type Input = readonly [series: string, values: string, instance?: string, namespace?: string];

/** Runs `promtool test rules`, and resolves with its report if the test fails. */
function evaluate(
  inputs: readonly Input[],
  expectations: object,
  interval = "1m",
  rules?: string,
): Promise<string | undefined> {
  const series = inputs.map(([pattern, values, instance = "a", namespace]) => {
    const line = lines.find((each) => new RegExp(`^${pattern}`).test(each)) ?? "";
    const target = `job="app",instance="${instance}"${namespace ? `,namespace="${namespace}"` : ""}`;
    return { series: line.replace(/\} \S+$/, `,${target}}`), values };
  });
  return testRules({ interval: "1m", input_series: series, ...expectations }, interval, rules);
}

/** Whether the alert fires, by minute. */
type Firing = Readonly<Record<number, boolean>>;

function alertTests(alertname: string, labels: object, summary: string, firing: Firing): object {
  const alert = { exp_labels: { job: "app", severity: "critical", ...labels }, exp_annotations: { summary } };
  return {
    alert_rule_test: Object.entries(firing).map(([minute, fires]) => ({
      alertname,
      eval_time: `${minute}m`,
      exp_alerts: fires ? [alert] : [],
    })),
  };
}

describe.skipIf(promtool === undefined)("with promtool", () => {
  const due = "quorate_schedule_due_time";
  test.for<[string, Input[], Firing]>([
    ["is silent while runs start on time", [[due, "60+60x60"]], { 30: false, 60: false }],
    ["fires if a run does not start, until it does", [[due, "600x29 3600x10"]], { 15: false, 17: true, 30: false }],
    [
      "fires after all processes and their series are gone",
      [
        [due, "600x3 stale"],
        [due, "600x5 stale", "b"],
      ],
      { 15: false, 17: true, 60: true },
    ],
    [
      "fires for a daily run whose processes were gone a day earlier",
      [[due, "86400x5 stale"]],
      { 1440: false, 1680: true },
    ],
    [
      "is silent if one process is gone and another continues",
      [
        [due, "300x3 stale"],
        [due, "300+60x60", "b"],
      ],
      { 30: false, 60: false },
    ],
    [
      "is silent during a pause that began after one process was gone",
      [
        [due, "600x3 stale"],
        [due, "600x5 0x60", "b"],
      ],
      { 30: false },
    ],
    ["is silent if the processes of a paused schedule are gone", [[due, "600x3 0x2 stale"]], { 30: false, 60: false }],
    [
      "fires if a process that is gone had a later due time",
      [
        [due, "86400x3 stale"],
        [due, "_x5 600x5 stale", "b"],
      ],
      { 17: true },
    ],
  ])("QuorateScheduleOverdue %s", async ([, inputs, firing]) => {
    const summary = "A run of schedule /backup is more than five minutes late";
    const tests = alertTests("QuorateScheduleOverdue", { quorate_schedule_path: "/backup" }, summary, firing);
    // Evaluating a whole day minute by minute is slow.
    expect(await evaluate(inputs, tests, 1440 in firing ? "2h" : "1m")).toBeUndefined();
  });

  const [waiting, removed] = ["quorate_queue_item_waiting", "quorate_queue_item_removed"];
  test.for<[string, Input[], Firing]>([
    [
      "is silent for an empty queue",
      [
        [waiting, "0x60"],
        [removed, "7x60"],
      ],
      { 60: false },
    ],
    [
      "is silent for a long queue that makes progress",
      [
        [waiting, "300+10x60"],
        [removed, "0+1x60"],
      ],
      { 30: false, 60: false },
    ],
    [
      "is silent if an item waits for a moment in an idle queue",
      [
        [waiting, "0x29 1 0x20"],
        [removed, "0x30 1x20"],
      ],
      { 30: false, 36: false },
    ],
    [
      "fires if items wait and there has never been a consumer",
      [
        [waiting, "300x30"],
        [removed, "0x30"],
      ],
      { 4: false, 6: true },
    ],
    [
      "fires if progress stops, until it resumes",
      [
        [waiting, "300x40"],
        [removed, "0+1x9 9x19 10+1x10"],
      ],
      { 15: false, 21: true, 31: false },
    ],
    [
      "fires after all processes and their series are gone",
      [
        [waiting, "300x9 stale"],
        [removed, "0+1x9 stale"],
      ],
      { 15: false, 21: true, 60: true },
    ],
    [
      "is silent after another process has drained the queue",
      [
        [waiting, "300x3 stale"],
        [removed, "0x3 stale"],
        [waiting, "_x4 0x5 stale", "b"],
      ],
      { 30: false },
    ],
  ])("QuorateQueueStalled %s", async ([, inputs, firing]) => {
    const summary = "Queue /queue has waiting items, and no job has ended for five minutes";
    const tests = alertTests("QuorateQueueStalled", { quorate_queue_path: "/queue" }, summary, firing);
    expect(await evaluate(inputs, tests)).toBeUndefined();
  });

  const failed = "quorate_schedule_consecutive_failures";
  test.for<[string, Input[], Firing]>([
    ["is silent after single failures", [[failed, "0 1x10 0 1x10"]], { 10: false, 20: false }],
    ["fires after two failures, until a run succeeds", [[failed, "1x4 2+1x9 0x5"]], { 4: false, 7: true, 16: false }],
  ])("QuorateScheduleFailing %s", async ([, inputs, firing]) => {
    const summary = "The last runs of schedule /backup have failed";
    const tests = alertTests("QuorateScheduleFailing", { quorate_schedule_path: "/backup" }, summary, firing);
    expect(await evaluate(inputs, tests)).toBeUndefined();
  });

  const [enabled, drained] = ['quorate_service_instance_count.*"enabled"', 'quorate_service_instance_count.*"drained"'];
  test.for<[string, Input[], Firing]>([
    ["is silent during a short restart", [[enabled, "1x4 0 1x5"]], { 5: false, 6: false }],
    [
      "fires while all instances are drained",
      [
        [enabled, "2x4 0x9 1x5"],
        [drained, "0x4 2x15"],
      ],
      { 4: false, 7: true, 16: false },
    ],
    [
      "is silent while another process sees an instance",
      [
        [enabled, "0x10"],
        [enabled, "1x10", "b"],
      ],
      { 10: false },
    ],
  ])("QuorateServiceNoInstances %s", async ([, inputs, firing]) => {
    const summary = "Service orders has no enabled instance";
    const tests = alertTests("QuorateServiceNoInstances", { quorate_service_name: "orders" }, summary, firing);
    expect(await evaluate(inputs, tests)).toBeUndefined();
  });

  const production = (series: string, values: string): Input => [series, values, "a", "production"];
  const staging = (series: string, values: string): Input => [series, values, "b", "staging"];
  const deadLettered = 'quorate_queue_item_count.*"failed"';
  const firingAlerts = { expr: 'count by (alertname, namespace) (ALERTS{alertstate="firing"})', eval_time: "20m" };
  test.for<[string, Input[]]>([
    ["QuorateServiceNoInstances", [production(enabled, "0x20"), staging(enabled, "1x20")]],
    ["QuorateScheduleOverdue", [production(due, "60x20"), staging(due, "60+60x20")]],
    ["QuorateScheduleFailing", [production(failed, "2x20"), staging(failed, "0x20")]],
    ["QuorateItemsFailed", [production(deadLettered, "1x20"), staging(deadLettered, "0x20")]],
    [
      "QuorateQueueStalled",
      [production(waiting, "1x20"), production(removed, "0x20"), staging(waiting, "1x20"), staging(removed, "0+1x20")],
    ],
  ])("%s fires for production while staging is healthy and has the same job", async ([name, inputs]) => {
    const alert = { labels: `{alertname="${name}",namespace="production"}`, value: 1 };
    expect(await evaluate(inputs, { promql_expr_test: [{ ...firingAlerts, exp_samples: [alert] }] })).toBeUndefined();
  });

  test("no alert fires for the schedule and the queue of a removed namespace", async () => {
    const healthy = [production(due, "60+60x20"), production(waiting, "1x20"), production(removed, "0+1x20")];
    const gone = [staging(due, "60+60x2 stale"), staging(waiting, "1x2 stale"), staging(removed, "0+1x2 stale")];
    const tests = { promql_expr_test: [{ ...firingAlerts, exp_samples: [] }] };
    expect(await evaluate([...healthy, ...gone], tests)).toBeUndefined();
  });

  test.for<[number, number]>([
    [3, 20],
    [3, 5],
    [8, 20],
  ])("no alert fires in a gap of %i minutes for a namespace removed %i minutes earlier", async ([gap, earlier]) => {
    const withGap = (value: string): string => `${value}x29 stale _x${gap - 1} ${value}x5`;
    const healthy = [production(due, withGap("86400")), production(waiting, withGap("0"))];
    const ending = (values: string): string => `${values}x${29 - earlier} stale`;
    const gone = [staging(due, ending("60+60")), staging(waiting, ending("1")), staging(removed, ending("0+1"))];
    const ever = { expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: "42m", exp_samples: [] };
    expect(await evaluate([...healthy, ...gone], { promql_expr_test: [ever] })).toBeUndefined();
  });

  test.for<[string, number]>([
    ["before", 1],
    ["after", 7],
  ])("both alerts fire for a dead production if an idle staging was stopped %s it", async ([, minute]) => {
    const dead = [production(due, "300x4 stale"), production(waiting, "1x4 stale")];
    const stopped = [staging(due, `86400x${minute} stale`), staging(waiting, `0x${minute} stale`)];
    const exp_samples = ["QuorateScheduleOverdue", "QuorateQueueStalled"].map((name) => ({
      labels: `{alertname="${name}",namespace="production"}`,
      value: 1,
    }));
    const tests = { promql_expr_test: [{ ...firingAlerts, exp_samples }] };
    expect(await evaluate([...dead, ...stopped], tests)).toBeUndefined();
  });

  describe("the commented QuorateScheduleOverdue that names production", () => {
    const comments = readFileSync("packages/otel/monitoring/alerts.yaml", "utf8");
    const code = (/^# {3}- alert: .*\n(?:# {3}.*\n)+/m.exec(comments)?.[0] ?? "").replace(/^# {3}/gm, "");
    const crashLooping = staging(due, "86400 stale _x3 ".repeat(5).trim());
    const deleted = staging(due, "60+60x2 stale");
    const healthy = production(due, "60+60x20");
    const firingIn = (namespaces: readonly string[]): object => {
      const exp_samples = namespaces.map((namespace) => ({
        labels: `{alertname="QuorateScheduleOverdue",namespace="${namespace}"}`,
        value: 1,
      }));
      return { promql_expr_test: [{ ...firingAlerts, exp_samples }] };
    };

    test.for<[title: string, inputs: Input[], firing: string[], firingWithShippedRule: string[]]>([
      [
        "fires for a dead production while staging is in a crash loop",
        [production(due, "300x4 stale"), crashLooping],
        ["production"],
        [],
      ],
      ["is silent for a deleted namespace while no namespace exports", [deleted], [], ["staging"]],
      ["is silent for a deleted namespace while production is healthy", [healthy, deleted], [], []],
      ["fires for a late staging that still exports", [healthy, staging(due, "60x20")], ["staging"], ["staging"]],
      [
        "is silent if a series without a chroot continues with one",
        [production(due, "300x3 stale"), production(`${due}.*"/eu"`, "_x3 300+60x20")],
        [],
        [],
      ],
      [
        "is silent if a series has gained a chroot and its process is gone before a run is due",
        [production(due, "300x3 stale"), production(`${due}.*"/eu"`, "_x3 86400x2 stale")],
        [],
        ["production"],
      ],
      [
        "fires for a dead chroot while another series of the path continues",
        [healthy, production(`${due}.*"/eu"`, "300x4 stale")],
        ["production"],
        [],
      ],
    ])("%s", async ([, inputs, firing, firingWithShippedRule]) => {
      expect(await evaluate(inputs, firingIn(firing), "1m", code)).toBeUndefined();
      expect(await evaluate(inputs, firingIn(firingWithShippedRule))).toBeUndefined();
    });
  });

  test("QuorateNoLeader fires for one chroot while the same path has a leader in another", async () => {
    const inputs: Input[] = [
      ['quorate_election_has_leader.*"/eu"', "0x10"],
      ['quorate_election_has_leader.*"/us"', "1x10"],
    ];
    const labels = { quorate_chroot: "/eu", quorate_lease_path: "/feed" };
    const tests = alertTests("QuorateNoLeader", labels, "Election /eu/feed has no leader", { 5: true });
    expect(await evaluate(inputs, tests)).toBeUndefined();
  });

  test("QuorateScheduleOverdue is silent if a series without a chroot continues with one", async () => {
    const inputs: Input[] = [
      [due, "300x3 stale"],
      [`${due}.*"/eu"`, "_x3 300+60x60", "b"],
    ];
    expect(await evaluate(inputs, alertTests("QuorateScheduleOverdue", {}, "", { 30: false }))).toBeUndefined();
  });

  const failures = "db_client_operation_duration_count.*CLOSED";
  test.for<[string, string, Input[], string, number]>([
    [
      "Leader elections",
      "the first term of a process",
      [['quorate_lease_acquisitions_total.*"leadership"', "0x8 1x5"]],
      "{}",
      1,
    ],
    ["Failed requests", "the first failure of a kind", [[failures, "_x9 1x5"]], '{error_type="CLOSED"}', 1],
    ["Failed requests", "0 after that", [[failures, "1x15"]], '{error_type="CLOSED"}', 0],
    [
      "Schedule delay",
      "a schedule whose processes are gone",
      [[due, "120x1 stale"]],
      '{quorate_schedule_path="/backup"}',
      480,
    ],
  ])("the panel %s shows %s", async ([title, , inputs, labels, value]) => {
    const { panels } = JSON.parse(await readFile(join(monitoring, "dashboard.json"), "utf8")) as {
      panels: { title: string; targets: { expr: string }[] }[];
    };
    const query = panels.find((panel) => panel.title === title)?.targets[0]?.expr ?? "";
    // Rounded, because releases of Prometheus extrapolate an increase differently.
    const expr = `round(${query.replaceAll("$job", ".*").replaceAll("$__rate_interval", "5m")})`;
    const tests = { promql_expr_test: [{ expr, eval_time: "10m", exp_samples: [{ labels, value }] }] };
    expect(await evaluate(inputs, tests)).toBeUndefined();
  });
});
