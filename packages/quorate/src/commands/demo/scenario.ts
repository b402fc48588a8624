import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import { Group } from "@quorate/liveness";
import { type Service, ServiceRegistry } from "@quorate/registry";
import type { ConnectionOptions } from "../../cli/connection.ts";
import type { Output } from "../../cli/output.ts";
import { Display } from "./display.ts";
import { firstSettings, paths, serviceName, settingsCodec, type WorkerEvent } from "./events.ts";
import { type DemoWorker, WorkerPool } from "./worker-pool.ts";

export interface ScenarioOptions {
  readonly out: Output;
  readonly client: Client;
  readonly servers: string;
  readonly connectOptions: ConnectionOptions;
  readonly root: string;
  readonly signal: AbortSignal;
}

const names = ["anna", "boris", "chloe"] as const;
const stepTimeoutMs = 30_000;
const readingMs = 1800;

/**
 * Runs the whole demo and stops all workers afterwards. Each step waits for its expected result.
 *
 * @throws Error naming the step that timed out, or the signal's abort reason
 */
export async function runScenario(options: ScenarioOptions): Promise<void> {
  const { out, servers, connectOptions, root } = options;
  const holders: DemoWorker[] = [];
  const failures: string[] = [];
  const displayRef: { display?: Display } = {};
  let step: Step = lockStep;
  const pool = new WorkerPool({ servers, options: connectOptions, root }, (worker, event) => {
    // The lock changes hands constantly, so report that only in the steps about the lock.
    if (event.type !== "holding" || step === lockStep || step === leaderStep)
      logEvent(displayRef.display, worker, event, pool);
    if (event.type === "holding") holders.push(worker);
    if (event.type === "failed") failures.push(`${worker.name}: ${event.message}`);
  });
  const display = new Display(out, () => pool.workers);
  displayRef.display = display;
  const waitFor = async (what: string, check: () => boolean | Promise<boolean>): Promise<void> => {
    const holds = async (): Promise<boolean> => {
      if (failures.length > 0) throw new Error(failures.join("; "));
      return check();
    };
    await until(holds, { what, timeoutMs: stepTimeoutMs, signal: options.signal });
  };
  const context: StepContext = { ...options, pool, display, holders, waitFor };
  try {
    for (step of [lockStep, leaderStep, configStep, serviceStep, membershipStep]) {
      await step(context);
      await pauseForReading(options.signal);
    }
  } finally {
    display.close();
    await out.progress("stopping the workers", pool.stopAll());
  }
}

/** Gives the user time to read the latest events. */
async function pauseForReading(signal: AbortSignal): Promise<void> {
  await pause(readingMs, signal);
  signal.throwIfAborted();
}

interface StepContext extends ScenarioOptions {
  readonly pool: WorkerPool;
  readonly display: Display;
  /** All holders of the lock so far, in order. */
  readonly holders: readonly DemoWorker[];
  waitFor(what: string, check: () => boolean | Promise<boolean>): Promise<void>;
}

type Step = (context: StepContext) => Promise<void>;

function logEvent(display: Display | undefined, { name }: DemoWorker, event: WorkerEvent, pool: WorkerPool): void {
  if (event.type === "holding") display?.log(`${name} holds the lock, fencing token ${event.token}`);
  if (event.type === "leading") display?.log(`${name} is the leader, term ${event.token}`);
  if (event.type === "configured" && event.version >= 0) {
    const seen = pool.alive.filter(({ greeting }) => greeting === event.greeting).length;
    display?.log(`${name} received the new config: greeting "${event.greeting}" (${seen} of ${pool.alive.length})`);
  }
}

async function lockStep({ pool, display, holders, waitFor }: StepContext): Promise<void> {
  display.heading("Lock: three processes take turns holding one lock, in FIFO order");
  for (const name of names) pool.start(name);
  await waitFor("every worker to hold the lock twice", () =>
    pool.workers.every((worker) => holders.filter((holder) => holder === worker).length >= 2),
  );
}

async function leaderStep({ pool, display, holders, waitFor }: StepContext): Promise<void> {
  display.heading("Leader election: the leader is killed, and another process takes over when its session expires");
  await waitFor("a leader", () => pool.leader !== undefined);
  const victim = pool.leader as DemoWorker;
  // Kill the leader while it also holds the lock, so that both fail over.
  await waitFor(`${victim.name} to hold the lock`, () => victim.lock === "holds");
  display.log(`${victim.name} is the leader and holds the lock: kill -9 ${victim.pid}`);
  pool.kill(victim);
  const holdersBefore = holders.length;
  await waitFor("a new leader", () => pool.leader !== undefined);
  const successor = pool.leader as DemoWorker;
  await waitFor("a new lock holder", () => holders.length > holdersBefore);
  display.log(`${successor.name} has taken over from ${victim.name}, and the lock has a new holder`);
}

async function configStep(context: StepContext): Promise<void> {
  const { client, pool, display, root, waitFor } = context;
  display.heading("Configuration: one write reaches every process");
  await using config = await ConfigWatcher.open(client, paths.settings(root), {
    codec: settingsCodec,
    default: firstSettings,
  });
  for (const greeting of ["good day", "good night"]) {
    display.log(`updating the config: greeting "${greeting}"`);
    await config.set({ greeting });
    await waitFor(`every worker to receive "${greeting}"`, () =>
      pool.alive.every((worker) => worker.greeting === greeting),
    );
    await pauseForReading(context.signal);
  }
}

async function serviceStep({ client, pool, display, root, waitFor }: StepContext): Promise<void> {
  display.heading("Service discovery: clients see instances join and leave");
  await using registry = new ServiceRegistry(client, { basePath: paths.services(root) });
  await using service = await registry.discover(serviceName);
  display.log(`${serviceName} is at ${addresses(service)}`);
  const diana = pool.start("diana");
  await waitFor("diana to be discovered", () => service.instances.some(({ id }) => id === diana.name));
  display.log(`diana joined: ${serviceName} is at ${addresses(service)}`);
  await waitFor("diana to hold the lock", () => diana.lock === "holds");
  await pool.stop(diana);
  await waitFor("diana to leave", () => service.instances.every(({ id }) => id !== diana.name));
  display.log(`diana left: ${serviceName} is at ${addresses(service)}`);
}

function addresses(service: Service): string {
  return [...service.instances]
    .sort((a, b) => a.id.localeCompare(b.id))
    .map(({ id, port }) => `:${port} (${id})`)
    .join(", ");
}

async function membershipStep({ client, pool, display, root, waitFor }: StepContext): Promise<void> {
  display.heading("Group membership: which processes are alive");
  const group = new Group(client, paths.group(root));
  const expected = pool.alive.map(({ name }) => name).sort();
  const alive = async (): Promise<string[]> => (await group.members()).map(({ id }) => id).sort();
  await waitFor("the group to match the running workers", async () => (await alive()).join() === expected.join());
  for (const { name, end } of pool.workers)
    display.log(`${name}: ${end === undefined ? "alive" : `dead (${end === "killed" ? "killed" : "exited"})`}`);
}

const pollMs = 25;

interface UntilOptions {
  /** The awaited event, for the message. */
  readonly what: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Polls until `check` returns true. @throws Error on timeout, the signal's abort reason, or any error from `check` */
async function until(
  check: () => boolean | Promise<boolean>,
  { what, timeoutMs, signal }: UntilOptions,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    signal.throwIfAborted();
    if (await check()) return;
    if (performance.now() > deadline) throw new Error(`timed out after ${timeoutMs / 1000} s waiting for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}
