import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { Schedule } from "@quorate/schedule";
import { expect, onTestFinished, test, vi } from "vitest";
import { consume } from "../../../examples/feed-consumer/src/consumer.ts";
import { orders as feed } from "../../../examples/feed-consumer/src/feed.ts";
import { openLimits } from "../../../examples/hot-config/src/limits.ts";
import { openDatabase } from "../../../examples/nightly-job/src/database.ts";
import { makeReport } from "../../../examples/nightly-job/src/nightly-report.ts";
import { demoBackend } from "../../../examples/tenants/src/backend.ts";
import { createTenant } from "../../../examples/tenants/src/control-plane/admin.ts";
import { runWorker } from "../../../examples/tenants/src/worker/worker.ts";
import { partitionsOf, work } from "../../../examples/worker-pool/src/worker.ts";
import { processLogger } from "../../../packages/core/src/diagnostics/default-logger.ts";
import { eventually } from "../../support/eventually.ts";
import { mixedVersions } from "../../support/logger.ts";
import { RunningProcess } from "../../support/process/running-process.ts";
import { keeps, surviveExpiry } from "./expiries.ts";
import { Stage } from "./stage.ts";

/** Examples that do one bounded piece of work and exit. */
const shortLived = ["box-office", "exclusive-job", "jvm-lock", "service-tests"];

/** Long-running examples whose session another test file expires. */
const testedElsewhere: Readonly<Record<string, string>> = {
  // Its services are the processes of http-services.
  compose: "test/docs/running/examples-expiry.test.ts",
  "nestjs-app": "examples/nestjs-app/test/app.spec.ts",
};

/** Work that is still in flight when its lease is lost. */
async function untilAborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
  signal.throwIfAborted();
}

const longRunning: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  async "hot-config"(stage) {
    await using client = await connect(stage.server.connectString);
    await using limits = await openLimits(client);
    await stage.expireSessions();
    await using panel = await openLimits(stage.client);
    await panel.set({ requestsPerSecond: 250 });
    await eventually(() => limits.value.requestsPerSecond === 250);
  },

  async "http-services"(stage) {
    const serve = (name: string): RunningProcess =>
      new RunningProcess(process.execPath, ["examples/http-services/dist/serve.js", name], {
        env: { QUORATE_CONNECT: stage.server.connectString },
      });
    await using registry = new ServiceRegistry(stage.client);
    const frontends = await registry.discover("frontend");
    const greets = (): Promise<boolean> =>
      eventually(async () => {
        const response = await fetch(frontends.resolve(undefined, { path: "hello/Ada" }));
        return (await response.text()).includes("Hello Ada");
      });
    await using greetings = serve("greetings");
    await using frontend = serve("frontend");
    await surviveExpiry(
      keeps("/services/frontend/", keeps("/services/greetings/", { ready: greets, continues: greets })),
      stage,
      frontend,
    );
    for (const service of [frontend, greetings]) {
      service.kill("SIGTERM");
      expect((await service.result).status).toBe(0);
    }
  },

  async kubernetes(stage) {
    await using service = new RunningProcess(process.execPath, ["examples/kubernetes/dist/serve.js"], {
      env: { QUORATE_CONNECT: stage.server.connectString, PORT: "0" },
    });
    await service.waitForOutput("term-started");
    await stage.expireSessions();
    await service.waitForOutput(/"lost".*term-started/s);
    await using config = await ConfigWatcher.open(stage.client, "/config/orders", { default: {} });
    await config.set({ warehouse: "south" });
    await using orders = await new ServiceRegistry(stage.client).discover("orders");
    await eventually(async () => {
      const { ok } = await fetch(orders.resolve(undefined, { path: "orders/17" }), { method: "POST" });
      return ok && service.stdout.includes("order 17 from south");
    });
    service.kill("SIGTERM");
    expect(await service.result).toMatchObject({ status: 0, stdout: expect.stringContaining("stopped") });
  },

  async "nightly-job"(stage) {
    const database = await openDatabase(undefined);
    onTestFinished(() => database.close());
    await using client = await connect(stage.server.connectString);
    const stop = new AbortController();
    let runs = 0;
    const computeTotal = async (signal: AbortSignal): Promise<number> => {
      if (++runs === 1) await untilAborted(signal);
      return 4_711;
    };
    const nightly = new Schedule(client, "/schedules/nightly-report", { every: "100ms" });
    const running = nightly.run((fire) => makeReport(fire, database, computeTotal), { signal: stop.signal });
    await eventually(() => runs === 1);
    await stage.expireSessions();
    await Promise.race([
      running,
      eventually(async () => (await nightly.history()).some(({ outcome }) => outcome === "done")),
    ]);
    stop.abort();
    await running;
    expect(await database.query("select total from reports")).toEqual([{ total: 4_711 }]);
  },

  async "feed-consumer"(stage) {
    await using client = await connect(stage.server.connectString);
    const handled: { position: number; token: bigint }[] = [];
    const running = consume(client, {
      id: "a",
      feed,
      async handle({ position }, term) {
        handled.push({ position, token: term.fencingToken });
        if (position === 2) await untilAborted(term.signal);
      },
    });
    await Promise.race([running, eventually(() => handled.length === 2)]);
    await stage.expireSessions();
    await Promise.race([running, eventually(() => handled.length >= 3)]);
    // Only the interrupted event is repeated.
    expect(handled.map(({ position }) => position)).toEqual([1, 2, 2]);
    const [name] = await stage.client.children("/leaders/feed");
    expect(await stage.client.exists(`/leaders/feed/${name}`)).toMatchObject({ czxid: handled[2]?.token });
    await Promise.all([client.drain(), running]);
  },

  async tenants(stage) {
    await using client = await connect(stage.server.connectString);
    await createTenant(client, "acme", { source: "orders" });
    const positions: number[] = [];
    const running = runWorker(client, {
      ...demoBackend,
      async storeEvent(_tenant, position, _token, signal) {
        if (positions.push(position) === 2) await untilAborted(signal);
      },
    });
    await Promise.race([running, eventually(() => positions.length === 2)]);
    await stage.expireSessions();
    await Promise.race([running, eventually(() => positions.length >= 3)]);
    // Only the interrupted event is repeated.
    expect(positions.slice(0, 3)).toEqual([1, 2, 2]);
    await Promise.all([client.drain(), running]);
  },

  async "worker-pool"(stage) {
    await using client = await connect(stage.server.connectString);
    const stop = new AbortController();
    const started: number[] = [];
    const step = (partition: number, signal: AbortSignal): Promise<void> => {
      started.push(partition);
      return untilAborted(signal);
    };
    const running = work(client, { id: "a", partitions: 4, signal: stop.signal, step });
    await eventually(() => started.length === 4);
    await stage.expireSessions();
    await Promise.race([running, eventually(() => started.length === 8)]);
    expect(started.slice(4).sort((a, b) => a - b)).toEqual([0, 1, 2, 3]);
    expect(await partitionsOf(stage.client, 4).owners()).toHaveLength(4);
    stop.abort();
    await running;
  },
};

test("every example is short-lived or has a test that expires its session", () => {
  const files = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard", "examples/*/*"], {
    encoding: "utf8",
  });
  const examples = new Set(files.match(/(?<=^examples\/)[^/]+/gm));
  expect(new Set([...shortLived, ...Object.keys(testedElsewhere), ...Object.keys(longRunning)])).toEqual(examples);
  expect(Object.values(testedElsewhere).filter((file) => !existsSync(file))).toEqual([]);
});

test.for(Object.entries(longRunning))("examples/%s continues its work after its session expires", async ([, run]) => {
  await using stage = await Stage.open();
  using warn = vi.spyOn(processLogger(), "warn");
  await run(stage);
  expect(warn.mock.calls.map(([message]) => message).join()).not.toMatch(mixedVersions);
});
