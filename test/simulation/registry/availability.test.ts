import { type Client, connect } from "@quorate/core";
import {
  leastLoaded,
  random,
  roundRobin,
  type Service,
  ServiceRegistry,
  type Strategy,
  sticky,
  weighted,
} from "@quorate/registry";
import { type SimulatedEnsemble, simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test, vi } from "vitest";
import { ReadBatch } from "../../../packages/core/src/operations/read-batch.ts";
import { testLogger } from "../../support/logger.ts";

interface Stage {
  readonly world: World;
  readonly ensemble: SimulatedEnsemble;
  readonly writer: Client;
  readonly registry: ServiceRegistry;
  /** The details of each warning of the registry's client. */
  readonly warnings: readonly unknown[];
  add(id: string, fields?: object): Promise<unknown>;
}

const pathOf = (id: string): string => `/services/orders/${id}`;
const entryOf = (id: string, fields: object = {}): string =>
  JSON.stringify({ name: "orders", id, address: "h", port: 1, registrationTimeUTC: 1, ...fields });
const idsOf = ({ instances }: Service): string[] => instances.map(({ id }) => id).sort();
const stateOf = (service: Service): string =>
  `${service.source}${service.stale ? " stale" : ""}: ${idsOf(service).join()}`;

function staged(ids: readonly string[], play: (stage: Stage) => Promise<void>): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const patient = { connectTimeoutMs: 120_000, operationTimeoutMs: 120_000 };
    await using writer = await connect(ensemble.connectString, patient);
    const warnings: unknown[] = [];
    const logger = testLogger({ warn: (_: string, details?: unknown) => void warnings.push(details) });
    await using client = await connect(ensemble.connectString, { ...patient, logger });
    const add: Stage["add"] = (id, fields) => writer.create(pathOf(id), entryOf(id, fields), { parents: true });
    for (const id of ids) await add(id);
    await play({ world, ensemble, writer, registry: new ServiceRegistry(client), warnings, add });
  });
}

function eventsOf(service: Service): readonly string[] {
  const events: string[] = [];
  void (async () => {
    for await (const change of service.watch())
      if (change.type !== "snapshot") events.push(`${change.type} ${change.instance.id}`);
  })();
  return events;
}

describe("discover() with keepLastMs", () => {
  const options = { keepLastMs: 30_000 };

  test("keeps all instances without an event if they vanish together, until the time has passed", () =>
    staged(["a", "b", "c"], async ({ world, ensemble, registry }) => {
      const service = await registry.discover("orders", options);
      const plain = await registry.discover("orders");
      const events = eventsOf(service);
      ensemble.delete("/services");
      await world.run("29s");
      expect([stateOf(service), stateOf(plain), events]).toEqual(["kept stale: a,b,c", "server: ", []]);
      expect(service.pick()).toBeDefined();
      await world.run("2s");
      expect([stateOf(service), events.length, service.pick()]).toEqual(["server: ", 3, undefined]);
    }));

  test("keeps every instance of a burst of single deletions, but not one that left earlier", () => {
    const ids = Array.from({ length: 50 }, (_, index) => `i${index}`);
    return staged(["early", ...ids], async ({ world, writer, registry }) => {
      const service = await registry.discover("orders", options);
      await writer.delete(pathOf("early"));
      await world.run("3s");
      expect([service.stale, service.instances.length]).toEqual([false, 50]);
      for (const id of ids) {
        await writer.delete(pathOf(id));
        await world.run("200ms");
      }
      expect(stateOf(service)).toBe(`kept stale: ${ids.toSorted().join()}`);
    });
  });

  test("does not keep drained instances, even if the drain was never readable", () =>
    staged(["a", "b", "c"], async ({ world, writer, registry }) => {
      const service = await registry.discover("orders", options);
      await writer.set(pathOf("a"), entryOf("a", { enabled: false }));
      await world.run("100ms");
      await writer
        .transaction()
        .set(pathOf("b"), entryOf("b", { enabled: false }))
        .delete(pathOf("b"))
        .commit();
      await writer.delete("/services", { recursive: true });
      await world.run("1s");
      expect(stateOf(service)).toBe("kept stale: c");
    }));

  test("keeps nothing if the last instance is drained", () =>
    staged(["a", "b"], async ({ world, writer, registry }) => {
      const service = await registry.discover("orders", options);
      await writer.delete(pathOf("a"));
      await writer.set(pathOf("b"), entryOf("b", { enabled: false }));
      await world.run("1s");
      expect([stateOf(service), service.pick()]).toEqual(["server: b", undefined]);
    }));

  test.each([
    ["a new instance", "new", {}],
    ["a restarted instance", "a", { registrationTimeUTC: 2 }],
  ])("drops the kept instances if %s registers first", (_, id, fields) =>
    staged(["a", "b"], async ({ world, ensemble, registry, add }) => {
      const service = await registry.discover("orders", options);
      ensemble.delete("/services");
      await world.run("1s");
      await add(id, fields);
      await world.run("1s");
      expect(stateOf(service)).toBe(`server: ${id}`);
    }),
  );

  test("keeps the other instances if a kept one returns first, until they have returned too", () =>
    staged(["a", "b", "c"], async ({ world, ensemble, registry, add }) => {
      const service = await registry.discover("orders", options);
      ensemble.delete("/services");
      await world.run("1s");
      await add("a");
      await add("new");
      await add("b", { enabled: false });
      await world.run("1s");
      expect(stateOf(service)).toBe("kept stale: a,b,c,new");
      expect(service.instances.find(({ id }) => id === "b")?.enabled).toBe(false);
      await add("c");
      await world.run("1s");
      expect(stateOf(service)).toBe("server: a,b,c,new");
    }));

  test.each([
    [
      "forgets the oldest removed instance for a new one",
      "delete a, delete b, add d, delete c, delete d",
      "kept stale: b,c,d",
    ],
    [
      "forgets no removed instance for one that returns",
      "delete a, delete b, add b, delete b, delete c",
      "kept stale: a,b,c",
    ],
    ["forgets no removed instance after an update", "delete a, update b, delete b, delete c", "kept stale: a,b,c"],
    [
      "forgets no removed instance for a disabled one",
      "delete a, addDisabled d, delete b, delete c",
      "kept stale: a,b,c,d",
    ],
    [
      "does not extend a burst after an update",
      "delete a, wait 2, update b, wait 2, delete b, delete c",
      "kept stale: b,c",
    ],
    [
      "does not extend a burst after an addition",
      "delete a, wait 2, addDisabled d, wait 2, delete b, delete c",
      "kept stale: b,c,d",
    ],
    ["keeps the instances if only a drained one remains", "drain c, delete a, delete b", "kept stale: a,b,c"],
    ["keeps nothing if the last instance leaves after a drain", "delete a, delete b, drain c, delete c", "server: "],
    [
      "keeps nothing if one transaction drains and deletes the last instance",
      "delete a, delete b, drainAndDelete c",
      "server: ",
    ],
    [
      "restarts the time of an instance that vanishes again",
      "delete a, delete b, delete c, add a, wait 20, delete a, wait 15",
      "kept stale: a",
    ],
  ])("%s", (_, steps, expected) =>
    staged(["a", "b", "c"], async ({ world, writer, registry, add }) => {
      const service = await registry.discover("orders", options);
      const disabled = { enabled: false };
      const actions: Record<string, (argument: string) => Promise<unknown>> = {
        add,
        addDisabled: (id) => add(id, disabled),
        update: (id) => writer.set(pathOf(id), entryOf(id, { port: 2 })),
        drain: (id) => writer.set(pathOf(id), entryOf(id, disabled)),
        delete: (id) => writer.delete(pathOf(id)),
        drainAndDelete: (id) => writer.transaction().set(pathOf(id), entryOf(id, disabled)).delete(pathOf(id)).commit(),
        wait: (seconds) => world.run(Number(seconds) * 1_000),
      };
      for (const [name = "", argument = ""] of steps.split(", ").map((step) => step.split(" "))) {
        await (actions[name] ?? expect.fail(`unknown action ${name}`))(argument);
        await world.run("100ms");
      }
      expect(stateOf(service)).toBe(expected);
    }),
  );

  test.each([
    [
      "recognizes a sequential instance under another path",
      { serviceType: "DYNAMIC_SEQUENTIAL" },
      "a2",
      "kept stale: a,b",
    ],
    ["treats a non-sequential instance under another path as new", {}, "a2", "server: a"],
    [
      "treats an instance without a registration time as restarted",
      { registrationTimeUTC: undefined },
      "a",
      "server: a",
    ],
  ])("%s", (_, fields, name, expected) =>
    staged([], async ({ world, ensemble, registry, add }) => {
      for (const id of ["a", "b"]) await add(id, fields);
      const service = await registry.discover("orders", options);
      ensemble.delete("/services");
      await world.run("1s");
      await add(name, { ...fields, id: "a" });
      await world.run("1s");
      expect(stateOf(service)).toBe(expected);
    }),
  );

  test("warns once when it keeps instances, and once with the number that did not return", () =>
    staged(["a", "b", "c"], async ({ world, ensemble, registry, warnings, add }) => {
      await registry.discover("orders", options);
      await registry.discover("orders");
      ensemble.delete("/services");
      await world.run("1s");
      expect(warnings).toHaveLength(1);
      await add("a");
      await world.run("60s");
      expect(warnings.slice(1)).toMatchObject([{ dropped: 2 }]);
    }));

  test("lists a sequential instance once after it has returned under another path", () =>
    staged([], async ({ world, ensemble, writer, registry }) => {
      await new ServiceRegistry(writer).register({
        name: "orders",
        id: "a",
        address: "h",
        serviceType: "DYNAMIC_SEQUENTIAL",
      });
      const service = await registry.discover("orders", options);
      ensemble.delete("/services");
      await world.run("5s");
      expect(stateOf(service)).toBe("server: a");
    }));

  test("keeps the instances after the ensemble is restored from an empty backup", () =>
    staged([], async ({ world, ensemble, registry, add }) => {
      const backup = ensemble.snapshot();
      for (const id of ["a", "b"]) await add(id);
      const service = await registry.discover("orders", { keepLastMs: 300_000 });
      ensemble.restore(backup);
      await world.run("120s");
      expect(stateOf(service)).toBe("kept stale: a,b");
    }));
});

describe("discover() with warmUpMs", () => {
  const options = { warmUpMs: 100_000 };

  function shareOf(service: Service, id: string): number {
    let count = 0;
    for (let index = 0; index < 4_000; index++) {
      const picked = service.pick({ key: String(index) }) ?? expect.fail("no instance");
      service.report(picked, "success");
      if (picked.id === id) count++;
    }
    return count / 4_000;
  }

  test.each<[string, Strategy]>([
    ["roundRobin()", roundRobin()],
    ["random()", random()],
    ["weighted()", weighted(() => 5)],
    ["leastLoaded()", leastLoaded()],
    ["a custom strategy", (candidates, context) => Math.floor(context.random.float() * candidates.length)],
  ])("ramps up a new instance's share under %s, whatever its clock says", (_, strategy) =>
    staged([], async ({ world, registry, add }) => {
      await add("old", { registrationTimeUTC: Date.now() + 1e9 });
      const service = await registry.discover("orders", { ...options, strategy });
      await add("new");
      await world.run("100ms");
      expect(shareOf(service, "new")).toBeLessThan(0.03);
      await world.run("50s");
      expect(shareOf(service, "new")).toBeCloseTo(1 / 3, 1);
      await world.run("50s");
      expect(shareOf(service, "new")).toBeCloseTo(1 / 2, 1);
    }),
  );

  test.each<[string, Strategy]>([
    ["sticky()", sticky()],
    ["a custom hash", (candidates, { key }) => Number(key) % candidates.length],
  ])("does not move keys under %s", (_, strategy) =>
    staged(["old"], async ({ world, registry, add }) => {
      const service = await registry.discover("orders", { ...options, strategy });
      const plain = await registry.discover("orders", { strategy });
      await add("new");
      await world.run("100ms");
      const ownersIn = (view: typeof plain) =>
        Array.from({ length: 1_000 }, (_key, i) => view.pick({ key: `${i}` })?.id);
      expect(ownersIn(service)).toEqual(ownersIn(plain));
      expect(new Set(ownersIn(service))).toEqual(new Set(["old", "new"]));
    }),
  );

  test("shares picks evenly if all instances are new, and picks a new one that alone passes the filter", () =>
    staged([], async ({ world, registry, add }) => {
      const service = await registry.discover("orders", options);
      await Promise.all([add("a"), add("b")]);
      await world.run("100ms");
      expect(shareOf(service, "a")).toBe(0.5);
      await world.run("100s");
      await add("c");
      await world.run("100ms");
      expect(service.pick({ filter: ({ id }) => id === "c" })?.id).toBe("c");
    }));

  test("warms up an instance after a drain or a restart, but not after an update or a lost session", () =>
    staged(["a", "b"], async ({ world, writer, registry, add }) => {
      const service = await registry.discover("orders", options);
      const shareAfter = async (...steps: (() => Promise<unknown>)[]): Promise<number> => {
        await world.run("100s");
        for (const step of steps) await step().then(() => world.run("100ms"));
        return Math.round(shareOf(service, "b") * 10) / 10;
      };
      const set = (fields: object) => () => writer.set(pathOf("b"), entryOf("b", fields));
      const remove = () => writer.delete(pathOf("b"));
      expect(await shareAfter(set({ port: 2 }))).toBe(0.5);
      expect(await shareAfter(remove, () => add("b"))).toBe(0.5);
      expect(await shareAfter(set({ enabled: false }), set({}))).toBe(0);
      expect(await shareAfter(remove, () => add("b", { registrationTimeUTC: 2 }))).toBe(0);
    }));
});

describe("discover()", () => {
  test.each([
    [100, "without a read", 0],
    [3, "after a read", 1],
  ])("of %i instances applies a deletion %s", (count, _, reads) =>
    staged(
      Array.from({ length: count }, (__, index) => `i${index}`),
      async ({ world, writer, registry }) => {
        const service = await registry.discover("orders");
        const before = service.instances;
        using add = vi.spyOn(ReadBatch.prototype, "add");
        await writer.delete(pathOf("i0"));
        await world.run("100ms");
        expect([before.length, service.instances.length, add.mock.calls.length]).toEqual([count, count - 1, reads]);
      },
    ),
  );
});
