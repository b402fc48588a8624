import assert from "node:assert/strict";
import { type Shard, Shards } from "@quorate/shards";
import { destructive, operationsScenario } from "../support/deployment.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { checkFences, isHeld, RevocableHolds } from "../support/revocable-holds.ts";
import { eventually } from "../support/storm.ts";

const names = ["a", "b", "c"];
const path = "/shards";

function assertAllOwned(members: ReadonlyMap<string, readonly number[]>, count: number): void {
  const owned = [...members.values()].flat().sort((a, b) => a - b);
  assert.deepEqual(owned, [...Array(count).keys()], "each shard must have one owner");
}

for (const [faults, kinds] of destructive) {
  operationsScenario(
    `Shards gives a shard two owners only after the removal of an owner's znode, under ${faults}`,
    async (deployment) => {
      const { world, zookeeper } = deployment;
      const count = 4;
      const holds = Array.from({ length: count }, () => new RevocableHolds(deployment));
      const owned = new Map<string, readonly number[]>();
      let isOver = false;
      checkFences(deployment);
      for (const id of names) {
        deployment.process(id, async (client) => {
          const shards = new Shards(client, path, { count, id, drainTimeoutMs: 1_000 });
          const stop = new AbortController();
          const work = async (shard: Shard): Promise<void> => {
            while (isHeld(shard) && !shard.signal.aborted) await holds[shard.id]?.work(id, client, shard, { ms: 800 });
          };
          const report = async (): Promise<void> => {
            for (; !isOver; await pause(400)) owned.set(id, shards.owned);
            stop.abort();
          };
          await Promise.all([shards.run(work, { signal: stop.signal }), report()]);
        });
      }
      await deployment.storm(kinds);
      await deployment.restartRestoredSessions();
      await world.run("1s");
      await eventually(world, () => assertAllOwned(owned, count));
      isOver = true;
      await leavesBehind(world, zookeeper);
      for (const one of holds) one.assertExclusive();
    },
  );
}

operationsScenario("Shards never runs two counts together while an operator deletes znodes", async (deployment) => {
  const { world } = deployment;
  const holds = new RevocableHolds(deployment);
  const owned = new Map<string, readonly number[]>();
  for (const [index, id] of names.entries()) {
    deployment.process(id, async (client) => {
      const runAs = async (count: number, untilMs: number): Promise<void> => {
        const shards = new Shards(client, path, { count, id });
        const stop = new AbortController();
        const work = async (shard: Shard): Promise<void> => {
          const options = { ms: 800, sessionId: client.session?.id };
          while (isHeld(shard) && !shard.signal.aborted) await holds.act(String(count), shard, options);
        };
        const report = async (): Promise<void> => {
          for (; world.now < untilMs; await pause(400)) owned.set(id, shards.owned);
          stop.abort();
        };
        await Promise.all([shards.run(work, { signal: stop.signal }), report()]);
      };
      await runAs(3, 1_000 + 5_000 * index);
      await runAs(4, Number.POSITIVE_INFINITY);
    });
  }
  await deployment.storm(["deletes"], { count: 10 });
  await world.run("1s");
  await eventually(world, () => assertAllOwned(owned, 4));
  holds.assertExclusive(({ name }, others) => others.every((other) => other.name === name));
});

operationsScenario("Shards leaves healthy members their share while another is in a crash loop", async (deployment) => {
  const { world } = deployment;
  const count = 12;
  const members = new Map<string, Shards>();
  const processes = names.map((id) =>
    deployment.process(
      id,
      (client) => {
        const shards = new Shards(client, path, { count, id });
        members.set(id, shards);
        return shards.run(() => {});
      },
      { sessionTimeoutMs: 10_000 },
    ),
  );
  await world.run(2_000 + 1_000 * Math.random());
  processes[2]?.startCrashLoop(300 + 1_200 * Math.random());
  for (let second = 1; second <= 12; second++) {
    await world.run("1s");
    const held = ["a", "b"].flatMap((id) => members.get(id)?.owned ?? []).length;
    assert.ok(held >= (2 * count) / 3, `the healthy members hold ${held} of ${count} shards after ${second} s`);
  }
});
