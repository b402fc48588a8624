import { connect, wireDriver } from "@quorate/core";
import { Semaphore } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { TrafficMeter } from "../../support/network/traffic-meter.ts";
import { sleep } from "../../support/sleep.ts";
import { distantTransport } from "../support/distant-transport.ts";
import { runs } from "../support/runs.ts";

const times = <T>(length: number, run: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

it("40 callers in ten clients, 10 ms away, get over 400 grants a second from 100 permits", () =>
  simulate(runs(1), async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    let grants = 0;
    await times(10, async () => {
      const client = await connect(connectString, { driver: wireDriver({ transport: distantTransport(10) }) });
      const semaphore = new Semaphore(client, "/limit", { limit: 100 });
      const end = world.now + 1_000;
      await times(4, async () => {
        for (; world.now < end; grants++) await semaphore.run(() => sleep(50));
      });
    });
    expect(grants).toBeGreaterThan(400);
  }));

it.for([
  { limit: 2, sizes: 1 },
  { limit: 5, sizes: 1 },
  { limit: 1_000, sizes: 1 },
  { limit: 100, sizes: 2 },
])("a backlog of 500 calls of $sizes sizes for $limit permits costs less than 7 kB for each", ({ limit, sizes }) =>
  simulate(runs(1), async (world) => {
    const meter = new TrafficMeter();
    const client = await meter.connect(world.ensemble({ members: 1 }).connectString);
    const semaphore = new Semaphore(client, "/limit", { limit });
    const call = (index: number): Promise<void> => semaphore.run(() => {}, { permits: 1 + (index % sizes) });
    const { bytes } = await meter.measure(() => times(500, call));
    expect(bytes / 500).toBeLessThan(7_000);
  }),
);

it.for([3, 10, 40])("each client's calls keep their order within a limit of %i, while directories vanish", (limit) =>
  simulate(runs(2), async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    ensemble.setEagerReaping(true);
    let inUse = 0;
    await times(3, async (distance) => {
      const driver = wireDriver({ transport: distantTransport(5 ** (distance + 1)) });
      const semaphore = new Semaphore(await connect(ensemble.connectString, { driver }), "/limit", { limit });
      const calls: Promise<void>[] = [];
      let latest = -1;
      for (let index = 0; index < 40; index++) {
        const permits = Math.random() < 0.2 ? 3 : 1;
        const hold = async (): Promise<void> => {
          expect((inUse += permits)).toBeLessThanOrEqual(limit);
          expect(index).toBeGreaterThan(latest);
          latest = index;
          await sleep(Math.random() * 100);
          inUse -= permits;
        };
        const running = semaphore.run(hold, { permits, timeoutMs: Math.random() < 0.5 ? 300 : undefined });
        calls.push(running.catch((error: unknown) => expect(error).toMatchObject({ code: "TIMEOUT" })));
        if (Math.random() < 0.6) await sleep(Math.random() < 0.1 ? 1_500 : Math.random() * 20);
      }
      await Promise.all(calls);
    });
  }),
);
