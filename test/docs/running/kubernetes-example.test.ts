import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { sessionOptions } from "../../../examples/kubernetes/src/session-options.ts";
import { RunningProcess } from "../../support/running-process.ts";

const read = (file: string): string => readFileSync(`examples/kubernetes/${file}`, "utf8");
const kustomization = parse(read("kustomization.yaml"));
const resources = (kustomization.resources as string[]).flatMap((file) =>
  parseAllDocuments(read(file)).map((document) => document.toJS()),
);
const specOf = (kind: string, name: string) =>
  resources.find((resource) => resource.kind === kind && resource.metadata.name === name).spec;

const ensemble = specOf("StatefulSet", "zk");
const setting = (name: string): string =>
  ensemble.template.spec.containers[0].env.find((variable: { name: string }) => variable.name === name).value;

function expectPartitionSafe(timeoutMs: number, marginMs: number): void {
  const tickMs = Number(setting("ZOO_TICK_TIME"));
  expect(timeoutMs, "the servers grant at most 20 ticks").toBeLessThanOrEqual(20 * tickMs);
  expect(marginMs).toBeGreaterThanOrEqual((Number(setting("ZOO_SYNC_LIMIT")) + 1) * tickMs + timeoutMs / 6);
}

test("each ZooKeeper pod has a Service, which the member list and the connect string name", () => {
  const ids = Array.from({ length: ensemble.replicas }, (_, index) => index + ensemble.ordinals.start);
  expect(setting("ZOO_SERVERS").split(" ")).toEqual(ids.map((id) => `server.${id}=zk-${id}:2888:3888;2181`));
  expect(kustomization.configMapGenerator[0].literals).toContain(
    `QUORATE_CONNECT=${ids.map((id) => `zk-${id}:2181`).join()}`,
  );
  for (const id of ids) {
    expect(specOf("Service", `zk-${id}`)).toEqual({
      selector: { "statefulset.kubernetes.io/pod-name": `zk-${id}` },
      publishNotReadyAddresses: true,
      ports: [2181, 2888, 3888].map((port) => ({ name: expect.any(String), port })),
    });
  }
});

test("the service's session margin covers a partition between the servers", () => {
  expectPartitionSafe(sessionOptions.sessionTimeoutMs, sessionOptions.sessionMarginMs);
});

test("the CronJob's session margin covers a partition and the job's time to stop", () => {
  const command = specOf("CronJob", "report").jobTemplate.spec.template.spec.containers[0].command.join(" ");
  const msOf = (flag: string): number => 1_000 * Number(new RegExp(`--${flag}=(\\d+)s`).exec(command)?.[1]);
  expectPartitionSafe(msOf("session-timeout"), msOf("session-margin") - msOf("kill-after"));
});

test("service.md shows the probes of the Deployment", () => {
  const [, block = ""] = /```yaml\n([^`]+)/.exec(readFileSync("docs/operating/service.md", "utf8")) ?? [];
  const { startupProbe, livenessProbe, readinessProbe } = specOf("Deployment", "orders").template.spec.containers[0];
  expect(parse(block).containers[0]).toMatchObject({ startupProbe, livenessProbe, readinessProbe });
});

test.for([[], [""], ["--help"], ["kind", "no-such-scenario"]].map((args) => ({ args })))(
  "the scenario script prints its usage for the arguments $args",
  async ({ args }) => {
    // Without a PATH, a broken check cannot reach kubectl.
    await using script = new RunningProcess(process.execPath, ["examples/kubernetes/dist/scenarios/main.js", ...args], {
      env: { PATH: "" },
    });
    expect(await script.result).toMatchObject({ status: 64, stderr: expect.stringMatching(/^usage: /) });
  },
);
