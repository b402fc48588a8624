import type { Operation } from "@quorate/protocol";
import fc from "fast-check";
import { Actor, member, type Step } from "../support/steps.ts";

/** The members' roles at the start of an act. Followers are ordered by id. */
export const roles = ["the leader", "one follower", "the other"] as const;
export type Role = (typeof roles)[number];

/** The sessions. Each is connected to one member at a time. */
export const clientNames = ["a", "b", "c"] as const;
export type ClientName = (typeof clientNames)[number];

export type Action =
  | {
      readonly do: "ask";
      readonly who: ClientName;
      readonly operation: Operation;
      /**
       * `not awaited`: the next step does not wait for the response. `response lost`: the response is dropped and the
       * connection closed.
       */
      readonly how: "" | "not awaited" | "response lost";
    }
  | { readonly do: "cut"; readonly who: ClientName }
  | { readonly do: "move"; readonly who: ClientName; readonly to: Role }
  /** Waits until the unaffected members have elected a leader. */
  | { readonly do: "recover" };

/** A fault of servers or of a session. It lasts until the end of the act. */
export interface Fault {
  readonly kind: "kill" | "pause" | "partition" | "expire" | "none";
  readonly on: readonly Role[];
}

export interface Act {
  /** The member that each session is connected to, in session order. */
  readonly members: readonly Role[];
  /** The actions before the fault. `during` has those while it lasts. */
  readonly first: readonly Action[];
  readonly fault: Fault;
  readonly during: readonly Action[];
}

export type Scene = readonly Act[];

const who = fc.constantFrom(...clientNames);
const role = fc.constantFrom(...roles);
const path = fc.constantFrom("/x", "/x", "/x", "/y", "/x/1");

/** The data identifies each write. */
type Asked = (actor: Actor, path: string, data: string) => Step;

const asked: readonly (readonly [number, Asked])[] = [
  [8, (actor, at, data) => actor.set(at, data)],
  [5, (actor, at) => actor.get(at)],
  [3, (actor, at) => actor.get(at, "watched")],
  [2, (actor, at) => actor.exists(at, "watched")],
  [2, (actor, at) => actor.children(at, "watched")],
  [2, (actor, at) => actor.sync(at)],
  [1, (actor, at) => actor.addWatch(at, "persistent")],
  [1, (actor, at) => actor.addWatch(at, "recursive")],
  [2, (actor, at, data) => actor.create(at, { data })],
  [2, (actor, at, data) => actor.create(at, { data, mode: "ephemeral" })],
  [1, (actor, _at, data) => actor.create("/x/n-", { data, mode: "persistentSequential" })],
  [2, (actor, at) => actor.delete(at)],
  [1, (actor, at, data) => actor.set(at, data, 1)],
  [1, (actor, at, data) => actor.multi(member.set("/x", data), member.create(at, { data }))],
];

const ask = fc
  .record({
    who,
    path,
    data: fc.nat(999),
    make: fc.oneof(...asked.map(([weight, make]) => ({ weight, arbitrary: fc.constant(make) }))),
    how: fc.constantFrom(
      "" as const,
      "" as const,
      "" as const,
      "" as const,
      "not awaited" as const,
      "response lost" as const,
    ),
  })
  .map(({ who: name, path: at, data, make, how }): Action => {
    const step = make(new Actor(name), at, String(data));
    if (step.do !== "request") throw new Error("expected a request step");
    return { do: "ask", who: name, operation: step.operation, how };
  });

const action: fc.Arbitrary<Action> = fc.oneof(
  { weight: 12, arbitrary: ask },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("cut" as const), who }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("move" as const), who, to: role }) },
);

const one = role.map((on) => [on]);
const some = fc.subarray([...roles], { minLength: 1, maxLength: 2 });
const fault: fc.Arbitrary<Fault> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("kill" as const), on: some }) },
  // Only one member: after two real servers were frozen, recovery can take minutes.
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("pause" as const), on: one }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("partition" as const), on: one }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("expire" as const), on: one }) },
  { weight: 1, arbitrary: fc.constant({ kind: "none" as const, on: [] }) },
);

const act: fc.Arbitrary<Act> = fc
  .record({
    members: fc.array(role, { minLength: clientNames.length, maxLength: clientNames.length }),
    first: fc.array(action, { maxLength: 3, size: "max" }),
    fault,
    during: fc.array(action, { minLength: 2, maxLength: 6, size: "max" }),
    later: fc.option(fc.array(action, { minLength: 1, maxLength: 4, size: "max" })),
  })
  .map(({ later, during, ...rest }) => {
    // A leader needs two of the three members.
    const isWanted = later !== null && rest.fault.on.length === 1;
    return { ...rest, during: isWanted ? [...during, { do: "recover" as const }, ...later] : during };
  });

const scenes = fc.array(act, { minLength: 1, maxLength: 2, size: "max" });

/** Generates a scene deterministically from the seed. */
export function drawScene(seed: number): Scene {
  const [scene] = fc.sample(scenes, { seed, numRuns: 1 });
  if (scene === undefined) throw new Error("no scene");
  return scene;
}
