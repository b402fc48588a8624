import { type Client, connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { sleep } from "../../../../test/support/sleep.ts";
import { DubboRegistry } from "../../src/dubbo.ts";
import type { DiscoverOptions, Service, ServiceInstance, Strategy } from "../../src/index.ts";
import { random, roundRobin, ServiceRegistry, sticky, weighted } from "../../src/index.ts";

const ejectionMs = 30_000;
const timeoutMs = 10_000;
const callsPerSecond = 10;
/** The calls that one of three instances gets during one timeout. */
const fullShare = (callsPerSecond * timeoutMs) / 1_000 / 3;

interface Outcome {
  readonly takesMs: number;
  readonly fails?: boolean;
}

const hangs: Outcome = { takesMs: timeoutMs, fails: true };
const fails: Outcome = { takesMs: 0, fails: true };
const works: Outcome = { takesMs: 20 };
const isSlow: Outcome = { takesMs: 5_000 };

async function openOrders(client: Client, options: DiscoverOptions): Promise<Service> {
  const registry = new ServiceRegistry(client);
  for (const port of [1, 2, 3]) await registry.register({ name: "orders", address: "10.0.0.1", port });
  return registry.discover("orders", options);
}

async function openDubbo(client: Client, options: DiscoverOptions): Promise<Service> {
  const dubbo = new DubboRegistry(client);
  for (const port of [1, 2, 3]) await dubbo.register({ name: "demo.Orders", address: "10.0.0.1", port });
  return (await dubbo.discover("demo.Orders", options)) as Service;
}

/** Calls `use` when the ejection of the instance at port 1 has just ended. */
async function afterEjection(
  options: DiscoverOptions,
  use: (view: Service, returned: ServiceInstance) => void | Promise<void>,
  open = openOrders,
): Promise<void> {
  await simulate({ seed: 1 }, async (world) => {
    await using client = await connect(world.ensemble({ members: 1 }).connectString, { logger: false });
    const view = await open(client, options);
    const returned = view.instances.find(({ port }) => port === 1) ?? expect.fail("not registered");
    for (let failure = 0; failure < 5; failure++) view.report(returned, "failure");
    await sleep(ejectionMs);
    await use(view, returned);
  });
}

interface Load {
  readonly forMs: number;
  /** The outcome of a call to the instance at port 1. */
  readonly returned: Outcome;
  readonly others?: Outcome;
  /** With `everything`, the caller uses `run()`. Otherwise it uses `pick()`. */
  readonly reports?: "everything" | "failures" | "nothing";
}

/** Makes calls at a steady rate, and returns how many of them the instance at port 1 got. */
async function callsToReturned(view: Service, load: Load): Promise<number> {
  const { forMs, returned, others = works, reports = "everything" } = load;
  let count = 0;
  const call = async ({ port }: ServiceInstance): Promise<void> => {
    if (port === 1) count++;
    const outcome = port === 1 ? returned : others;
    await sleep(outcome.takesMs);
    if (outcome.fails === true) throw new Error("the call failed");
  };
  const pickAndCall = async (): Promise<void> => {
    const instance = view.pick() ?? expect.fail("no instance");
    await call(instance).catch(() => {
      if (reports === "failures") view.report(instance, "failure");
    });
  };
  for (let atMs = 0; atMs < forMs; atMs += 1_000 / callsPerSecond) {
    void (reports === "everything" ? view.run(call).catch(() => {}) : pickAndCall());
    await sleep(1_000 / callsPerSecond);
  }
  return count;
}

test("pick() prefers a busy instance on trial to healthy ones with weight 0", () =>
  afterEjection({ strategy: weighted(({ port }) => (port === 1 ? 1 : 0)) }, (view) => {
    const ports = Array.from({ length: 20 }, () => view.pick()?.port);
    expect(new Set(ports)).toEqual(new Set([1]));
  }));

describe.for<[string, () => Strategy]>([
  ["roundRobin()", roundRobin],
  ["random()", random],
  ["weighted()", () => weighted(() => 1)],
])("after an ejection, with %s", ([, strategy]) => {
  const options = { strategy: strategy() };

  test("run() sends one call to an instance that still hangs, after each ejection", () =>
    afterEjection(options, async (view) => {
      expect(await callsToReturned(view, { forMs: 2 * ejectionMs, returned: hangs })).toBe(1);
      expect(await callsToReturned(view, { forMs: 2 * ejectionMs, returned: hangs })).toBe(1);
    }));

  test("a view of Dubbo's providers sends one call to a provider that still hangs", () =>
    afterEjection(
      options,
      async (view) => expect(await callsToReturned(view, { forMs: timeoutMs, returned: hangs })).toBe(1),
      openDubbo,
    ));

  test("run() gives an instance its full share once a call has succeeded", () =>
    afterEjection(options, async (view) => {
      expect(await callsToReturned(view, { forMs: isSlow.takesMs, returned: isSlow })).toBe(1);
      expect(await callsToReturned(view, { forMs: timeoutMs, returned: isSlow })).toBeGreaterThan(fullShare / 2);
    }));

  test("run() begins another trial for an instance that recovers, fails and then hangs", () =>
    afterEjection(options, async (view) => {
      await callsToReturned(view, { forMs: 2_000, returned: works });
      expect(await callsToReturned(view, { forMs: 20_000, returned: fails })).toBe(5);
      expect(await callsToReturned(view, { forMs: ejectionMs, returned: hangs })).toBe(1);
    }));

  test("run() gives an instance on trial its share if all instances are slow", () =>
    afterEjection(options, async (view, returned) => {
      view.report(returned, "failure");
      const slow = { takesMs: 2 * timeoutMs };
      expect(await callsToReturned(view, { forMs: 2 * ejectionMs, returned: slow, others: slow })).toBe(0);
      expect(await callsToReturned(view, { forMs: timeoutMs, returned: slow, others: slow })).toBeGreaterThan(
        fullShare / 2,
      );
    }));

  test.for(["failures", "nothing"] as const)("pick() gives an instance its share if the caller reports %s", (reports) =>
    afterEjection(options, async (view) => {
      expect(await callsToReturned(view, { forMs: timeoutMs, returned: works, reports })).toBeGreaterThan(
        fullShare / 2,
      );
    }),
  );

  test("the trial ends after ejectionMs if its call is never reported", () =>
    afterEjection(options, async (view) => {
      view.pick({ filter: ({ port }) => port === 1 });
      expect(await callsToReturned(view, { forMs: ejectionMs, returned: works })).toBe(0);
      expect(await callsToReturned(view, { forMs: timeoutMs, returned: works })).toBeGreaterThan(fullShare / 2);
    }));

  test("calls from before the ejection that were never reported do not count as trial calls", () =>
    afterEjection(options, async (view, returned) => {
      for (let call = 0; call < 3; call++) view.pick({ filter: ({ port }) => port === 1 });
      view.report(returned, "failure");
      await sleep(2 * ejectionMs);
      expect(await callsToReturned(view, { forMs: timeoutMs, returned: hangs })).toBe(1);
    }));

  test("another instance can be ejected during a trial, and pick() prefers the instance on trial to it", () =>
    afterEjection(options, (view) => {
      view.pick({ filter: ({ port }) => port === 1 });
      const broken = view.instances.find(({ port }) => port === 2) ?? expect.fail("not registered");
      for (let failure = 0; failure < 5; failure++) view.report(broken, "failure");
      const ports = Array.from({ length: 20 }, () => view.pick({ filter: ({ port }) => port !== 3 })?.port);
      expect(new Set(ports)).toEqual(new Set([1]));
    }));

  test("pick() returns an instance on trial if no other passes the filter", () =>
    afterEjection(options, (view) => {
      const ports = Array.from({ length: 3 }, () => view.pick({ filter: ({ port }) => port === 1 })?.port);
      expect(ports).toEqual([1, 1, 1]);
    }));
});

test("sticky() keeps a key on an instance whose ejection has just ended", () =>
  afterEjection({ strategy: sticky() }, (view) => {
    const portsOfKeys = () => Array.from({ length: 30 }, (_, key) => view.pick({ key: `${key}` })?.port);
    const first = portsOfKeys();
    expect(first.filter((port) => port === 1).length).toBeGreaterThan(1);
    expect(portsOfKeys()).toEqual(first);
  }));

test("a custom strategy is called once for each pick, and may choose an instance whose ejection has just ended", () => {
  let calls = 0;
  const strategy: Strategy = (candidates) => {
    calls++;
    return candidates.findIndex(({ port }) => port === 1);
  };
  return afterEjection({ strategy }, (view) => {
    expect([view.pick()?.port, view.pick()?.port, calls]).toEqual([1, 1, 2]);
  });
});
