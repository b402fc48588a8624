import { setTimeout as sleep } from "node:timers/promises";
import { type Client, type ConnectOptions, connect, wireDriver } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

/** Starts a process, and returns its client once it is connected. */
async function startService(world: World, servers: string, options: ConnectOptions = {}) {
  let connected: (client: Client) => void;
  const connecting = new Promise<Client>((resolve) => {
    connected = resolve;
  });
  const process = world.process("service", async () => connected(await connect(servers, options)));
  return { process, client: await connecting };
}

test.each(["its own driver", "a driver of the test"])(
  "a killed process with %s does not reconnect when the test reads client.state",
  (driver) =>
    simulate({ runs: 3 }, async (world) => {
      const { connectString } = world.ensemble();
      const group = new Group(await connect(connectString), "/workers");
      const options = driver === "its own driver" ? {} : { driver: wireDriver() };
      const { process, client } = await startService(world, connectString, options);
      await new Group(client, "/workers").join("a");
      await world.run("1s");
      process.kill();
      await world.run("15s");
      expect(client.state).not.toBe("connected");
      await world.run("15s");
      expect(await group.members()).toEqual([]);
      expect(client.state).not.toBe("connected");
    }),
);

test("the test's timers outlive a process whose promise the test has awaited", () =>
  simulate({ seed: 1 }, async (world) => {
    const { process, client } = await startService(world, world.ensemble().connectString);
    await client.create("/order");
    process.kill();
    expect(await Promise.race([sleep(1_000, "awake"), world.run("1m")])).toBe("awake");
  }));

test("a process's timers die with it after it has awaited a promise of the test", () =>
  simulate({ seed: 1 }, async (world) => {
    const started = sleep(1_000);
    let ticks = 0;
    const process = world.process("service", async () => {
      await started;
      setInterval(() => ticks++, 1_000);
    });
    await world.run(2_500);
    process.kill();
    await world.run("5s");
    expect(ticks).toBe(1);
  }));

test("the timers of an onCommit() listener outlive the servers", () =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    let hasFired = false;
    ensemble.onCommit(() => setTimeout(() => (hasFired = true), 1_000));
    await connect(ensemble.connectString);
    ensemble.kill(1);
    await world.run("2s");
    expect(hasFired).toBe(true);
  }));

test("pause() and kill() stop a process that waits with world.run()", () =>
  simulate({ seed: 1 }, async (world) => {
    const wakes: number[] = [];
    const process = world.process("service", async () => {
      for (;;) {
        await world.run("1s");
        wakes.push(world.now);
      }
    });
    await world.run(1_500);
    process.pause();
    await world.run("5s");
    process.resume();
    await world.run(1_500);
    process.kill();
    await world.run("5s");
    expect(wakes).toEqual([1_000, 6_500, 7_500]);
  }));
