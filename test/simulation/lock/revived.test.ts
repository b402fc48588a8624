import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import { TrafficMeter } from "../../support/network/traffic-meter.ts";

/** A client that has used 1,200 locks one after another, and a backup from while it held the 301st. */
async function afterManyLocks(world: World) {
  const ensemble = world.ensemble({ members: 1, version: "3.5.10" });
  const meter = new TrafficMeter();
  const client = await meter.connect(ensemble.connectString);
  let backup = ensemble.snapshot();
  for (let key = 0; key < 1_200; key++) {
    await new Mutex(client, `/locks/${key}`).run(() => {
      if (key === 300) backup = ensemble.snapshot();
    });
  }
  // The client deletes its empty directories in this time.
  await world.run("15s");
  const reconnect = (duration: `${number}s`) => {
    meter.dropConnections();
    return meter.measure(() => world.run(duration));
  };
  const revived = async () => ((await client.exists("/locks/300"))?.numChildren ?? 0) > 0;
  return { ensemble, meter, backup, reconnect, revived };
}

describe("on 3.5, a client that has used 1,200 locks", () => {
  it("sends a handful of requests after a reconnect, also after the servers have deleted the parent directory", () =>
    simulate({ seed: 1 }, async (world) => {
      const { ensemble, reconnect } = await afterManyLocks(world);
      expect((await reconnect("30s")).requests).toBeLessThan(25);
      ensemble.reapContainers();
      await world.run("30s");
      expect((await reconnect("30s")).requests).toBeLessThan(25);
    }));

  it.for([
    { condition: "the same locks", prefix: "", elections: 0 },
    { condition: "the same locks during two elections", prefix: "", elections: 2 },
    { condition: "1,200 other locks during an election", prefix: "other-", elections: 1 },
  ])("sends few requests in total if another client uses $condition", ({ prefix, elections }) =>
    simulate({ seed: 1 }, async (world) => {
      const { ensemble, meter } = await afterManyLocks(world);
      const other = await connect(ensemble.connectString);
      const use = (key: number) => new Mutex(other, `/locks/${prefix}${key}`).run(() => {});
      await other.create("/locks/other", "", { parents: true });
      const transaction = other.transaction();
      for (let key = 0; key < 1_200; key++) transaction.create(`/locks/${prefix}${key}`);
      await transaction.commit();
      const idle = await meter.measure(() => world.run("600s"));
      for (let key = 1_190; key < 1_200; key++) await use(key);
      const { requests } = await meter.measure(async () => {
        for (let count = 0; count < Math.max(elections, 1); count++) {
          meter.dropConnections();
          meter.isOffline = true;
          if (elections > 0)
            for (const member of ensemble.members) {
              member.stop();
              member.start();
            }
          await world.run("2s");
          for (let key = 1_195; key < 1_200; key++) await use(key);
          meter.isOffline = false;
          await world.run("3s");
        }
        await world.run("600s");
      });
      expect(requests - idle.requests).toBeLessThan(50);
    }),
  );

  it("deletes an old lock's znode immediately if the servers show that they were restored", () =>
    simulate({ seed: 1 }, async (world) => {
      const { ensemble, backup, revived } = await afterManyLocks(world);
      ensemble.restore(backup);
      await world.run("4s");
      expect(await revived()).toBe(false);
    }));

  it("checks one directory a second if a later write hides a restore, until it finds a revived znode", () =>
    simulate({ seed: 1 }, async (world) => {
      const { ensemble, meter, backup, revived } = await afterManyLocks(world);
      meter.isOffline = true;
      ensemble.restore(backup);
      // Too many directories to list them.
      const transaction = (await connect(ensemble.connectString)).transaction();
      for (let key = 0; key < 5_000; key++) transaction.create(`/locks/other-${key}`);
      await transaction.commit();
      meter.isOffline = false;
      expect((await meter.measure(() => world.run("30s"))).requests).toBeLessThan(60);
      expect(await revived()).toBe(true);
      await world.run("900s");
      expect(await revived()).toBe(false);
    }));
});
