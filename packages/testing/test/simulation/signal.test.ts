import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";

const reason = new Error("the test timed out");
const aborted = { code: "ABORTED", cause: reason };

test("simulate() runs nothing if its signal has already aborted", async () => {
  const scenario = vi.fn<() => void>();
  await expect(simulate({ signal: AbortSignal.abort(reason) }, scenario)).rejects.toMatchObject(aborted);
  expect(scenario).not.toHaveBeenCalled();
});

test("simulate() ends the current run and restores the globals when its signal aborts", async () => {
  const realSetTimeout = setTimeout;
  const controller = new AbortController();
  const log: string[] = [];
  const simulation = simulate({ signal: controller.signal }, async (world) => {
    log.push("started");
    controller.abort(reason);
    await world.run("1s");
    log.push("finished");
  });
  await expect(simulation).rejects.toMatchObject(aborted);
  expect(log).toEqual(["started"]);
  expect(setTimeout).toBe(realSetTimeout);
});

test("simulate() stops shrinking a failure when its signal aborts", async () => {
  const controller = new AbortController();
  let runs = 0;
  const simulation = simulate({ signal: controller.signal }, async (world) => {
    // The second run repeats the failure, and the third is the first with fewer faults.
    if (++runs === 3) controller.abort(reason);
    world.ensemble();
    world.faults();
    await world.run("5m");
    throw new Error("broken");
  });
  await expect(simulation).rejects.toMatchObject(aborted);
  expect(runs).toBe(3);
});

test("simulate() can start immediately after another simulation's signal aborts", async () => {
  const controller = new AbortController();
  const scenario = (world: World) => world.run("1s");
  const first = simulate({ signal: controller.signal }, scenario);
  controller.abort(reason);
  const results = await Promise.allSettled([first, simulate({ runs: 1 }, scenario)]);
  expect(results).toMatchObject([{ reason: aborted }, { status: "fulfilled" }]);
});

test("simulate() rejects a signal that is not an AbortSignal", async () => {
  // @ts-expect-error -- the controller instead of its signal
  const simulation = simulate({ signal: new AbortController() }, () => {});
  await expect(simulation).rejects.toThrow("signal must be an AbortSignal");
});

test("an aborted simulate() does not reinstall fake timers that a hook has removed", async () => {
  const realSetTimeout = setTimeout;
  const controller = new AbortController();
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const simulation = simulate({ signal: controller.signal }, (world) => world.run("1s"));
  controller.abort(reason);
  vi.useRealTimers();
  await expect(simulation).rejects.toMatchObject(aborted);
  expect(setTimeout).toBe(realSetTimeout);
});
