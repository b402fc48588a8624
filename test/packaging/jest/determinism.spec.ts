import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, jest, test } from "@jest/globals";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer, LeakError, TestZooKeeper } from "@quorate/testing";
import { SimulationError, simulate } from "@quorate/testing/simulation";

/** All that two contenders observe under seed 7. */
async function history(): Promise<string> {
  const log: string[] = [];
  await simulate({ seed: 7 }, async (world) => {
    const { connectString } = world.ensemble();
    for (const name of ["a", "b"]) {
      world.process(name, async () => {
        const mutex = new Mutex(await connect(connectString, { connectTimeoutMs: 100_000 }), "/lock");
        for (let turn = 0; turn < 10; turn++) {
          await mutex
            .run(async ({ fencingToken }) => {
              log.push([name, fencingToken, Math.random(), randomUUID(), Date.now(), performance.now()].join());
              await new Promise<void>((resolve) => process.nextTick(() => queueMicrotask(resolve)));
              await new Promise((resolve) => setTimeout(resolve, 500));
              await sleep(500);
            })
            .catch(() => {});
        }
      });
    }
    world.faults({ until: "15s" });
    await world.run("30s");
  });
  expect(log.length).toBeGreaterThan(5);
  return log.join("\n");
}

afterEach(() => void jest.useRealTimers());

test("simulate() repeats its history next to a real client and under fake timers", async () => {
  const expected = await history();
  const server = await EmbeddedServer.start();
  const client = await connect(server.connectString);
  try {
    const lease = await new Mutex(client, "/held").acquire();
    const [actual] = await Promise.all([history(), new Mutex(client, "/busy").run(() => sleep(Math.random()))]);
    expect(actual).toBe(expected);
    jest.useFakeTimers();
    expect(await history()).toBe(expected);
    lease.assertHeld();
    expect(await client.exists("/held")).toBeTruthy();
    expect(server.leaks().sessions).toEqual([client.session.id]);
  } finally {
    await client.close();
    await server.close();
  }
});

test("simulate() rejects with SimulationError when a process rejects", async () => {
  const failing = simulate({ seed: 3 }, async (world) => {
    world.process("service", () => Promise.reject(new Error("broken")));
    await world.run("1s");
  });
  await expect(failing).rejects.toBeInstanceOf(SimulationError);
  await expect(failing).rejects.toMatchObject({ seed: 3, cause: { message: "broken" } });
});

test("the leak check reports an open session under fake timers", async () => {
  jest.useFakeTimers();
  const zookeeper = await TestZooKeeper.open();
  const check = await zookeeper.checkLeaks();
  const client = await zookeeper.connect();
  await expect(check.verify({ graceMs: 20 })).rejects.toBeInstanceOf(LeakError);
  await client.close();
  await check.verify();
  await zookeeper.close();
});
