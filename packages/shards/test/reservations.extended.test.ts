import fc from "fast-check";
import { expect, test } from "vitest";
import type { Candidate } from "../src/admission.ts";
import { decodePlan, encodePlan, type Plan } from "../src/plan.ts";
import { planWithReservations } from "../src/reservations.ts";

function memberOf(id: string, key: string, count: number, weight: number): Candidate {
  return { id, key, count, weight, rebalanceDelayMs: 1_000, isLeaving: false, czxid: 0n, mzxid: 0n, session: 0n };
}

/** The next plan, as a planner reads it back. */
function replan(previous: Plan, admitted: readonly Candidate[], nowMs: number): Plan {
  const { plan } = planWithReservations(previous, { admitted, all: admitted }, nowMs);
  return decodePlan(Buffer.from(encodePlan(plan))) as Plan;
}

test("planWithReservations() moves no shard when any members of any weights leave and return", () => {
  const group = fc.array(fc.record({ weight: fc.integer({ min: 1, max: 9 }), restarts: fc.boolean() }), {
    minLength: 1,
    maxLength: 8,
  });
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 100 }), group, (count, specs) => {
      const members = specs.map(({ weight }, index) => memberOf(`m${index}`, `old ${index}`, count, weight));
      const before = replan({ count, shards: new Map() }, members, 0);
      const staying = members.filter((_, index) => specs[index]?.restarts === false);
      const returning = members
        .filter((member) => !staying.includes(member))
        .map((member) => ({ ...member, key: `new ${member.id}` }));
      const during = replan(before, staying, 100);
      const after = replan(during, [...staying, ...returning], 200);
      for (const { id, key } of members) {
        expect(during.shards.get(key) ?? []).toEqual(before.shards.get(key));
        expect(after.shards.get(key) ?? after.shards.get(`new ${id}`)).toEqual(before.shards.get(key));
      }
    }),
    { seed: 1, numRuns: 2_000 },
  );
});

test("decodePlan() ignores invalid reservations, and keeps the rest of the plan", () => {
  const valid = { id: "a", weight: 1, delayMs: 5 };
  const reservations = { valid, a: null, b: { ...valid, leftAt: "now" }, c: { ...valid, delayMs: -1 }, d: { id: "d" } };
  expect(decodePlan(Buffer.from(JSON.stringify({ count: 1, shards: { valid: [0] }, reservations })))).toEqual({
    count: 1,
    shards: new Map([["valid", [0]]]),
    reservations: new Map([["valid", valid]]),
  });
});
