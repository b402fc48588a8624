import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";
import { type Fixture, slowSchema, withConfig } from "./fixture.ts";

/** Calls `set()` on a watcher whose schema needs 10 seconds for the value that it reads back. */
async function startSlowSet({ client, world }: Fixture, options: object) {
  let isWritten = false;
  const schema = slowSchema(() => (isWritten ? 10_000 : 1));
  const observer = await ConfigWatcher.open(client, "/app");
  observer.on("change", () => {
    isWritten = true;
  });
  const config = await ConfigWatcher.open(client, "/app", { schema });
  const startedAt = world.now;
  return { config, elapsedMs: config.set({ size: 2 }, options).then(() => world.now - startedAt) };
}

test.each([{}, { timeoutMs: 60_000 }])("set() with %j resolves after a slow schema has accepted the write", (options) =>
  withConfig(async (fixture) => {
    const { config, elapsedMs } = await startSlowSet(fixture, options);
    expect(await elapsedMs).toBeCloseTo(10_000, -3);
    expect(config.value).toEqual({ size: 2 });
  }),
);

test.each(["timeoutMs", "an abort", "close()", "an outage"])(
  "set() resolves without waiting for its write to be published after %s",
  (cause) =>
    withConfig(async (fixture) => {
      const stop = new AbortController();
      const options = cause === "timeoutMs" ? { timeoutMs: 1_000 } : { signal: stop.signal };
      const { config, elapsedMs } = await startSlowSet(fixture, options);
      await fixture.world.run(1_000);
      if (cause === "an abort") stop.abort();
      if (cause === "close()") await config.close();
      if (cause === "an outage") fixture.ensemble.stop(1);
      expect(await elapsedMs).toBeCloseTo(1_000, -3);
      expect([config.value, getEventListeners(stop.signal, "abort")]).toEqual([{ size: 1 }, []]);
    }),
);

test.each([
  [{}, {}],
  [{ default: 0 }, {}],
  [{ default: 0 }, { timeoutMs: 60_000 }],
  [{ history: 2 }, {}],
])("value has each set() with one-shot watches, the options %j and the limits %j", async (options, limits) => {
  const { server, open } = await zookeeperForTest({ version: "3.5.10" });
  const client = await open();
  // With a default, the first `set()` creates the znode.
  if (!("default" in options)) await client.create("/app", "0");
  await using config = await ConfigWatcher.open(client, "/app", options);
  server.delay(3);
  for (const value of [1, 2, 3]) {
    await config.set(value, limits);
    expect(config.value).toBe(value);
  }
});

test("set() rejects after close()", () =>
  withConfig(async ({ client }) => {
    const config = await ConfigWatcher.open(client, "/app");
    await config.close();
    await expect(config.set({ size: 2 })).rejects.toMatchObject({ code: "CLOSED", outcome: "not-applied" });
  }));
