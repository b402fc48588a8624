import assert from "node:assert/strict";
import { randomFillSync } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { SimulationError, simulate, type World } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";
import { failureOf } from "../../../../test/support/failures.ts";

/** Three services compete for a mutex while faults are injected. */
async function takingTurns(world: World, turns: string[]): Promise<void> {
  const zookeeper = world.ensemble({ members: 3 });
  for (const name of ["a", "b", "c"]) {
    world.process(name, async () => {
      await using client = await connect(zookeeper.connectString, { connectTimeoutMs: 3_600_000 });
      const mutex = new Mutex(client, "/lock");
      for (;;) {
        await mutex
          .run(async ({ fencingToken }) => {
            turns.push(`${world.now} ${name} ${fencingToken} ${new Date().toISOString()} ${Math.random()}`);
            await sleep(300);
          })
          .catch(() => {});
      }
    });
  }
  world.faults();
  await world.run("20s");
}

test("a seed produces the same run regardless of earlier runs", async () => {
  const alone: string[] = [];
  await simulate({ seed: 4 }, (world) => takingTurns(world, alone));
  const all: string[][] = [];
  await simulate({ runs: 4 }, (world) => {
    const turns: string[] = [];
    all.push(turns);
    return takingTurns(world, turns);
  });
  expect(alone.length).toBeGreaterThan(20);
  expect(all[3]).toEqual(alone);
  expect(all[2]).not.toEqual(alone);
});

const numberAt = async (client: Client): Promise<number> =>
  Number(new TextDecoder().decode((await client.get("/orders")).data ?? undefined));

/** Counts orders with an unconditional read-modify-write, which loses updates. */
async function countingBadly(world: World): Promise<void> {
  const zookeeper = world.ensemble();
  let orders = 0;
  for (const name of ["a", "b"]) {
    world.process(name, async () => {
      const client = await connect(zookeeper.connectString);
      await client.create("/orders", "0").catch(() => {});
      for (let i = 0; i < 5; i++) {
        await client.set("/orders", String((await numberAt(client)) + 1));
        orders++;
        await sleep(1_000);
      }
    });
  }
  await world.run("10s");
  await using client = await connect(zookeeper.connectString);
  assert.equal(await numberAt(client), orders);
}

test("SimulationError has the seed, the timeline and the cause, and the seed reproduces the failure", async () => {
  const error = (await failureOf(simulate({ runs: 50 }, countingBadly))) as SimulationError;
  expect(error).toBeInstanceOf(SimulationError);
  expect(error.code).toBe("SIMULATION");
  expect(error.cause).toMatchObject({
    message: expect.stringContaining("!== 10"),
    stack: expect.stringContaining("countingBadly"),
  });
  expect(error.timeline).toMatch(/ s {2}session 0x\w+: setData \/orders$/m);
  expect(error.message).toContain(`simulate({ seed: ${error.seed} }, ...)`);
  const again = (await failureOf(simulate({ seed: error.seed }, countingBadly))) as SimulationError;
  expect(again.timeline).toBe(error.timeline);
});

test("the timeline shows the smallest set of faults that still fails", async () => {
  const error = (await failureOf(
    simulate({ runs: 100 }, async (world) => {
      const zookeeper = world.ensemble();
      const service = world.process("service", () => connect(zookeeper.connectString));
      world.faults();
      let deaths = 0;
      for (let s = 0; s < 60; s++) {
        await world.run("1s");
        if (!service.isAlive) deaths++;
      }
      assert.ok(deaths === 0, "the service has died");
    }),
  )) as SimulationError;
  const faults = error.timeline.split("\n").filter((line) => !/session|leads|starts|fails/.test(line));
  expect(faults).toEqual([expect.stringMatching(/ s {2}service is killed$/)]);
});

test("simulate() restores the real clocks, timers and randomness, even after a failure", async () => {
  const own = () => [
    setTimeout,
    setImmediate,
    Date,
    performance.now,
    Math.random,
    AbortSignal.timeout,
    crypto.randomUUID,
  ];
  const before = own();
  await simulate({ seed: 1 }, (world) => world.run("1h"));
  await failureOf(simulate({ seed: 1 }, () => Promise.reject(new Error("no"))));
  expect(own()).toEqual(before);
  expect(own().every((each, index) => each === before[index])).toBe(true);
});

test("a concurrent simulate() is rejected, and the first one continues", async () => {
  const first = simulate({ runs: 2 }, (world) => world.run("1m"));
  const second = simulate({ runs: 1 }, () => {});
  expect(await Promise.allSettled([first, second])).toMatchObject([
    { status: "fulfilled" },
    { reason: { code: "INVALID_ARGUMENT", message: expect.stringContaining("one at a time") } },
  ]);
});

const same = (actual: number, expected: number): void => assert.equal(actual, expected);

test.each<[string, (restarts: number) => void]>([
  ["a shorter list of ids", (restarts) => assert.ok(restarts === 0, `lost ${[...Array(restarts).keys()].join(", ")}`)],
  ["another message", (restarts) => assert.fail(restarts > 0 ? "charged twice" : "no restart")],
  ["another diff", (restarts) => assert.deepEqual([restarts > 0 ? "charged twice" : "no restart"], [])],
  [
    "a similar message from another call of a helper",
    (restarts) => {
      same(restarts, 0);
      same(restarts, 1);
    },
  ],
])("simulate() shrinks the original failure if a run with fewer faults fails with %s", async (_, check) => {
  const counts: number[] = [];
  const error = await failureOf(
    simulate({ seed: 1 }, async (world) => {
      world.ensemble();
      let restarts = -1;
      world.process("service", () => restarts++);
      world.faults({ kinds: ["crash-loops"], until: "30s" });
      await world.run("40s");
      counts.push(restarts);
      try {
        check(restarts);
      } catch (thrown) {
        throw Object.assign(thrown as Error, { restarts });
      }
    }),
  );
  const { restarts } = (error as SimulationError).cause as { restarts: number };
  expect(restarts).toBeGreaterThan(0);
  expect(restarts).toBeLessThan(counts[0] ?? 0);
});

test("faults() targets every member of several ensembles", () =>
  simulate({ seed: 1 }, async (world) => {
    const spies = [world.ensemble(), world.ensemble(), world.ensemble()].map((one) => vi.spyOn(one, "setClockOffset"));
    world.faults({ kinds: ["server-clock-steps"], every: 50 });
    await world.run("10s");
    expect(spies.map(({ mock }) => new Set(mock.calls.map(([id]) => id)).size)).toEqual([3, 3, 3]);
  }));

test("randomFillSync() fills an ArrayBuffer with the same bytes as a view", async () => {
  const [buffer, view] = [new ArrayBuffer(4), new Uint8Array(4)];
  for (const target of [buffer, view]) await simulate({ seed: 1 }, () => randomFillSync(target as Uint8Array, 1, 2));
  expect(new Uint8Array(buffer)).toEqual(view);
});
