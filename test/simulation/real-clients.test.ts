import { randomUUID } from "node:crypto";
import { promisify } from "node:util";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, onTestFinished, test, vi } from "vitest";
import { sleep } from "../support/sleep.ts";

/** Everything that two contenders observe with seed 7. `finish` runs inside the simulation afterwards. */
async function history(finish: (world: World) => unknown = () => {}): Promise<string> {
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
              await sleep(1_000);
            })
            .catch(() => {});
        }
      });
    }
    world.faults({ until: "15s" });
    await world.run("30s");
    await finish(world);
  });
  expect(log.length).toBeGreaterThan(5);
  return log.join("\n");
}

/** Keeps the simulation running until real work has settled. */
async function runUntil(world: World, work: Promise<unknown>): Promise<void> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => {
    isSettled = true;
  });
  while (!isSettled) await world.run("1s");
}

test("simulate() stays deterministic while a real client works, and that client keeps its session and lease", async () => {
  const expected = await history();
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const { id } = client.session;
  const held = await new Mutex(client, "/held").acquire();
  const work = async (): Promise<void> => {
    for (let turn = 0; turn < 5; turn++) {
      await new Mutex(client, "/busy").run(() => sleep(Math.random()));
      await client.exists("/held");
      held.assertHeld();
    }
  };
  server.dropConnections();
  const working = work();
  expect(await history((world) => runUntil(world, working))).toBe(expected);
  await working;
  await work();
  expect(server.leaks()).toMatchObject({ sessions: [id], ephemerals: [{ sessionId: id }] });
});

test("a server and a client that start outside a running simulate() are real, and keep working after it", async () => {
  const expected = await history();
  let announce = (): void => {};
  const opening = new Promise<void>((resolve) => {
    announce = resolve;
  }).then(async () => {
    const server = await EmbeddedServer.start();
    return { server, client: await connect(server.connectString) };
  });
  const actual = await history((world) => {
    announce();
    return runUntil(world, opening);
  });
  await using server = (await opening).server;
  await using client = (await opening).client;
  expect(actual).toBe(expected);
  await client.create("/e", "", { mode: "ephemeral" });
  expect(server.leaks().ephemerals).toEqual([{ path: "/e", sessionId: client.session.id }]);
});

test("code outside of a running simulation keeps the real Date, performance and timers", async () => {
  const { timeOrigin } = performance;
  const before = Date.now();
  const reading = promisify(setTimeout)(1).then(() => ({
    date: new Date(),
    now: Date.now(),
    timeOrigin: performance.timeOrigin,
  }));
  await simulate({ seed: 1 }, (world) => runUntil(world, reading));
  const read = await reading;
  expect(read.timeOrigin).toBe(timeOrigin);
  expect(Math.min(read.now, read.date.getTime())).toBeGreaterThanOrEqual(before);
});

test("a real client keeps its lease when the simulation's callback uses it after a virtual day", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const held = await new Mutex(client, "/held").acquire();
  await simulate({ seed: 1 }, async (world) => {
    await world.run("24h");
    held.assertHeld();
    await runUntil(world, client.create("/from-simulation"));
  });
  held.assertHeld();
  expect(held.validUntil).toBeLessThan(performance.now() + client.session.negotiatedTimeoutMs);
  expect(await client.exists("/from-simulation")).toBeTruthy();
});

test("simulate() stays deterministic under fake timers, and leaves them installed", async () => {
  const expected = await history();
  vi.useFakeTimers({ now: 5 });
  onTestFinished(() => void vi.useRealTimers());
  const fired = vi.fn();
  setTimeout(fired, 1_000);
  expect(await history()).toBe(expected);
  expect(fired).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1_000);
  expect([fired.mock.calls.length, Date.now()]).toEqual([1, 1_005]);
});
