import { randomUUID } from "node:crypto";
import { type Operation, QuorateError } from "@quorate/protocol";
import { describeStep } from "../support/describe-step.ts";
import { LiveActor } from "../support/live-actor.ts";
import { type Place, placed } from "../support/place.ts";
import { Actor, a } from "../support/steps.ts";
import { type Told, written } from "../support/transcript.ts";
import { Road } from "../support/ways.ts";
import { type Act, type Deed, type Fault, guests, type Role, roles, type Scene } from "./scene.ts";
import type { Servers } from "./servers.ts";

/** The scene continues if a response takes longer than this. */
const patienceMs = 1_000;
/** The timeout of sessions that should not expire. */
export const longSessionMs = 30_000;
/** The timeout of the session that should expire. */
const shortSessionMs = 3_000;

interface Guest {
  readonly name: string;
  readonly road: Road;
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
  const stage = new Stage(servers, before);
  try {
    await stage.open();
    for (const act of scene) await stage.play(act);
    await stage.lookAround();
    return stage.written();
  } finally {
    await stage.close();
  }
}

class Stage {
  readonly #servers: Servers;
  readonly #before: (step: number) => Promise<void>;
  readonly #place: Place = { base: `/scene-${randomUUID()}`, address: "ADDRESS" };
  readonly #guests = new Map<string, Guest>();
  readonly #names = new Map<bigint, string>();
  readonly #told: Told[] = [];
  #steps = 0;
  /** The members by their roles in this act. */
  #cast: ReadonlyMap<Role, number> = new Map();

  constructor(servers: Servers, before: (step: number) => Promise<void>) {
    this.#servers = servers;
    this.#before = before;
  }

  async open(): Promise<void> {
    const leaderId = await this.#servers.leaderId();
    const [first, ...others] = guests;
    const { live } = await this.#welcome(first, leaderId, longSessionMs);
    for (const path of ["/", "/x", "/x/1", "/y"]) await live.request(placed(operationOf(a.create(path)), this.#place));
    // These sessions are opened after the znodes, so any server that knows a session also has the znodes.
    for (const name of others) await this.#welcome(name, leaderId, longSessionMs);
  }

  async play({ places, first, fault, under }: Act): Promise<void> {
    await this.#castRoles();
    await this.#tell(guests.map((name, index) => `${name} at ${places[index]}`).join(", "), async () => {
      for (const [index, name] of guests.entries()) await this.#move(this.#guest(name), places[index]);
      for (const name of guests) await this.#guest(name).live.settled();
    });
    for (const deed of first) await this.#do(deed, []);
    const ids = fault.on.map((role) => this.#idOf(role));
    const befallen = fault.kind === "expire" ? [] : ids;
    const end = await this.#strike(fault, ids);
    for (const deed of under) await this.#do(deed, befallen);
    await end();
    await this.#tell("all members serve", () => this.#servers.ready([]));
    await Promise.all([...this.#guests.values()].map(({ doing }) => doing));
  }

  /** Records the final state as each session sees it. */
  async lookAround(): Promise<void> {
    for (const name of guests) {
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
    await Promise.all([...this.#guests.values()].map(({ doing }) => doing));
  }

  written(): readonly string[] {
    return written(this.#told, { ...this.#place, actors: this.#names });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#guests.values()].map(({ live }) => live.close()));
  }

  async #welcome(name: string, memberId: number, sessionTimeoutMs: number): Promise<Guest> {
    const road = new Road(this.#servers.addressOf(memberId));
    const live = await LiveActor.open(name, road, { sessionTimeoutMs });
    this.#names.set(live.sessionId, name);
    const guest: Guest = { name, road, live, doing: Promise.resolve(), isBusy: false };
    this.#guests.set(name, guest);
    return guest;
  }

  async #castRoles(): Promise<void> {
    const leaderId = await this.#servers.leaderId();
    const ids = [leaderId, ...[1, 2, 3].filter((id) => id !== leaderId)];
    this.#cast = new Map(roles.map((role, index) => [role, ids[index] as number]));
  }

  #idOf(role: Role): number {
    return this.#cast.get(role) as number;
  }

  #guest(name: string): Guest {
    return this.#guests.get(name) as Guest;
  }

  /** Closes the session's connection, and directs its next one to this member. */
  async #move({ road }: Guest, to?: Role): Promise<void> {
    if (to !== undefined) road.server = this.#servers.addressOf(this.#idOf(to));
    road.cut();
    await pass(1);
  }

  async #do(deed: Deed, befallen: readonly number[]): Promise<void> {
    if (deed.do === "ask") return this.#ask(deed);
    if (deed.do === "recover") return this.#tell("the others recover", () => this.#servers.ready(befallen));
    const guest = this.#guest(deed.who);
    if (deed.do === "cut") return this.#tell(`${deed.who} is cut off`, () => this.#move(guest));
    return this.#tell(`${deed.who} goes to ${deed.to}`, () => this.#move(guest, deed.to));
  }

  /** Sends the request once the session's earlier requests have settled and it is connected. */
  async #ask({ who, operation, how }: Deed & { do: "ask" }): Promise<void> {
    const step = await this.#next();
    const guest = this.#guest(who);
    const { live, road } = guest;
    const what = [describeStep(new Actor(who).request(operation)), ...(how === "" ? [] : [how])].join(", ");
    const wasBusy = guest.isBusy;
    guest.isBusy = true;
    const doing = guest.doing.then(async () => {
      await live.settled();
      road.losesReply = how === "response lost";
      const reply = await live.request(placed(operation, this.#place)).then(
        (ok) => ({ ok }),
        (error: unknown) => {
          if (error instanceof QuorateError) return { error };
          throw error;
        },
      );
      road.losesReply = false;
      this.#told[step] = { what, depth: 0, reply, events: new Map([[who, live.takeEvents()]]) };
      if (guest.doing === doing) guest.isBusy = false;
    });
    guest.doing = doing;
    if (how !== "not awaited" && !wasBusy) await Promise.race([doing, pass(patienceMs)]);
  }

  /** Injects the fault. @returns a function that ends it */
  async #strike({ kind, on }: Fault, ids: readonly number[]): Promise<() => Promise<void>> {
    const { levers } = this.#servers;
    const each = async (act: (id: number) => unknown): Promise<void> => {
      for (const id of ids) await act(id);
    };
    const [begin, end]: readonly [() => unknown, () => unknown] = (
      {
        none: [() => {}, () => {}],
        kill: [() => each((id) => levers.kill(id)), () => each((id) => levers.start(id))],
        pause: [() => each((id) => levers.pause(id)), () => each((id) => levers.resume(id))],
        partition: [() => levers.partition(ids), () => levers.heal()],
        expire: [() => this.#vanish(ids[0] as number), () => this.#comeBack()],
      } as const
    )[kind];
    const what = [kind, ...on].join(" ");
    await this.#tell(what, begin);
    return () => this.#tell(`${what} ends`, end);
  }

  async #vanish(memberId: number): Promise<void> {
    const { live, road } = await this.#welcome("d", memberId, shortSessionMs);
    const creation = operationOf(new Actor("d").create("/x/d", { mode: "ephemeral" }));
    await live.request(placed(creation, this.#place)).catch(() => {});
    road.block();
  }

  async #comeBack(): Promise<string> {
    const { live, road } = this.#guest("d");
    await pass(2 * shortSessionMs);
    road.unblock();
    await live.settled();
    return live.state;
  }

  async #tell(what: string, act: () => unknown): Promise<void> {
    const step = await this.#next();
    const result = await act();
    this.#told[step] = {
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
