import { randomUUID } from "node:crypto";
import { type Operation, QuorateError } from "@quorate/protocol";
import { describeStep } from "../support/describe-step.ts";
import { LiveActor } from "../support/live-actor.ts";
import { TransportRoute } from "../support/routes.ts";
import { resolveOperation, type ScriptRoot } from "../support/script-root.ts";
import { Actor, a } from "../support/steps.ts";
import { formatLines, type TranscriptLine } from "../support/transcript.ts";
import { type Act, type Action, clientNames, type Fault, type Role, roles, type Scene } from "./scene.ts";
import type { Servers } from "./servers.ts";

/** The scene continues if a response takes longer than this. */
const responseWaitMs = 1_000;
/** The timeout of sessions that should not expire. */
export const longSessionMs = 30_000;
/** The timeout of the session that should expire. */
const shortSessionMs = 3_000;

interface SceneClient {
  readonly name: string;
  readonly route: TransportRoute;
  readonly live: LiveActor;
  /** The tail of its queue of requests. */
  doing: Promise<void>;
  isBusy: boolean;
}

function pass(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Runs a scene under a dedicated root znode.
 *
 * @param before called before each step
 * @returns each step with its response, and the watch events that its session had received by then
 */
export async function play(
  scene: Scene,
  servers: Servers,
  before: (step: number) => Promise<void> = async () => {},
): Promise<readonly string[]> {
  const stage = new SceneRunner(servers, before);
  try {
    await stage.open();
    for (const act of scene) await stage.play(act);
    await stage.readFinalState();
    return stage.written();
  } finally {
    await stage.close();
  }
}

class SceneRunner {
  readonly #servers: Servers;
  readonly #before: (step: number) => Promise<void>;
  readonly #root: ScriptRoot = { base: `/scene-${randomUUID()}`, address: "ADDRESS" };
  readonly #clients = new Map<string, SceneClient>();
  readonly #names = new Map<bigint, string>();
  readonly #lines: TranscriptLine[] = [];
  #steps = 0;
  /** The members by their roles in this act. */
  #cast: ReadonlyMap<Role, number> = new Map();

  constructor(servers: Servers, before: (step: number) => Promise<void>) {
    this.#servers = servers;
    this.#before = before;
  }

  async open(): Promise<void> {
    const leaderId = await this.#servers.leaderId();
    const [first, ...others] = clientNames;
    const { live } = await this.#openSession(first, leaderId, longSessionMs);
    for (const path of ["/", "/x", "/x/1", "/y"])
      await live.request(resolveOperation(operationOf(a.create(path)), this.#root));
    // These sessions are opened after the znodes, so any server that knows a session also has the znodes.
    for (const name of others) await this.#openSession(name, leaderId, longSessionMs);
  }

  async play({ members, first, fault, during }: Act): Promise<void> {
    await this.#castRoles();
    await this.#record(clientNames.map((name, index) => `${name} at ${members[index]}`).join(", "), async () => {
      for (const [index, name] of clientNames.entries()) await this.#move(this.#client(name), members[index]);
      for (const name of clientNames) await this.#client(name).live.settled();
    });
    for (const action of first) await this.#do(action, []);
    const ids = fault.on.map((role) => this.#idOf(role));
    const faulty = fault.kind === "expire" ? [] : ids;
    const end = await this.#inject(fault, ids);
    for (const action of during) await this.#do(action, faulty);
    await end();
    await this.#record("all members serve", () => this.#servers.ready([]));
    await Promise.all([...this.#clients.values()].map(({ doing }) => doing));
  }

  /** Records the final state as each session sees it. */
  async readFinalState(): Promise<void> {
    for (const name of clientNames) {
      const actor = new Actor(name);
      for (const step of [
        actor.sync("/x"),
        actor.get("/x"),
        actor.children("/x"),
        actor.get("/x/1"),
        actor.get("/y"),
      ]) {
        await this.#do({ do: "ask", who: name, operation: operationOf(step), how: "" }, []);
      }
    }
    await Promise.all([...this.#clients.values()].map(({ doing }) => doing));
  }

  written(): readonly string[] {
    return formatLines(this.#lines, { ...this.#root, actors: this.#names });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients.values()].map(({ live }) => live.close()));
  }

  async #openSession(name: string, memberId: number, sessionTimeoutMs: number): Promise<SceneClient> {
    const route = new TransportRoute(this.#servers.addressOf(memberId));
    const live = await LiveActor.open(name, route, { sessionTimeoutMs });
    this.#names.set(live.sessionId, name);
    const client: SceneClient = { name, route, live, doing: Promise.resolve(), isBusy: false };
    this.#clients.set(name, client);
    return client;
  }

  async #castRoles(): Promise<void> {
    const leaderId = await this.#servers.leaderId();
    const ids = [leaderId, ...[1, 2, 3].filter((id) => id !== leaderId)];
    this.#cast = new Map(roles.map((role, index) => [role, ids[index] as number]));
  }

  #idOf(role: Role): number {
    return this.#cast.get(role) as number;
  }

  #client(name: string): SceneClient {
    return this.#clients.get(name) as SceneClient;
  }

  /** Closes the session's connection, and directs its next one to this member. */
  async #move({ route }: SceneClient, to?: Role): Promise<void> {
    if (to !== undefined) route.server = this.#servers.addressOf(this.#idOf(to));
    route.cut();
    await pass(1);
  }

  async #do(action: Action, faulty: readonly number[]): Promise<void> {
    if (action.do === "ask") return this.#ask(action);
    if (action.do === "recover") return this.#record("the others recover", () => this.#servers.ready(faulty));
    const client = this.#client(action.who);
    if (action.do === "cut") return this.#record(`${action.who} is cut off`, () => this.#move(client));
    return this.#record(`${action.who} goes to ${action.to}`, () => this.#move(client, action.to));
  }

  /** Sends the request once the session's earlier requests have settled and it is connected. */
  async #ask({ who, operation, how }: Action & { do: "ask" }): Promise<void> {
    const step = await this.#next();
    const client = this.#client(who);
    const { live, route } = client;
    const what = [describeStep(new Actor(who).request(operation)), ...(how === "" ? [] : [how])].join(", ");
    const wasBusy = client.isBusy;
    client.isBusy = true;
    const doing = client.doing.then(async () => {
      await live.settled();
      route.losesReply = how === "response lost";
      const reply = await live.request(resolveOperation(operation, this.#root)).then(
        (ok) => ({ ok }),
        (error: unknown) => {
          if (error instanceof QuorateError) return { error };
          throw error;
        },
      );
      route.losesReply = false;
      this.#lines[step] = { what, depth: 0, reply, events: new Map([[who, live.takeEvents()]]) };
      if (client.doing === doing) client.isBusy = false;
    });
    client.doing = doing;
    if (how !== "not awaited" && !wasBusy) await Promise.race([doing, pass(responseWaitMs)]);
  }

  /** Injects the fault. @returns a function that ends it */
  async #inject({ kind, on }: Fault, ids: readonly number[]): Promise<() => Promise<void>> {
    const { faults } = this.#servers;
    const each = async (act: (id: number) => unknown): Promise<void> => {
      for (const id of ids) await act(id);
    };
    const [begin, end]: readonly [() => unknown, () => unknown] = (
      {
        none: [() => {}, () => {}],
        kill: [() => each((id) => faults.kill(id)), () => each((id) => faults.start(id))],
        pause: [() => each((id) => faults.pause(id)), () => each((id) => faults.resume(id))],
        partition: [() => faults.partition(ids), () => faults.heal()],
        expire: [() => this.#vanish(ids[0] as number), () => this.#comeBack()],
      } as const
    )[kind];
    const what = [kind, ...on].join(" ");
    await this.#record(what, begin);
    return () => this.#record(`${what} ends`, end);
  }

  async #vanish(memberId: number): Promise<void> {
    const { live, route } = await this.#openSession("d", memberId, shortSessionMs);
    const creation = operationOf(new Actor("d").create("/x/d", { mode: "ephemeral" }));
    await live.request(resolveOperation(creation, this.#root)).catch(() => {});
    route.block();
  }

  async #comeBack(): Promise<string> {
    const { live, route } = this.#client("d");
    await pass(2 * shortSessionMs);
    route.unblock();
    await live.settled();
    return live.state;
  }

  async #record(what: string, act: () => unknown): Promise<void> {
    const step = await this.#next();
    const result = await act();
    this.#lines[step] = {
      what,
      depth: 0,
      reply: { ok: typeof result === "string" ? result : undefined },
      events: new Map(),
    };
  }

  async #next(): Promise<number> {
    const step = this.#steps++;
    await this.#before(step);
    return step;
  }
}

function operationOf(step: ReturnType<Actor["request"]>): Operation {
  if (step.do !== "request") throw new Error("expected a request step");
  return step.operation;
}
