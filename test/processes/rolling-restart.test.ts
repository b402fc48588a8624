import { Agent } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { request } from "undici";
import { afterAll, beforeAll, test } from "vitest";
import { portOf, requestOrder, ServiceSamples, withConstantRuns } from "../docs/service-samples.ts";
import { eventually } from "../support/eventually.ts";
import type { RunningProcess } from "../support/process/running-process.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";

const samples = new ServiceSamples();
let ensemble: ZooKeeperEnsemble;

beforeAll(async () => {
  ensemble = await startEnsemble({ ...faultFree, nodes: 3 });
});

afterAll(async () => {
  samples[Symbol.dispose]();
  await ensemble?.close();
});

/**
 * The work of a sample's leader or schedule is a sleep. This replacement for `node:timers/promises` turns that sleep
 * into a step that lasts until the promise `stopped` settles, needs another second to stop, and prints its start and end
 * by the clock that all processes share.
 */
const slowSteps = (stopped: string): string =>
  `data:text/javascript,${encodeURIComponent(`
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
export async function setTimeout(delayMs, ...rest) {
  if (delayMs !== 1_000) return sleep(delayMs, ...rest);
  console.log("step starts at " + process.hrtime.bigint());
  await ${stopped}.finally(async () => {
    await sleep(1_000);
    console.log("step ends at " + process.hrtime.bigint());
  });
}`)}`;

/** A drain aborts a leader's signal. */
const slowLeader = (code: string): string => code.replace("node:timers/promises", slowSteps("sleep(60_000, ...rest)"));

/** A drain lets a scheduled run finish, so its step watches for SIGTERM itself. */
const slowSchedule = (code: string): string =>
  withConstantRuns(code).replace("node:timers/promises", slowSteps('once(process, "SIGTERM")'));

/** The starts and ends of the steps, in the order in which they happened. */
function stepEvents(processes: readonly RunningProcess[]): string[] {
  return processes
    .flatMap(({ stdout }) => [...stdout.matchAll(/^step (starts|ends) at (\d+)\n/gm)])
    .toSorted((a, b) => Number(a[2]) - Number(b[2]))
    .map(([, event = ""]) => event);
}

interface Instance {
  readonly running: RunningProcess;
  readonly port: number;
}

/** Sends one request, and returns the response's status. */
type Caller = (order: number) => Promise<number | undefined>;

/**
 * A caller behind a TCP load balancer, such as a Kubernetes service: only a new connection goes to another instance,
 * and the caller keeps its connection until a response says `Connection: close`.
 */
function balancedCaller(first: Instance, pick: () => Instance): Caller {
  const agent = new Agent({ keepAlive: true });
  let { port } = first;
  return async (order) => {
    const { statusCode, headers } = await requestOrder(port, agent, order);
    if (headers.connection === "close") ({ port } = pick());
    return statusCode;
  };
}

/** Calls continuously until `stop()`, which returns the failures. */
function startLoad(callers: readonly Caller[]): { readonly responses: number[]; stop(): Promise<unknown[]> } {
  const responses = callers.map(() => 0);
  const failures: unknown[] = [];
  let isStopped = false;
  const loops = callers.map(async (call, index) => {
    while (!isStopped) {
      const status = await call(index).catch(String);
      if (status === 200 || status === 201 || status === 202) responses[index] = (responses[index] ?? 0) + 1;
      else failures.push(status);
      await pause(100); // limits the CPU time
    }
  });
  return {
    responses,
    async stop() {
      isStopped = true;
      await Promise.all(loops);
      return failures;
    },
  };
}

test.concurrent.for([
  { name: "service", addSteps: slowSchedule },
  { name: "NestJS", addSteps: slowLeader },
  { name: "Fastify", addSteps: undefined },
  { name: "Express", addSteps: undefined },
] as const)(
  "a rolling restart of the $name sample under keep-alive load has exit code 0, no failed request and no overlapping terms or runs",
  async ({ name, addSteps }, { expect, onTestFinished }) => {
    const hasSteps = addSteps !== undefined;
    await using root = await connect(ensemble.connectString);
    await root.create(`/${name}`, null);
    const servers = `${ensemble.connectString}/${name}`;
    const processes: RunningProcess[] = [];
    const start = async (): Promise<Instance> => {
      const running = await samples.start(name, servers, addSteps);
      onTestFinished(() => running[Symbol.asyncDispose]());
      processes.push(running);
      return { running, port: await portOf(running) };
    };
    // One after the other, so that each is in a step when it is stopped.
    const first = await start();
    if (hasSteps) await first.running.waitForOutput("step starts");
    const old = [first, await start()];
    let newest = first;

    await using client = await connect(servers);
    await using registry = new ServiceRegistry(client);
    // A retry on another instance would hide a refused connection.
    await using dispatcher = createDispatcher(registry, { attempts: 1 });
    const discoveringCaller: Caller = async (order) => {
      const { statusCode, body } = await request(`http://orders.service/orders/${order}`, {
        method: "POST",
        dispatcher,
      });
      await body.dump();
      return statusCode;
    };
    const load = startLoad([discoveringCaller, ...old.map((instance) => balancedCaller(instance, () => newest))]);
    const progress = async (): Promise<void> => {
      const before = [...load.responses];
      await eventually(() => load.responses.every((count, index) => count > (before[index] ?? 0)));
    };
    try {
      await progress();
      for (const { running } of old) {
        if (hasSteps) await running.waitForOutput("step starts");
        newest = await start();
        running.kill("SIGTERM");
        expect(await running.result).toMatchObject({ status: 0 });
        await progress();
      }
    } finally {
      expect(await load.stop()).toEqual([]);
    }

    if (!hasSteps) return;
    await eventually(() => stepEvents(processes.slice(old.length)).length > 0);
    const events = stepEvents(processes);
    expect(events).toEqual(events.map((_, index) => (index % 2 === 0 ? "starts" : "ends")));
    expect(events.length).toBeGreaterThanOrEqual(5);
  },
);
