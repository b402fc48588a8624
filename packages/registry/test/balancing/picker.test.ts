import type { Logger } from "@quorate/core";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { InstanceStats, resolvedPolicy } from "../../src/balancing/ejection.ts";
import { type InstanceFilter } from "../../src/balancing/filter.ts";
import { Picker } from "../../src/balancing/picker.ts";
import { leastLoaded, random, roundRobin, type Strategy, sticky, weighted } from "../../src/balancing/strategies.ts";
import type { ServiceInstance } from "../../src/entry/service-instance.ts";
import { seeded } from "../support/contexts.ts";
import { instance, instances } from "../support/instances.ts";

type Payload = { readonly zone: string; readonly weight: number };

/** Instances that count their property reads. */
function counted(count: number): { readonly all: readonly ServiceInstance<Payload>[]; reads(): number } {
  let reads = 0;
  const handler: ProxyHandler<ServiceInstance<Payload>> = {
    get(target, key, receiver) {
      reads++;
      return Reflect.get(target, key, receiver);
    },
  };
  const all = Array.from({ length: count }, (_, index) => {
    const payload = { zone: index % 2 === 0 ? "a" : "b", weight: index % 3 };
    return new Proxy(instance<Payload>(`${index}`, { payload }), handler);
  });
  return {
    all,
    reads: () => {
      const before = reads;
      reads = 0;
      return before;
    },
  };
}

const errors: string[] = [];
const logger: Logger = testLogger({ error: (message) => errors.push(message) });

function pickerOf<P>(strategy: Strategy<P>, all: readonly ServiceInstance<P>[], outliers = 0) {
  const records = new InstanceStats(resolvedPolicy({ failures: 1 }));
  const paths = all.map(({ path }) => path);
  for (const path of paths.slice(0, outliers)) records.reported(path, "failure", paths, performance.now());
  const picker = new Picker<P>({ strategy, records, random: seeded(1), logger });
  const enabled = { instances: all, paths };
  return (filter?: InstanceFilter<P>, key?: string) => picker.pick(enabled, { filter, key });
}

const strategies: Readonly<Record<string, () => Strategy<Payload>>> = {
  roundRobin,
  random,
  sticky,
  leastLoaded,
  weighted: () => weighted(({ payload }) => payload.weight),
};

describe("pick() with many instances", () => {
  describe.each(Object.keys(strategies).filter((name) => name !== "weighted"))("%s", (name) => {
    it.each([
      ["no filter", (): undefined => undefined],
      ["a new criteria object for each pick", () => ({ zone: "a" })],
      ["a new predicate for each pick", () => (each: ServiceInstance<Payload>) => each.payload.zone === "a"],
    ])("with %s, reads a bounded number of instances out of 500 or 5,000, some of them ejected", (_, filter) => {
      const perPick = [500, 5_000].map((count) => {
        const { all, reads } = counted(count);
        const pick = pickerOf(strategies[name]!(), all, 100);
        pick(filter(), "key 0");
        reads();
        for (let i = 0; i < 200; i++) {
          const picked = pick(filter(), `key ${i % 10}`);
          expect(picked?.path).toBeDefined();
          if (filter() !== undefined) expect(picked?.payload.zone).toBe("a");
        }
        return reads() / 200;
      });
      // A full scan would take at least 500 reads.
      for (const readsPerPick of perPick) expect(readsPerPick).toBeLessThan(300);
    });
  });

  it.each(["roundRobin", "random"])("%s reads a bounded number of instances while some are on trial", (name) => {
    const { all, reads } = counted(1_000);
    const paths = all.map(({ path }) => path);
    const onTrial = paths.slice(0, 400);
    const records = new InstanceStats(resolvedPolicy({ failures: 1, ejectionMs: 300_000 }));
    for (const path of onTrial) records.reported(path, "failure", paths, 0);
    const clock = vi.spyOn(performance, "now").mockReturnValue(300_000);
    onTestFinished(() => clock.mockRestore());
    for (const path of onTrial) records.picked(path);
    const picker = new Picker<Payload>({ strategy: strategies[name]!(), records, random: seeded(1), logger });
    const enabled = { instances: all, paths };
    const pickAndReport = (): string => {
      const path = picker.pick(enabled, {})?.path ?? expect.fail("no instance");
      records.reported(path, "success", paths, performance.now());
      return path;
    };
    for (let i = 0; i < 700; i++) pickAndReport();
    reads();
    const picked = Array.from({ length: 200 }, pickAndReport);
    expect(picked.filter((path) => onTrial.includes(path))).toEqual([]);
    expect(reads() / 200).toBeLessThan(300);
  });

  it("roundRobin() picks each instance once per round, even with filtered picks in between", () => {
    const { all } = counted(200);
    const pick = pickerOf(roundRobin(), all);
    const filtered = Array.from({ length: 50 }, () => pick({ zone: "a" })?.id);
    const rest = Array.from({ length: 150 }, () => pick()?.id);
    expect(new Set([...filtered, ...rest]).size).toBe(200);
    expect(new Set(Array.from({ length: 200 }, () => pick()?.id)).size).toBe(200);
  });

  it("weighted() picks in proportion to the weights, also with a filter and after weights change", () => {
    const weights = new Map<string, number>([
      ["instance-7", 1],
      ["instance-70", 3],
    ]);
    const pick = pickerOf(
      weighted(({ id }) => weights.get(id) ?? 0),
      instances(100),
    );
    const share = (id: string, filter?: InstanceFilter): number =>
      Array.from({ length: 2_000 }, () => pick(filter)).filter((picked) => picked?.id === id).length / 2_000;
    expect(share("instance-70")).toBeCloseTo(0.75, 1);
    expect(share("instance-7", ({ id }) => id !== "instance-70")).toBe(1);
    weights.set("instance-70", 0).set("instance-9", 1);
    expect([share("instance-70"), share("instance-9")]).toEqual([0, expect.closeTo(0.5, 1)]);
  });

  it.for([0, 10])("weighted() applies a weight of 0 from the next pick, with %i instances ejected", (ejected) => {
    const all = Array.from({ length: 300 }, (_, i) => instance(`${i}`, { payload: { zone: "a", side: i % 2 } }));
    for (const filter of [undefined, { zone: "a" }, () => true]) {
      let side = 0;
      const strategy = weighted<{ zone: string; side: number }>(({ payload }) => Number(payload.side === side));
      const pick = pickerOf(strategy, all, ejected);
      for (let step = 0; step < 20; step++) {
        side = 1 - side;
        for (let call = 0; call < 10; call++) expect(pick(filter)?.payload.side).toBe(side);
      }
    }
  });

  it("weighted() calls a filter function only until an instance passes", () => {
    const filter = vi.fn(() => true);
    expect(pickerOf(strategies["weighted"]!(), counted(300).all)(filter)).toBeDefined();
    expect(filter).toHaveBeenCalledOnce();
  });

  it("sticky() with a filter picks the same instance as from a prefiltered list", () => {
    const all = instances(100);
    const pick = pickerOf(sticky(), all);
    for (let i = 0; i < 50; i++) {
      const matches = ({ id }: ServiceInstance): boolean => (id.charCodeAt(id.length - 1) + i) % 3 === 0;
      const alone = pickerOf(sticky(), all.filter(matches))(undefined, `${i}`);
      expect(alone).toBeDefined();
      expect(pick(matches, `${i}`)).toBe(alone);
    }
  });

  it("every strategy finds the only instance that a predicate accepts", () => {
    for (const strategy of Object.values(strategies)) {
      const { all } = counted(300);
      const pick = pickerOf(strategy(), all);
      expect(pick(({ id }) => id === "299")?.id).toBe("299");
      expect(pick(() => false)).toBeUndefined();
    }
  });

  it("a custom strategy gets all candidates, in the same array until something changes", () => {
    const lists = new Set<unknown>();
    const own: Strategy = (candidates) => {
      lists.add(candidates);
      return candidates.length - 1;
    };
    const pick = pickerOf(own, instances(100), 10);
    for (let i = 0; i < 5; i++) expect(pick()?.id).toBe("instance-99");
    expect([...lists].map((list) => (list as unknown[]).length)).toEqual([90]);
    expect(pick(({ id }) => id < "instance-2")?.id).toBe("instance-19");
  });
});

describe.each([4, 100])("pick() with weighted() and %i instances", (count) => {
  /** The first instance is ejected. Instances after the given weights have weight 0. */
  function picksOf(weights: number[]) {
    const all = Array.from({ length: count }, (_, i) => instance(`${i}`, { payload: { zone: i < 2 ? "a" : "b" } }));
    const pick = pickerOf<unknown>(
      weighted(({ id }) => weights[Number(id)] ?? 0),
      all,
      1,
    );
    return (filter?: InstanceFilter) => [...new Set(Array.from({ length: 50 }, () => pick(filter)?.id))];
  }

  it("prefers an ejected instance to one with weight 0", () => {
    for (const filter of [undefined, { zone: "a" }, () => true]) expect(picksOf([1])(filter)).toEqual(["0"]);
    expect(picksOf([1, 0, 1])({ zone: "a" })).toEqual(["0"]);
  });

  it("returns undefined if the filter rejects all instances with a positive weight", () => {
    expect(picksOf([1])({ zone: "b" })).toEqual([undefined]);
    expect(picksOf([1])(({ id }) => id !== "0")).toEqual([undefined]);
  });

  it("returns undefined if the filter passes only weights of 0 and no instance is ejected", () => {
    const all = Array.from({ length: count }, (_, i) => instance(`${i}`));
    const pick = pickerOf<unknown>(
      weighted(({ id }) => (id === "0" ? 1 : 0)),
      all,
    );
    expect(pick(({ id }) => id !== "0")).toBeUndefined();
  });

  it("returns undefined if all weights are 0", () => {
    for (const filter of [undefined, { zone: "a" }, () => true]) expect(picksOf([])(filter)).toEqual([undefined]);
  });

  it("moves to another instance without a failed pick when the only positive weight moves", () => {
    for (const ejected of [0, 1]) {
      let active = "instance-1";
      const pick = pickerOf(
        weighted(({ id }) => Number(id === active)),
        instances(count),
        ejected,
      );
      for (let step = 1; step < count; step++) {
        active = `instance-${count - step}`;
        expect(pick()?.id).toBe(active);
      }
    }
  });

  it("picks an instance only while its changing weight is positive", () => {
    const weights = [1, 0];
    const picks = picksOf(weights);
    for (const weight of [0, 1, 0]) {
      weights[1] = weight;
      expect(picks()).toEqual([weight === 0 ? "0" : "1"]);
    }
  });
});

describe("pick() when an application callback throws", () => {
  const failing = (): never => {
    throw new Error("broken");
  };

  it("logs a strategy's error and picks a random instance", () => {
    errors.length = 0;
    expect(pickerOf(failing, instances(3))()).toBeDefined();
    expect(pickerOf(weighted(failing), instances(100))(() => true)).toBeDefined();
    expect(errors).toContain("the strategy failed");
  });

  it("logs a filter's error once per pick and skips the instance", () => {
    errors.length = 0;
    const pick = pickerOf(roundRobin(), instances(3));
    expect(pick(failing)).toBeUndefined();
    expect(errors).toEqual(["the filter passed to pick() threw an error"]);
    expect(pick(({ id }) => (id === "instance-1" ? true : failing()))?.id).toBe("instance-1");
    expect(pick({ payload: failing })).toBeUndefined();
  });
});

it("pick() with a filter finds an instance after each switch of the weights between two sides", () => {
  const all = Array.from({ length: 100 }, (_, index) =>
    instance(`${index}`, { payload: { side: index < 50 ? 0 : 1, zone: index % 50 === 49 ? "b" : "a" } }),
  );
  let side = 0;
  const pick = pickerOf(
    weighted<{ side: number; zone: string }>(({ payload }) => Number(payload.side === side)),
    all,
  );
  for (let step = 0; step < 20; step++) {
    side = 1 - side;
    for (let call = 0; call < 11; call++) expect(pick({ zone: "b" })?.payload.side).toBe(side);
  }
});
