import { connect } from "@quorate/core";
import { type DiscoverOptions, type PickOptions, ServiceRegistry, weighted } from "@quorate/registry";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { testLogger } from "../../support/logger.ts";

interface Fleet {
  /** The number of instances. The load is that of four. */
  readonly count?: number;
  /** The fraction of the capacity that the calls need. */
  readonly load?: number;
  readonly options?: DiscoverOptions;
  readonly pick?: PickOptions;
  isBroken(port: number, atMs: number): boolean;
}

const workMs = 200;
const timeoutMs = 3_000;

/**
 * Returns the share of the calls that fail in the third and fourth minute. An instance works on one call at a time,
 * even if its caller has timed out.
 */
async function callFleet({ count = 4, load = 0.65, options, pick, isBroken }: Fleet) {
  let [calls, failed, pauses] = [0, 0, 0];
  await simulate({ seed: 1 }, async (world) => {
    const warn = (message: string): void => void (pauses += Number(message.includes("pausing ejection")));
    const logger = testLogger({ warn });
    await using client = await connect(world.ensemble({ members: 1 }).connectString, { logger });
    const registry = new ServiceRegistry(client);
    for (let port = 1; port <= count; port++) await registry.register({ name: "orders", address: "10.0.0.1", port });
    const orders = await registry.discover("orders", options);
    const busyUntil = new Map<number, number>();
    const gapMs = Math.round(workMs / 4 / load);
    for (let atMs = 0; atMs < 240_000; atMs += gapMs) {
      const isCounted = atMs >= 120_000;
      const running = orders.run(async ({ port = 0 }) => {
        if (isBroken(port, atMs)) throw new Error("status 500");
        const takesMs = Math.max(0, (busyUntil.get(port) ?? 0) - atMs) + workMs;
        busyUntil.set(port, atMs + takesMs);
        await world.run(Math.min(takesMs, timeoutMs));
        if (takesMs > timeoutMs) throw new Error("timed out");
      }, pick);
      running.catch(() => (failed += Number(isCounted)));
      calls += Number(isCounted);
      await world.run(gapMs);
    }
    await world.run(timeoutMs);
  });
  return { failedShare: failed / calls, pauses };
}

const outage: Fleet["isBroken"] = (_, atMs) => atMs >= 5_000 && atMs < 8_000;

test.for<[string, Partial<Fleet>]>([
  ["four instances", {}],
  ["a standby", { count: 5, options: { strategy: weighted(({ port }) => Number(port !== 5)) } }],
  ["a canary", { count: 5, pick: { filter: ({ port }) => port !== 5 } }],
])("run() recovers from a common outage after one pause, with %s", async ([, fleet]) => {
  const control = await callFleet({ ...fleet, isBroken: outage, options: { ...fleet.options, ejection: false } });
  expect(control).toEqual({ failedShare: 0, pauses: 0 });
  expect(await callFleet({ ...fleet, isBroken: outage })).toEqual({ failedShare: 0, pauses: 1 });
});

test("run() avoids a broken instance again after a common outage", async () => {
  const { failedShare } = await callFleet({
    load: 0.3,
    isBroken: (port, atMs) => port === 1 || outage(port, atMs / 5),
  });
  expect(failedShare).toBeLessThan(0.01);
});

test.for([2, 3, 4])("run() avoids the broken one of %i instances between repeated short outages", async (count) => {
  const { failedShare } = await callFleet({
    count,
    load: 0.2,
    isBroken: (port, atMs) => (port === 1 && atMs >= 10_000) || atMs % 60_000 >= 50_000,
  });
  // The outages take a sixth of the time. The broken instance gets its share of the calls for about as long again.
  expect(failedShare).toBeLessThan(1 / 6 + 1 / 4 / count);
});
