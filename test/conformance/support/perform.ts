import { randomUUID } from "node:crypto";
import { type Driver, openAcl, type ServerAddress, wireDriver } from "@quorate/core";
import { CreateMode, type Operation, QuorateError, type WhoAmIReply } from "@quorate/protocol";
import { LiveActor, type Seen } from "./live-actor.ts";
import { byProxy, type Route, type RouteFactory } from "./routes.ts";
import { resolveOperation, type ScriptRoot } from "./script-root.ts";
import type { ActorOptions, Script, Step } from "./steps.ts";

/** The result of one step. */
export interface Outcome {
  readonly step: Step;
  /** The number of enclosing `away` steps. */
  readonly depth: number;
  readonly reply: { readonly ok: unknown } | { readonly error: QuorateError };
  /** The events that each session has received since the previous step, in order. */
  readonly events: ReadonlyMap<string, readonly Seen[]>;
}

export interface ScriptResult extends ScriptRoot {
  readonly outcomes: readonly Outcome[];
  /** Names of the sessions by id. */
  readonly actors: ReadonlyMap<bigint, string>;
}

/** Runs a script's steps in order on one server, under a dedicated root znode. */
export async function perform(
  script: Script,
  driver: Driver,
  server: ServerAddress,
  routeTo: RouteFactory = byProxy,
): Promise<ScriptResult> {
  const admin = await LiveActor.open("director", await routeTo(server, wireDriver()), {});
  const stage = new ScriptRunner(() => routeTo(server, driver), await createRoot(admin));
  try {
    await stage.performAll(script.steps, 0);
    return stage.result();
  } finally {
    await stage.close();
    await admin.close();
  }
}

async function createRoot(admin: LiveActor): Promise<ScriptRoot> {
  const base = `/conformance-${randomUUID()}`;
  const flags = CreateMode.persistent;
  await admin.request({ op: "create2", path: base, data: null, acl: openAcl, flags });
  const { clientInfo } = (await admin.request({ op: "whoAmI" })) as WhoAmIReply;
  return { base, address: clientInfo.find(({ authScheme }) => authScheme === "ip")?.user ?? "unknown" };
}

class ScriptRunner {
  readonly #routeToServer: () => Promise<Route>;
  readonly #root: ScriptRoot;
  readonly #live = new Map<string, LiveActor>();
  readonly #names = new Map<bigint, string>();
  readonly #away = new Set<string>();
  readonly #outcomes: Outcome[] = [];

  constructor(routeToServer: () => Promise<Route>, root: ScriptRoot) {
    this.#routeToServer = routeToServer;
    this.#root = root;
  }

  async performAll(steps: readonly Step[], depth: number): Promise<void> {
    for (const [index, step] of steps.entries()) await this.#perform(step, depth, steps[index + 1]);
  }

  result(): ScriptResult {
    return { ...this.#root, outcomes: this.#outcomes, actors: this.#names };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#live.values()].map((actor) => actor.close()));
  }

  async #perform(step: Step, depth: number, next: Step | undefined): Promise<void> {
    if (step.do === "away") await this.#leave(step, depth);
    const reply = await this.#do(step).then(
      (ok) => ({ ok }),
      (error: unknown) => {
        if (error instanceof QuorateError) return { error };
        throw error;
      },
    );
    this.#outcomes.push({ step, depth, reply, events: await this.#events(next) });
  }

  async #leave(step: Step & { do: "away" }, depth: number): Promise<void> {
    const actor = await this.#actor(step.actor);
    await actor.leave();
    this.#away.add(step.actor);
    this.#outcomes.push({ step, depth, reply: { ok: "away" }, events: new Map() });
    await this.performAll(step.meanwhile, depth + 1);
    this.#away.delete(step.actor);
  }

  async #do(step: Step): Promise<unknown> {
    if (step.do === "open") return this.#open(step.actor, step.options);
    const actor = await this.#actor(step.actor);
    switch (step.do) {
      case "request":
        return actor.request(resolveOperation(step.operation as Operation, this.#root));
      case "present":
        return actor.present(step.credential.scheme, step.credential.credential);
      case "away":
        return actor.comeBack().then(() => actor.state);
      case "close":
        // A later step with the same actor name opens a new session.
        this.#live.delete(step.actor);
        return actor.close();
      case "wait":
        return actor.seen(step.events);
    }
  }

  async #open(name: string, options: ActorOptions): Promise<string> {
    const actor = await LiveActor.open(name, await this.#routeToServer(), options);
    this.#live.set(name, actor);
    this.#names.set(actor.sessionId, name);
    return actor.state;
  }

  async #actor(name: string): Promise<LiveActor> {
    if (!this.#live.has(name)) await this.#open(name, {});
    return this.#live.get(name) as LiveActor;
  }

  /**
   * @param next if it is a `wait` step, its actor's events are left for that step, even those that have already arrived
   */
  async #events(next: Step | undefined): Promise<ReadonlyMap<string, readonly Seen[]>> {
    const isWaiting = (name: string): boolean => next?.do === "wait" && next.actor === name;
    const here = [...this.#live.values()].filter(({ name }) => !this.#away.has(name) && !isWaiting(name));
    await Promise.all(here.map((actor) => actor.caughtUp()));
    return new Map(here.map((actor) => [actor.name, actor.takeEvents()]));
  }
}
