import { mkdir, writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { Queue } from "@quorate/sync";
import { request } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { codeBlock } from "../docs/documents.ts";
import { withConstantRuns } from "../docs/service-samples.ts";
import { eventually } from "../support/eventually.ts";
import { bundled } from "../support/process/bundled.ts";
import { skipWithout } from "../support/process/platform.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { ownChroot } from "./support.ts";

/** Throws an uncaught exception while the process holds the lock for an order with its own pid. */
const crashHook = `
const log = console.log;
console.log = (line) => {
  log(line);
  if (line.includes("order crash-" + process.pid + "-")) process.nextTick(() => { throw new Error("crashed"); });
};
`;

/**
 * The document's program. Its session outlasts `eventually()`, so an expiry cannot explain a handover. A scheduled run
 * lasts until SIGTERM, so one instance is always in the middle of a run.
 */
async function program(): Promise<string> {
  const { code } = codeBlock("docs/operating/service.md#with-jobs-probes-and-metrics");
  const adapted = withConstantRuns(code)
    .replace("closeOnExit:", "sessionTimeoutMs: 60_000, closeOnExit:")
    .replace("pause(1_000, undefined,", 'once(process, "SIGTERM",');
  expect(adapted).toMatch(/sessionTimeoutMs[^]*once\(process/);
  const file = resolve("node_modules/.cache/quorate-tests/whole-service.ts");
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, crashHook + adapted);
  return bundled(pathToFileURL(file));
}

test("the program of service.md loses no request and repeats no job in a rolling restart, and hands over after a crash", async () => {
  skipWithout("POSIX signals");
  const file = await program();
  const { servers, client } = await ownChroot();
  await client.create("/config/orders", '{"drainMs":2000}', { parents: true });
  const queue = new Queue(client, "/queues/invoices");
  const all: RunningProcess[] = [];
  const start = async (): Promise<RunningProcess> => {
    const instance = new RunningProcess(process.execPath, [file], {
      env: { CONFIG_SNAPSHOT: `${file}-${process.pid}.snapshot`, PORT: "0", QUORATE_CONNECT: servers },
    });
    onTestFinished(() => instance[Symbol.asyncDispose]());
    all.push(instance);
    await instance.waitForOutput("serving orders");
    return instance;
  };
  const invoices = (instances: readonly RunningProcess[]): string[] =>
    instances.flatMap(({ stdout }) => stdout.match(/(?<=invoice for order )\S+/g) ?? []);
  const old = await Promise.all([start(), start()]);

  await using registry = new ServiceRegistry(client);
  // A retry on another instance would hide a refused connection.
  await using dispatcher = createDispatcher(registry, { attempts: 1 });
  const orders: string[] = [];
  const failures: unknown[] = [];
  let isLoaded = true;
  const call = async (): Promise<void> => {
    while (isLoaded) {
      const order = String(orders.length);
      orders.push(order);
      try {
        const { statusCode, body } = await request(`http://orders.service/orders/${order}`, {
          method: "POST",
          dispatcher,
        });
        await body.dump();
        if (statusCode !== 202) failures.push(statusCode);
      } catch (error) {
        failures.push(error);
      }
      await pause(60); // at most 50 requests per second in total
    }
  };
  const callers = Promise.all([call(), call(), call()]);
  try {
    for (const instance of old) {
      await instance.waitForOutput("invoice for order");
      await start();
      instance.kill("SIGTERM");
      expect(await instance.result).toMatchObject({ status: 0, stdout: expect.stringMatching(/stopped\n$/) });
    }
  } finally {
    isLoaded = false;
    await callers;
  }
  expect(failures).toEqual([]);
  await eventually(async () => invoices(all).length >= orders.length && (await queue.size()) === 0);
  expect(invoices(all).toSorted()).toEqual(orders.toSorted());

  const current = all.slice(old.length);
  const runsSchedule = ({ stdout }: RunningProcess): boolean => stdout.includes("closing the books");
  const holder = await eventually(() => current.find(runsSchedule));
  const successors = current.filter((instance) => !runsSchedule(instance));
  expect(successors).toHaveLength(1);
  let attempts = 0;
  const fatal = await eventually(async () => {
    const seen = invoices([holder]).find((order) => order.startsWith("crash-"));
    if (seen === undefined) await queue.put({ order: `crash-${holder.pid}-${attempts++}` });
    return seen;
  });
  expect(await holder.result).toMatchObject({ status: 1, stderr: expect.stringContaining("crashed") });
  // The successor prints an invoice only while it holds the lock.
  await eventually(() => successors.every(runsSchedule) && invoices(successors).includes(fatal));
});
