import { ConfigWatcher } from "@quorate/config";
import type { Client, ConnectOptions } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { type Service, ServiceRegistry } from "@quorate/registry";
import type { Output } from "../../cli/output.ts";
import { Stage } from "./display.ts";
import { firstSettings, type PlayerEvent, places, serviceName, settingsCodec } from "./events.ts";
import { Cast, type Player } from "./worker-pool.ts";

export interface StoryOptions {
  readonly out: Output;
  readonly client: Client;
  readonly servers: string;
  readonly connectOptions: ConnectOptions;
  readonly root: string;
  readonly signal: AbortSignal;
}

const names = ["anna", "boris", "chloe"] as const;
const sceneBoundMs = 30_000;
const readingMs = 1800;

/**
 * Runs the whole demo and stops all workers afterwards. Each step waits for its expected result.
 *
 * @throws Error naming the step that timed out, or the signal's abort reason
 */
export async function tellStory(options: StoryOptions): Promise<void> {
  const { out, servers, connectOptions, root } = options;
  const turns: Player[] = [];
  const failures: string[] = [];
  const stageRef: { stage?: Stage } = {};
  let scene: Scene = lockScene;
  const cast = new Cast({ servers, options: connectOptions, root }, (player, event) => {
    // The lock changes hands constantly, so report that only in the steps about the lock.
    if (event.type !== "holding" || scene === lockScene || scene === leaderScene)
      hear(stageRef.stage, player, event, cast);
    if (event.type === "holding") turns.push(player);
    if (event.type === "failed") failures.push(`${player.name}: ${event.message}`);
  });
  const stage = new Stage(out, () => cast.players);
  stageRef.stage = stage;
  const happens = async (what: string, check: () => boolean | Promise<boolean>): Promise<void> => {
    const holds = async (): Promise<boolean> => {
      if (failures.length > 0) throw new Error(failures.join("; "));
      return check();
    };
    await until(holds, { what, boundMs: sceneBoundMs, signal: options.signal });
  };
  const script: Script = { ...options, cast, stage, turns, happens };
  try {
    for (scene of [lockScene, leaderScene, settingScene, serviceScene, aliveScene]) {
      await scene(script);
      await breathe(options.signal);
    }
  } finally {
    stage.close();
    await out.progress("stopping the workers", cast.dismissAll());
  }
}

/** Gives the user time to read the latest events. */
async function breathe(signal: AbortSignal): Promise<void> {
  await new Promise<void>((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, readingMs);
    signal.addEventListener("abort", end, { once: true });
  });
  signal.throwIfAborted();
}

interface Script extends StoryOptions {
  readonly cast: Cast;
  readonly stage: Stage;
  /** All holders of the lock so far, in order. */
  readonly turns: readonly Player[];
  happens(what: string, check: () => boolean | Promise<boolean>): Promise<void>;
}

type Scene = (script: Script) => Promise<void>;

function hear(stage: Stage | undefined, { name }: Player, event: PlayerEvent, cast: Cast): void {
  if (event.type === "holding") stage?.say(`${name} holds the lock, fencing token ${event.token}`);
  if (event.type === "leading") stage?.say(`${name} is the leader, term ${event.token}`);
  if (event.type === "configured" && event.version >= 0) {
    const seen = cast.living.filter(({ greeting }) => greeting === event.greeting).length;
    stage?.say(`${name} received the new config: greeting "${event.greeting}" (${seen} of ${cast.living.length})`);
  }
}

async function lockScene({ cast, stage, turns, happens }: Script): Promise<void> {
  stage.scene("Lock: three processes take turns holding one lock, in FIFO order");
  for (const name of names) cast.enter(name);
  await happens("every worker to hold the lock twice", () =>
    cast.players.every((player) => turns.filter((turn) => turn === player).length >= 2),
  );
}

async function leaderScene({ cast, stage, turns, happens }: Script): Promise<void> {
  stage.scene("Leader election: the leader is killed, and another process takes over when its session expires");
  await happens("a leader", () => cast.leader !== undefined);
  const victim = cast.leader as Player;
  // Kill the leader while it also holds the lock, so that both fail over.
  await happens(`${victim.name} to hold the lock`, () => victim.lock === "holds");
  stage.say(`${victim.name} is the leader and holds the lock: kill -9 ${victim.pid}`);
  cast.kill(victim);
  const turnsBefore = turns.length;
  await happens("a new leader", () => cast.leader !== undefined);
  const successor = cast.leader as Player;
  await happens("a new lock holder", () => turns.length > turnsBefore);
  stage.say(`${successor.name} has taken over from ${victim.name}, and the lock has a new holder`);
}

async function settingScene(script: Script): Promise<void> {
  const { client, cast, stage, root, happens } = script;
  stage.scene("Configuration: one write reaches every process");
  await using config = await ConfigWatcher.open(client, places.settings(root), {
    codec: settingsCodec,
    default: firstSettings,
  });
  for (const greeting of ["good day", "good night"]) {
    stage.say(`updating the config: greeting "${greeting}"`);
    await config.set({ greeting });
    await happens(`every worker to receive "${greeting}"`, () =>
      cast.living.every((player) => player.greeting === greeting),
    );
    await breathe(script.signal);
  }
}

async function serviceScene({ client, cast, stage, root, happens }: Script): Promise<void> {
  stage.scene("Service discovery: clients see instances join and leave");
  await using registry = new ServiceRegistry(client, { basePath: places.services(root) });
  await using service = await registry.discover(serviceName);
  stage.say(`${serviceName} is at ${addresses(service)}`);
  const diana = cast.enter("diana");
  await happens("diana to be discovered", () => service.instances.some(({ id }) => id === diana.name));
  stage.say(`diana joined: ${serviceName} is at ${addresses(service)}`);
  await happens("diana to hold the lock", () => diana.lock === "holds");
  await cast.dismiss(diana);
  await happens("diana to leave", () => service.instances.every(({ id }) => id !== diana.name));
  stage.say(`diana left: ${serviceName} is at ${addresses(service)}`);
}

function addresses(service: Service): string {
  return [...service.instances]
    .sort((a, b) => a.id.localeCompare(b.id))
    .map(({ id, port }) => `:${port} (${id})`)
    .join(", ");
}

async function aliveScene({ client, cast, stage, root, happens }: Script): Promise<void> {
  stage.scene("Group membership: which processes are alive");
  const group = new Group(client, places.group(root));
  const expected = cast.living.map(({ name }) => name).sort();
  const alive = async (): Promise<string[]> => (await group.members()).map(({ id }) => id).sort();
  await happens("the group to match the running workers", async () => (await alive()).join() === expected.join());
  for (const { name, end } of cast.players)
    stage.say(`${name}: ${end === undefined ? "alive" : `dead (${end === "killed" ? "killed" : "exited"})`}`);
}

const pollMs = 25;

interface UntilOptions {
  /** The awaited event, for the message. */
  readonly what: string;
  readonly boundMs: number;
  readonly signal: AbortSignal;
}

/** Polls until `check` returns true. @throws Error on timeout, the signal's abort reason, or any error from `check` */
async function until(check: () => boolean | Promise<boolean>, { what, boundMs, signal }: UntilOptions): Promise<void> {
  const deadline = performance.now() + boundMs;
  for (;;) {
    signal.throwIfAborted();
    if (await check()) return;
    if (performance.now() > deadline) throw new Error(`timed out after ${boundMs / 1000} s waiting for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}
