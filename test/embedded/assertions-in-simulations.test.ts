import assert from "node:assert/strict";
import { ConfigWatcher } from "@quorate/config";
import { type Client, type ConnectOptions, connect } from "@quorate/core";
import { processLogger } from "@quorate/core/internal";
import { LeaderLatch } from "@quorate/leader";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test, vi } from "vitest";
import { testLogger } from "../support/logger.ts";

type Service = (client: Client, callback: () => void) => Promise<unknown>;

const services: Record<string, Service> = {
  "a leader that restarts": (client, callback) => new LeaderLatch(client, "/r", { onError: "restart" }).run(callback),
  "a schedule": (client, callback) => new Schedule(client, "/r", { every: "5s" }).run(callback),
  "a queue": async (client, callback) => {
    const queue = new Queue(client, "/r");
    await queue.put("job");
    await queue.run(callback);
  },
  "a listener": async (client, callback) => {
    const config = await ConfigWatcher.open(client, "/r", { default: 1 });
    config.on("change", callback);
    await config.set(2);
  },
};

const failAssertion = (): void => assert.equal(2, 1, "two leaders");

describe.each(Object.entries(services))("with the callback of %s", (_, service) => {
  const simulateProcess = (callback: () => void, options?: ConnectOptions, runs = 1): Promise<void> =>
    simulate({ seed: 7, runs }, async (world) => {
      const { connectString } = world.ensemble();
      world.process("service", async () => service(await connect(connectString, options), callback));
      await world.run("12s");
    });

  test("simulate() rejects with the seed and the assertion that fails in a process", async () => {
    await expect(simulateProcess(failAssertion)).rejects.toMatchObject({
      seed: 7,
      cause: { name: "AssertionError", actual: 2 },
      timeline: expect.stringContaining("service fails an assertion in a callback"),
    });
  });

  test("simulate() rejects if an assertion fails outside a process", async () => {
    const result = simulate({ seed: 7 }, async (world) => {
      void service(await connect(world.ensemble().connectString), failAssertion);
      await world.run("12s");
    });
    await expect(result).rejects.toMatchObject({ cause: { name: "AssertionError" } });
  });

  test("simulate() resolves and prints only the first error if the callback throws another error", async () => {
    using print = vi.spyOn(processLogger(), "error");
    const error = new Error("the database is down");
    const callback = vi.fn<() => void>(() => {
      throw error;
    });
    await simulateProcess(callback, {}, 2);
    expect(callback.mock.calls.length).toBeGreaterThan(1);
    expect(print.mock.calls).toEqual([[expect.any(String), { error }]]);
  });

  test("simulate() rejects if an assertion fails on a client with logger: false", async () => {
    const result = simulateProcess(failAssertion, { logger: false });
    await expect(result).rejects.toMatchObject({ cause: { name: "AssertionError" } });
  });

  test("simulate() rejects if an assertion fails on a client with a logger, which receives the error", async () => {
    const log = vi.fn<(message: string) => void>();
    const result = simulateProcess(failAssertion, { logger: { log, warn: log, error: log } });
    await expect(result).rejects.toMatchObject({ cause: { name: "AssertionError" } });
    expect(log).toHaveBeenCalledWith(expect.stringContaining("two leaders"));
  });

  test("simulate() resolves and prints nothing for another error on a client with the option logger", async () => {
    using print = vi.spyOn(processLogger(), "error");
    const callback = vi.fn<() => void>(() => {
      throw new Error("the database is down");
    });
    await simulateProcess(callback, { logger: testLogger({}) });
    expect(callback).toHaveBeenCalled();
    expect(print).not.toHaveBeenCalled();
  });
});
