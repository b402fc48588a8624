import { setTimeout as sleep } from "node:timers/promises";
import { type SimulateOptions, simulate, type World } from "@quorate/testing/simulation";
import { expect, test, vi } from "vitest";

const invalid = (text: string): unknown =>
  expect.objectContaining({ code: "INVALID_ARGUMENT", message: expect.stringContaining(text) });

test.each(["run", "startTime", "timeoutMs"])("simulate() rejects the unknown option %s", async (name) => {
  const scenario = vi.fn<() => void>();
  await expect(simulate({ [name]: 500 } as SimulateOptions, scenario)).rejects.toEqual(invalid(name));
  expect(scenario).not.toHaveBeenCalled();
});

test("faults() throws for an unknown option", () =>
  simulate({ seed: 1 }, (world) => {
    const options = { every: "1s", kind: "deletes" } as const;
    expect(() => world.faults(options)).toThrow(invalid("kind"));
  }));

test.each<[string, (world: World) => Promise<unknown>]>([
  ["directly", (world) => world.run("1m")],
  ["with then()", (world) => world.run("1m").then(() => {})],
  ["in a helper", async (world) => await world.run("1m")],
])("simulate() rejects if its callback calls world.run() %s and does not await it", async (_, wait) => {
  await expect(simulate({ seed: 1 }, (world) => void wait(world))).rejects.toMatchObject({
    cause: invalid('world.run("1m") was pending: await it'),
  });
});

test("simulate() resolves while a process waits with world.run()", async () => {
  const simulation = simulate({ seed: 1 }, async (world) => {
    world.process("service", () => world.run("1m"));
    await world.run("1s");
  });
  await expect(simulation).resolves.toBeUndefined();
});

test("simulate() resolves after a world.run() has lost a race", async () => {
  const simulation = simulate({ seed: 1 }, (world) =>
    Promise.race([sleep(1_000), world.run("1m"), world.run("1m").then(() => "late")]),
  );
  await expect(simulation).resolves.toBeUndefined();
});

test.each(["10s", "20s"] as const)("faults() throws after 20 s if until is %s", (until) =>
  simulate({ seed: 1 }, async (world) => {
    await world.run("20s");
    expect(() => world.faults({ until })).toThrow(invalid("counts from the start of the world"));
  }),
);

test("partition() throws for an unknown member", () =>
  simulate({ seed: 1 }, (world) => {
    const ensemble = world.ensemble();
    expect(() => ensemble.partition([1, 4])).toThrow(invalid("from 1 to 3, got 4"));
    expect(() => ensemble.partition([0])).toThrow(invalid("got 0"));
  }));

test.each([[[]], [[1, 2, 3]], [[3, 1, 1, 2]]])("partition(%j) throws, because it separates no members", (ids) =>
  simulate({ seed: 1 }, (world) => {
    const ensemble = world.ensemble();
    expect(() => ensemble.partition(ids)).toThrow(invalid("call heal()"));
    ensemble.partition([1, 1, 2]);
  }),
);

test.each(["clock-steps", "crash-loops"] as const)("faults() throws for %s if processes is empty", (kind) =>
  simulate({ seed: 1 }, (world) => {
    expect(() => world.faults({ kinds: ["outages", kind], processes: [] })).toThrow(invalid(kind));
    // The default includes the processes that start later.
    world.faults({ kinds: [kind] });
  }),
);

test.each([1, 3])("faults() with no processes injects outages only into the %i servers", (members) =>
  simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members });
    const kill = vi.spyOn(ensemble, "kill");
    const main = vi.fn<() => void>();
    world.process("spared", main);
    world.faults({ processes: [], every: "1s" });
    await world.run("1m");
    expect(kill).toHaveBeenCalled();
    expect(main).toHaveBeenCalledOnce();
  }),
);
