import assert from "node:assert/strict";
import { type Client, connect, type Lease, QuorateError, type SuspendedPolicy } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { sleep } from "../support/sleep.ts";
import { type Contender, type Held, type LeaseRecipe, leaseRecipes } from "./support/lease-recipes.ts";
import { injectStall, isSurvivable, type Stall, stalls } from "./support/stall.ts";

/** How a callback checks its lease. After a loss it returns false, or throws `LEASE_LOST`. */
type Check = (lease: Held, client: Client, contender: Contender) => unknown;

/** The only check that does not read the clock. */
const signalOnly: Check = (lease) => !lease.signal.aborted;

const commonChecks: Record<string, Check> = {
  "only its signal": signalOnly,
  "assertHeld()": (lease) => lease.assertHeld(),
};

/** To save time, these run only with the default policy. */
const deadlineChecks: Record<string, Check> = {
  validUntil: (lease) => performance.now() < lease.validUntil,
  "client.state": (_, client) => client.state !== "lost",
  "a fenced commit()": (lease) => lease.transaction().create("/fenced").commit(),
};

type Fault = Stall | "reconnect";

/** The stalls that end just before and just after the deadline. */
const closeStalls = stalls.filter(({ offsetMs }) => offsetMs === -100 || offsetMs === 1);

interface Case {
  readonly recipe: LeaseRecipe;
  readonly onSuspended: SuspendedPolicy;
  readonly check: Check;
  readonly fault: Fault;
}

for (const recipe of leaseRecipes) {
  const policies: SuspendedPolicy[] = ["hold-until-deadline"];
  if (!recipe.lacksOnSuspended) policies.push("abort");

  describe.each(policies)(`${recipe.name}, %s`, (onSuspended) => {
    const checks = Object.entries(onSuspended === "abort" ? commonChecks : { ...commonChecks, ...deadlineChecks });
    if (recipe.check !== undefined) checks.push([recipe.check, (_lease, _client, contender) => contender.check?.()]);

    test.each(checks)("the work continues after a stall or a reconnect if the callback uses %s", async (_, check) => {
      // To save time, only the mutex combines every stall with every policy and every deadline check.
      const isVariant = onSuspended === "abort" || Object.values(deadlineChecks).includes(check);
      const chosenStalls = isVariant && recipe.name !== "Mutex" ? closeStalls : stalls;
      const failures: string[] = [];
      for (const fault of [...chosenStalls, "reconnect"] as const) {
        await simulate({ seed: 1 }, (world) => play(world, { recipe, onSuspended, check, fault })).catch(
          (error: Error) => failures.push(`${JSON.stringify(fault)}: ${String(error.cause)}`),
        );
      }
      expect(failures).toEqual([]);
    });
  });
}

/** The holder's first callback suffers the fault while a standby waits. It ends if its check then reports a loss. */
async function play(world: World, { recipe, onSuspended, check, fault }: Case): Promise<void> {
  const zookeeper = world.ensemble({ members: 1 });
  let steps = 0;
  let first: Held | undefined;
  /** Another lease of the holder's session, which is never checked or released. */
  let unrelated: Lease | undefined;
  let sawLoss: boolean | undefined;

  const work = async (lease: Held): Promise<void> => {
    for (; !lease.signal.aborted; await sleep(1_000)) steps++;
  };
  const standby = async (): Promise<void> => {
    const client = await connect(zookeeper.connectString, { logger: false });
    await keepRunning(recipe.create(client, { onSuspended }), work);
  };
  const process = world.process("holder", async () => {
    const client = await connect(zookeeper.connectString, { logger: false });
    unrelated = await new Mutex(client, "/unrelated").acquire();
    const target = { world, process, client, lease: unrelated };
    const contender = recipe.create(client, { onSuspended });
    await keepRunning(contender, async (lease) => {
      if (first !== undefined) return work(lease);
      first = lease;
      await sleep(1_000);
      assert.ok(!lease.signal.aborted, "the lease ended before the fault");
      if (fault === "reconnect") {
        world.at(world.now, () => zookeeper.restart(1));
        await sleep(100);
        await client.whenConnected();
      } else await injectStall(target, fault);
      try {
        sawLoss = (await check(lease, client, contender)) === false;
      } catch (error) {
        sawLoss = isLeaseLost(error);
        throw error;
      }
      if (!sawLoss) await work(lease);
    });
  });

  await until(world, () => first !== undefined, "the work never starts");
  if (!recipe.isShared) world.process("standby", standby);
  await until(world, () => sawLoss !== undefined, "the check never settles");
  // Steps under a lease that is about to end are not progress.
  await world.run("3s");
  const stepsBefore = steps;
  await until(world, () => steps > stepsBefore, "no process works again");

  const isPastDeadline = fault !== "reconnect" && fault.offsetMs > 0;
  if (isPastDeadline && check !== signalOnly) {
    assert.ok(sawLoss, "the check misses the passed deadline");
    assert.ok(unrelated?.signal.aborted, "a lease stays held although the callback saw the passed deadline");
  } else if (fault === "reconnect" || (isSurvivable(fault) && (fault.offsetMs < 0 || check === signalOnly))) {
    assert.ok(!unrelated?.signal.aborted, "the session ends although the callback saw no passed deadline");
    if (onSuspended !== "abort") assert.ok(!sawLoss && !first?.signal.aborted, "the lease ends in a live session");
  }
}

/** Runs the recipe again when it returns or loses its lease. Any other error fails the case. */
async function keepRunning(contender: Contender, callback: (lease: Held) => Promise<void>): Promise<never> {
  for (;;) {
    await contender.run(callback).catch((error: unknown) => {
      if (!isLeaseLost(error)) throw error;
    });
  }
}

/** Like `eventually()`, but without the cost of an error for each poll. */
async function until(world: World, condition: () => boolean, message: string): Promise<void> {
  for (const latest = world.now + 60_000; !condition(); await world.run(500)) assert.ok(world.now < latest, message);
}

function isLeaseLost(error: unknown): boolean {
  return QuorateError.isQuorateError(error) && error.code === "LEASE_LOST";
}
