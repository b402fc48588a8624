import { type Client, connect } from "@quorate/core";
import { pause } from "@quorate/core/internal";
import { setEnabled } from "@quorate/inspector/parts";
import { LeaderLatch } from "@quorate/leader";
import { decodeInstance, ServiceRegistry } from "@quorate/registry";
import { CountDownLatch } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { TrafficMeter } from "../support/network/traffic-meter.ts";
import { distantTransport } from "./support/distant-transport.ts";

const times = <T>(count: number, each: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, index) => each(index)));

/** The meter's clients are 20 ms away from the server. */
async function setUp(world: World) {
  const { connectString } = world.ensemble({ members: 1 });
  const meter = new TrafficMeter(distantTransport(20));
  return { meter, admin: await connect(connectString), open: () => meter.connect(connectString) };
}

function registerAll(client: Client, count: number) {
  const registry = new ServiceRegistry(client);
  return times(count, (index) => registry.register({ name: "orders", id: `${index}`, address: "pod.test", port: 80 }));
}

const drain = (client: Client, index: number) =>
  setEnabled(client, `/services/orders/${index}`, false, { mayBeLast: false }, {});

async function countEnabled(client: Client): Promise<number> {
  const paths = (await client.children("/services/orders")).map((name) => `/services/orders/${name}`);
  const entries = await Promise.all(paths.map(async (path) => decodeInstance(path, (await client.get(path)).data)));
  return entries.filter(({ enabled }) => enabled).length;
}

test("an operator's drain of one of many enabled instances sends eight requests", () =>
  simulate({ seed: 1 }, async (world) => {
    const { meter, admin, open } = await setUp(world);
    await registerAll(admin, 50);
    const operator = await open();
    expect((await meter.measure(() => drain(operator, 0))).requests).toBe(8);
  }));

test("the concurrent drains of 100 operators succeed with fewer than 60 requests each", () =>
  simulate({ seed: 1 }, async (world) => {
    const { meter, admin, open } = await setUp(world);
    await registerAll(admin, 200);
    const operators = await times(100, open);
    const { requests } = await meter.measure(() => Promise.all(operators.map(drain)));
    expect(await countEnabled(admin)).toBe(100);
    expect(requests).toBeLessThan(100 * 60);
  }));

test("the concurrent drains of all 30 instances leave one enabled", () =>
  simulate({ seed: 1 }, async (world) => {
    const { admin, open } = await setUp(world);
    await registerAll(admin, 30);
    const results = await Promise.allSettled((await times(30, open)).map(drain));
    const reason = { message: expect.stringContaining("the last enabled instance") };
    expect(results.filter(({ status }) => status === "rejected")).toMatchObject([{ reason }]);
    expect(await countEnabled(admin)).toBe(1);
  }));

test("proclaim() sends one request after the first call of a term", () =>
  simulate({ seed: 1 }, async (world) => {
    const { meter, open } = await setUp(world);
    await new LeaderLatch(await open(), "/leader").run(async (term) => {
      await term.proclaim("first");
      expect((await meter.measure(() => term.proclaim("second"))).requests).toBe(1);
    });
  }));

test("proclaim() rejects if another client has written a value since the term's last call", () =>
  simulate({ seed: 1 }, async (world) => {
    const { admin, open } = await setUp(world);
    await new LeaderLatch(await open(), "/leader").run(async (term) => {
      await term.proclaim("first");
      await admin.set("/leader", "a value");
      await expect(term.proclaim("second")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
    });
  }));

test("a later proclaim() that times out without a connection is not applied", () =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString);
    await new LeaderLatch(client, "/leader").run(async (term) => {
      await term.proclaim("first");
      ensemble.member(1).kill();
      await pause(50);
      await expect(term.proclaim("second", { timeoutMs: 300 })).rejects.toMatchObject({ outcome: "not-applied" });
      ensemble.member(1).start();
    });
  }));

test("the drains of instances that keep updating their payloads end within 8 s", () =>
  simulate({ seed: 1 }, async (world) => {
    const { admin, open } = await setUp(world);
    const busy = (await registerAll(admin, 20)).slice(0, 10);
    const operators = await times(10, open);
    let isDrained = false;
    const updates = busy.map(async (registration) => {
      for (let count = 0; !isDrained; count++) {
        await pause(-Math.log(1 - Math.random()) * 12);
        await registration.update({ payload: { count } });
      }
    });
    const start = world.now;
    await Promise.all(operators.map(drain));
    expect(world.now - start).toBeLessThan(8_000);
    isDrained = true;
    await Promise.all(updates);
  }));

test("countDown() sends four requests", () =>
  simulate({ seed: 1 }, async (world) => {
    const { meter, open } = await setUp(world);
    const latch = new CountDownLatch(await open(), "/latch", { count: 3 });
    await latch.count();
    expect((await meter.measure(() => latch.countDown())).requests).toBe(4);
  }));
