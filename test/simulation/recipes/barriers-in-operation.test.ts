import assert from "node:assert/strict";
import { QuorateError } from "@quorate/core";
import { Barrier, CountDownLatch, DoubleBarrier } from "@quorate/sync";
import { destructive, operationsScenario } from "../support/deployment.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { calmMs, eventually } from "../support/storm.ts";

const names = ["a", "b", "c"];

operationsScenario(
  "Barrier lets a waiter pass only if it was removed, under deletes and restores",
  async (deployment) => {
    const { world, zookeeper } = deployment;
    const path = "/barriers/migration";
    let isSet = false;
    let lastOpenAt = 0;
    zookeeper.onCommit(({ znodes }) => {
      if (!isSet) lastOpenAt = world.now;
      isSet = znodes.has(path);
    });
    deployment.process("migration", async (client) => {
      const barrier = new Barrier(client, path);
      do {
        await barrier.set();
        await pause(3_000);
        await barrier.remove();
        await pause(500);
      } while (world.now < calmMs);
      await barrier.remove();
    });
    const passed = new Set<string>();
    for (const name of names) {
      deployment.process(name, async (client) => {
        for (const barrier = new Barrier(client, path); !passed.has(name); await pause(700)) {
          const calledAt = world.now;
          await barrier.wait();
          assert.ok(!isSet || lastOpenAt >= calledAt, "passed a barrier that was set all the time");
          if (calledAt > calmMs) passed.add(name);
        }
      });
    }
    await deployment.storm(["deletes", "deletes", "restores"], { count: 5 });
    // A restore may bring back a barrier that the migration has removed.
    zookeeper.delete(path);
    await eventually(world, () => assert.deepEqual([...passed].sort(), names));
  },
);

for (const [faults, kinds] of destructive) {
  operationsScenario(
    `CountDownLatch opens only when every id has counted since its deletion, under ${faults}`,
    async (deployment) => {
      const { world, losses } = deployment;
      const path = "/latch";
      const options = { count: names.length };
      /**
       * The last time at which a count-down of each id may have been applied. A killed process's request may come at
       * any time.
       */
      const countedUntil = new Map<string, number>();
      const inFlight = new Map<string, number>();
      for (const name of names) {
        deployment.process(name, async (client) => {
          for (const latch = new CountDownLatch(client, path, options); ; ) {
            await pause(4_000);
            inFlight.set(name, (inFlight.get(name) ?? 0) + 1);
            await unlessUnknown(async () => {
              await latch.countDown({ id: name });
              inFlight.set(name, (inFlight.get(name) ?? 0) - 1);
              countedUntil.set(name, world.now);
            });
          }
        });
      }
      let hasPassed = false;
      deployment.process("waiter", async (client) => {
        for (const latch = new CountDownLatch(client, path, options); !hasPassed; await pause(1_000)) {
          const calledAt = world.now;
          await latch.wait();
          const deletedAt = losses.all.findLast((loss) => loss.path === path && loss.at < calledAt)?.at ?? 0;
          const missing = names.filter((name) => !inFlight.get(name) && (countedUntil.get(name) ?? -1) < deletedAt);
          assert.deepEqual(missing, [], "the latch opened without these ids");
          hasPassed = calledAt > calmMs;
        }
      });
      await deployment.storm(kinds);
      await eventually(world, () => assert.ok(hasPassed, "the waiter is stuck"));
    },
  );

  operationsScenario(`DoubleBarrier completes rounds again after ${faults}`, async (deployment) => {
    const { world, zookeeper } = deployment;
    const rounds = new Map(names.map((name) => [name, 0]));
    let isOver = false;
    for (const name of names) {
      deployment.process(name, async (client) => {
        const gate = new DoubleBarrier(client, "/gate", { members: names.length, id: name });
        while (!isOver) {
          try {
            const stay = await gate.enter({ timeoutMs: 4_000 });
            await pause(700);
            stay.assertHeld();
            const { lost } = await gate.leave();
            for (const id of lost) assert.ok(names.includes(id), `${id} is not a member`);
            if (world.now > calmMs && lost.length === 0) rounds.set(name, (rounds.get(name) ?? 0) + 1);
          } catch (error) {
            if (
              !(QuorateError.isQuorateError(error) && ["LEASE_LOST", "ROUND_UNKNOWN", "TIMEOUT"].includes(error.code))
            )
              throw error;
          }
        }
      });
    }
    await deployment.storm(kinds);
    await deployment.restartRestoredSessions();
    await eventually(world, () => {
      for (const [name, count] of rounds) assert.ok(count >= 3, `${name} completed ${count} rounds`);
    });
    isOver = true;
    await leavesBehind(world, zookeeper);
  });
}
