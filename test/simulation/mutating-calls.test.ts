/**
 * Client A's write resolves. Only then does client B, whose server lags, make a call that changes something. A read may
 * be stale, but this call must not be: its result and the final znodes must equal those of a control run without lag.
 */
import { connect, QuorateError } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test, vi } from "vitest";
import { Inspection } from "../../packages/inspector/src/inspection/inspection.ts";
import type { SimulatedWorld } from "../../packages/testing/src/simulation/world.ts";
import type { Method } from "../support/recipes/public-calls.ts";
import { takeAfterUrgentPut } from "./mutating-calls/queue.ts";
import { type Row, readTree, type Scene, subjectOf } from "./mutating-calls/row.ts";
import { calls, inspectorActions, rows } from "./mutating-calls/table.ts";

const lagMs = 50;

/** Whether B's object is created before A's write or after it. */
type Age = "warm" | "fresh";

interface Outcome {
  readonly result?: string;
  readonly rejects?: string;
  readonly znodes: readonly string[];
}

/** Replaces what depends on the timing: random ids, times and zxids. */
function normalize(value: unknown): string {
  return JSON.stringify(value ?? null, (_, part: unknown) => (typeof part === "bigint" ? String(part) : part))
    .replace(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "UUID")
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "TIME")
    .replace(/-g[\da-z]{6,10}-/g, "-G-")
    .replace(/-age\d+-/g, "-AGE-")
    .replace(/\b[\da-z]{16,20}\b/g, "TOKEN")
    .replace(/\d{10,}/g, "N");
}

/** Starts B's call, and checks that it calls what the row's name says, because the coverage test relies on the names. */
function startCall(row: Row, b: unknown, scene: Scene): Promise<unknown> {
  const subject = subjectOf(row);
  const isAction = inspectorActions.includes(subject);
  const target = isAction ? { owner: Inspection.prototype, key: "change" } : calls.find(({ name }) => name === subject);
  if (target === undefined) return row.call(b, scene);
  const spy = vi.spyOn(target.owner as Record<string, Method>, target.key);
  try {
    const call = row.call(b, scene);
    expect(spy, `the row must start by calling ${subject}`).toHaveBeenCalled();
    const receiver = spy.mock.contexts[0] as object | undefined;
    if (isAction) expect(spy.mock.calls[0]?.[0]).toMatchObject({ do: subject });
    // Several recipes inherit one method.
    else if (subject.includes(".") && receiver !== target.owner)
      expect(`${receiver?.constructor.name}.${target.key}`).toBe(subject);
    return call;
  } finally {
    spy.mockRestore();
  }
}

async function settle(call: Promise<unknown>): Promise<Omit<Outcome, "znodes">> {
  try {
    return { result: normalize(await call) };
  } catch (error) {
    if (error instanceof QuorateError) return { rejects: error.code };
    throw error;
  }
}

async function run(row: Row, age: Age, delayMs: number): Promise<Outcome> {
  let outcome: Outcome | undefined;
  await simulate({ seed: 1 }, async (world) => {
    world.at("35s", () => {
      throw new Error("the set-up or the call hangs");
    });
    const ensemble = world.ensemble();
    await world.run("2s");
    const { leader } = ensemble;
    const follower = ensemble.members.find((member) => member !== leader);
    if (leader === undefined || follower === undefined) throw new Error("the ensemble has no leader");
    const options = { logger: false, auth: [{ scheme: "digest", username: "owner", password: "test" }] } as const;
    const clientA = await connect(`${leader.name}:2181`, options);
    const clientB = await connect(`${follower.name}:2181`, options);
    const scene = { clientA, clientB, world };

    const a = await row.make(clientA);
    await row.before?.(a, scene);
    await world.run("200ms");
    let b: unknown;
    if (age === "warm") {
      b = await row.make(clientB);
      await row.warm?.(b, scene);
    }
    await world.run("200ms");

    (world as SimulatedWorld).network.link(leader.host, follower.host).delayMs = delayMs;
    await row.write(a, scene);
    b ??= await row.make(clientB);
    const settled = await settle(startCall(row, b, scene));
    // Recipes clean up and restore their znodes in the background.
    await world.run("3s");

    const znodes = (await readTree(clientA, "/t")).map(({ path, data, acl }) =>
      normalize(`${path}=${data.toString()}${acl[0]?.id.scheme === "world" ? "" : " (private)"}`),
    );
    outcome = { ...settled, znodes: znodes.toSorted() };
  });
  if (outcome === undefined) throw new Error("the simulation ended before the call");
  return outcome;
}

describe.each(["warm", "fresh"] as const)("a lagging server changes nothing for a %s object", (age) => {
  const cases = rows
    .filter((row) => age === "warm" || !row.isWarmOnly)
    .map((row) => [row.variant === undefined ? row.name : `${row.name} (${row.variant})`, row] as const);

  test.each(cases)("%s", async (_, row) => {
    const control = await run(row, age, 0);
    expect(control.rejects, "the error of the control").toBe(row.rejects);
    expect(await run(row, age, lagMs)).toEqual(control);
  });
});

// Also shows that B's server is still behind when the call starts.
test("Queue.take() on a lagging server can miss an item of higher priority that was just put", async () => {
  expect(await run(takeAfterUrgentPut, "warm", 0)).toMatchObject({ result: '"urgent"' });
  expect(await run(takeAfterUrgentPut, "warm", lagMs)).toMatchObject({ result: '"normal"' });
});
