import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { decodeMember, decodePlan, encodeMember, encodePlan, type Member, nextPlan, type Plan } from "../src/plan.ts";

function memberOf(key: string, { count = 64, weight = 1, isLeaving = false }: Partial<Member> = {}): Member {
  return { key, count, weight, isLeaving };
}

function sizesIn({ shards }: Plan): number[] {
  return [...shards.values()].map((own) => own.length);
}

function ownersIn({ shards }: Plan): Map<number, string> {
  return new Map([...shards].flatMap(([key, own]) => own.map((shard): [number, string] => [shard, key])));
}

/** The number of shards whose owner changed, including shards that had no owner. */
function movesBetween(before: Plan, after: Plan): number {
  const owners = ownersIn(before);
  return [...ownersIn(after)].filter(([shard, key]) => owners.get(shard) !== key).length;
}

/** The minimum number of moves that balances the loads to within one shard, computed without `nextPlan()`. */
function fewestMoves(count: number, sizesBefore: readonly number[]): number {
  const least = Math.floor(count / sizesBefore.length);
  const sizes = sizesBefore
    .toSorted((a, b) => b - a)
    .map((_, index) => least + (index < count % sizesBefore.length ? 1 : 0));
  const kept = sizesBefore.toSorted((a, b) => b - a).map((size, index) => Math.min(size, sizes[index] as number));
  return count - kept.reduce((sum, size) => sum + size, 0);
}

const changes = fc.array(fc.oneof(fc.constant("joins" as const), fc.nat()), { minLength: 1, maxLength: 30 });

/** Applies a sequence of changes to a group: a member joins, or the member at the given index leaves. */
function* plansFor(count: number, steps: readonly ("joins" | number)[], weightOf: (index: number) => number) {
  let members = [memberOf("first", { count, weight: weightOf(0) })];
  let plan = nextPlan(undefined, members);
  for (const [index, change] of steps.entries()) {
    if (change === "joins") members = [...members, memberOf(`m${index}`, { count, weight: weightOf(index + 1) })];
    else if (members.length > 1) members = members.toSpliced(change % members.length, 1);
    const before = plan;
    plan = nextPlan(before, members);
    yield { before, plan, members };
  }
}

describe("nextPlan() for any sequence of joins and leaves", () => {
  test("assigns every shard once, balances the loads to within one, and moves as few shards as possible", () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 100 }), changes, (count, steps) => {
        for (const { before, plan, members } of plansFor(count, steps, () => 1)) {
          expect([...ownersIn(plan).keys()].sort((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, i) => i));
          expect(sizesIn(plan).reduce((sum, size) => sum + size, 0)).toBe(count);
          expect(Math.max(...sizesIn(plan)) - Math.min(...sizesIn(plan))).toBeLessThanOrEqual(1);
          const sizesBefore = members.map(({ key }) => before.shards.get(key)?.length ?? 0);
          expect(movesBetween(before, plan)).toBe(fewestMoves(count, sizesBefore));
        }
      }),
      { seed: 1, numRuns: 60 },
    );
  });

  test("gives each member its share by weight, rounded up or down", () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 100 }),
        changes,
        fc.array(fc.integer({ min: 1, max: 1_000 }), { minLength: 31, maxLength: 31 }),
        (count, steps, weights) => {
          for (const { plan, members } of plansFor(count, steps, (index) => weights[index] as number)) {
            const total = members.reduce((sum, { weight }) => sum + weight, 0);
            expect(ownersIn(plan).size).toBe(count);
            for (const { key, weight } of members) {
              const size = plan.shards.get(key)?.length;
              const share = (count * weight) / total;
              expect([Math.floor(share), Math.ceil(share)]).toContain(size);
            }
          }
        },
      ),
      { seed: 1, numRuns: 60 },
    );
  });

  test("moves no shard if the members are unchanged", () => {
    const members = ["a", "b", "c"].map((key) => memberOf(key));
    const plan = nextPlan(undefined, members);
    expect(nextPlan(plan, members)).toEqual(plan);
  });
});

test("nextPlan() assigns no shards to a leaving member, even if it is the last one", () => {
  const plan = nextPlan(undefined, [memberOf("a"), memberOf("b")]);
  const next = nextPlan(plan, [memberOf("a", { isLeaving: true }), memberOf("b")]);
  expect([...next.shards.keys()]).toEqual(["b"]);
  expect(sizesIn(next)).toEqual([64]);
  expect(nextPlan(next, [memberOf("b", { isLeaving: true })])).toEqual({ count: 64, shards: new Map() });
});

test("nextPlan() switches to a new count only after the last member with the old count is gone", () => {
  const plan = nextPlan(undefined, [memberOf("a"), memberOf("b")]);
  const mixed = [memberOf("b", { isLeaving: true }), memberOf("c", { count: 100 }), memberOf("d", { count: 7 })];
  const waiting = nextPlan(plan, mixed);
  expect(waiting).toEqual({ count: 64, shards: new Map() });
  const changed = nextPlan(waiting, mixed.slice(1));
  expect(changed.count).toBe(100);
  expect([...changed.shards.keys()]).toEqual(["c"]);
  expect(sizesIn(changed)).toEqual([100]);
});

test("nextPlan() repairs a plan with duplicate and missing shards", () => {
  const broken: Plan = {
    count: 4,
    shards: new Map([
      ["a", [0, 0, 1]],
      ["b", [1, 3]],
    ]),
  };
  const repaired = nextPlan(broken, [memberOf("a", { count: 4 }), memberOf("b", { count: 4 })]);
  expect([...repaired.shards.values()].flat().toSorted((a, b) => a - b)).toEqual([0, 1, 2, 3]);
  expect(sizesIn(repaired)).toEqual([2, 2]);
});

describe("stored format", () => {
  const bytes = (text: string): Uint8Array => Buffer.from(text);

  test("a plan and a member survive an encode and decode round trip", () => {
    const plan = nextPlan(undefined, [memberOf("12"), memberOf("34")]);
    expect(decodePlan(bytes(encodePlan(plan)))).toEqual(plan);
    for (const isLeaving of [true, false]) {
      const member = { id: "worker-1", count: 64, weight: 3, isLeaving };
      expect(decodeMember(bytes(encodeMember(member)))).toEqual(member);
    }
  });

  test.each(["", "null", "7", "[]", "{", '{"count":0,"shards":{}}', '{"count":4}', '{"count":4,"shards":{"a":[4]}}'])(
    "decodePlan() and decodeMember() return undefined for %j",
    (text) => {
      expect(decodePlan(bytes(text))).toBeUndefined();
      expect(decodeMember(bytes(text))).toBeUndefined();
    },
  );
});
