import { readFileSync, realpathSync } from "node:fs";
import { posix, relative, sep } from "node:path";
import { expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { sessionOptions } from "../../../examples/kubernetes/src/session-options.ts";
import { RunningProcess } from "../../support/process/running-process.ts";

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

test("the service's leases outlast the time that the servers need to notice a silent leader", () => {
  const tickMs = Number(setting("ZOO_TICK_TIME"));
  const { sessionTimeoutMs } = sessionOptions;
  expect(sessionOptions, "the default margin applies").toEqual({ sessionTimeoutMs });
  expect(sessionTimeoutMs, "the servers grant at most 20 ticks").toBeLessThanOrEqual(20 * tickMs);
  const [marginMs, heartbeatMs] = [sessionTimeoutMs / 4, sessionTimeoutMs / 6];
  expect(sessionTimeoutMs - marginMs - heartbeatMs).toBeGreaterThan(Number(setting("ZOO_SYNC_LIMIT")) * tickMs);
});

test("the CronJob has the service's session timeout and the default margin", () => {
  const command: string[] = specOf("CronJob", "report").jobTemplate.spec.template.spec.containers[0].command;
  expect(command.filter((word) => word.startsWith("--session-"))).toEqual([
    `--session-timeout=${sessionOptions.sessionTimeoutMs / 1_000}s`,
  ]);
});

test("the servers of the StatefulSet and of Compose purge their old transaction logs", () => {
  const { services } = parse(readFileSync("examples/compose/compose.yaml", "utf8"), { merge: true });
  const name = "ZOO_AUTOPURGE_PURGEINTERVAL";
  const hours = [setting(name), ...["zk1", "zk2", "zk3"].map((server) => services[server].environment[name])];
  for (const interval of hours) expect(Number(interval)).toBeGreaterThan(0);
});

test("kubernetes.md shows the probes of the Deployment", () => {
  const [, block = ""] = /```yaml\n([^`]+)/.exec(readFileSync("docs/operating/kubernetes.md", "utf8")) ?? [];
  const { startupProbe, livenessProbe, readinessProbe } = specOf("Deployment", "orders").template.spec.containers[0];
  expect(parse(block).containers[0]).toMatchObject({ startupProbe, livenessProbe, readinessProbe });
});

const dockerfile = readFileSync("examples/compose/Dockerfile", "utf8").replaceAll("\\\n", "");
const finalStage = dockerfile.slice(dockerfile.lastIndexOf("\nFROM "));

test("the image's final stage copies the runtime files, not the checkout", () => {
  expect(finalStage.match(/^(COPY|ADD) .*/gm)).toEqual(["COPY --from=build /runtime /repository"]);
});

test("the image has each program that the Deployment, the CronJob, the load and Compose start", () => {
  const [orders] = specOf("Deployment", "orders").template.spec.containers;
  const [report] = specOf("CronJob", "report").jobTemplate.spec.template.spec.containers;
  const { services } = parse(readFileSync("examples/compose/compose.yaml", "utf8"), { merge: true });
  const workingDir = /^WORKDIR (.*)/m.exec(finalStage)?.[1] ?? "/";
  const programs = [
    posix.resolve(orders.workingDir, orders.command.at(-1)),
    report.command[2],
    /"(\S+\/load\.js)"/.exec(read("src/scenarios/main.ts"))?.[1],
    ...["greetings", "frontend"].map((name) => posix.resolve(workingDir, services[name].command[1])),
  ];
  const installed = /npm ci .*--omit=dev .*/.exec(dockerfile)?.[0].match(/(?<=--workspace )\S+/g);
  for (const program of programs) {
    expect(program).toMatch(/^\/repository\//);
    // On Windows, npm writes a script instead of this link.
    const path = program.replace("/repository/", "").replace(/\.bin\/quorate$/, "quorate/bin/quorate.js");
    const file = relative(".", realpathSync(path)).replaceAll(sep, "/");
    expect(installed, program).toContain(/^(.+)\/(bin|dist)\/.+\.js$/.exec(file)?.[1]);
  }
  expect(finalStage).toMatch(/apt-get install [^&]* tini /);
});

test(".dockerignore excludes .git, .env files and node_modules after its last exception", () => {
  const patterns = readFileSync(".dockerignore", "utf8").split("\n");
  const lastException = patterns.findLastIndex((pattern) => pattern.startsWith("!"));
  expect(patterns.slice(lastException + 1)).toEqual(expect.arrayContaining(["**/.git", "**/.env*", "**/node_modules"]));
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
