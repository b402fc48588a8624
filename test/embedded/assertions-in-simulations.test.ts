import assert from "node:assert/strict";
import { ConfigWatcher } from "@quorate/config";
import { type Client, type ConnectOptions, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test, vi } from "vitest";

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
  const simulateProcess = (callback: () => void, options?: ConnectOptions): Promise<void> =>
    simulate({ seed: 7 }, async (world) => {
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

  test("simulate() resolves and prints nothing if the callback throws another error", async () => {
    using write = vi.spyOn(process.stderr, "write");
    const callback = vi.fn<() => void>(() => {
      throw new Error("the database is down");
    });
    await simulateProcess(callback);
    expect(callback).toHaveBeenCalled();
    expect(write).not.toHaveBeenCalled();
  });

  test("simulate() resolves if an assertion fails on a client with the option logger", async () => {
    const callback = vi.fn<() => void>(failAssertion);
    await simulateProcess(callback, { logger: false });
    expect(callback).toHaveBeenCalled();
  });
});
