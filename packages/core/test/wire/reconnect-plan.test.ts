import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { ServerAddress } from "../../src/driver/driver.ts";
import { type AttemptStatus, paceOf, ReconnectPlan, type Step } from "../../src/wire/reconnect-plan.ts";
import { ServerList } from "../../src/wire/server-list.ts";
import { steadyRandom } from "./support/open-session.ts";

const servers = ["a", "b", "c"].map((host) => ({ host, port: 2181 }));
const noAttempts: AttemptStatus[] = [];
const ready: AttemptStatus = { stage: "ready", startedAt: 0, since: 0, latencyMs: 0, isAt: () => false };
/** Results in a stagger delay of 100 ms, and turns of 200 ms. */
const conditions = { remainingMs: 1_200, addresses: 3, isResumable: false };

function begin(): ReconnectPlan {
  const plan = new ReconnectPlan(new ServerList(servers, steadyRandom), steadyRandom);
  plan.begin(0, conditions, 60_000);
  return plan;
}

function describeStep(step: Step): string {
  if (step.name === "connect") return `call ${step.candidate.server.host}`;
  return step.name === "wait" ? `wait until ${Math.ceil(step.untilMs)}` : step.name;
}

describe("ReconnectPlan", () => {
  it("staggers the connection attempts and backs off after the last server", () => {
    const plan = begin();
    const steps = [0, 0, 99, 100, 200, 299, 300, 324, 325].map((now) => describeStep(plan.next(now, noAttempts)));
    expect(steps).toEqual([
      "call a",
      "wait until 100",
      "wait until 100",
      "call b",
      "call c",
      "wait until 300",
      "wait until 326",
      "wait until 326",
      "wait until 326",
    ]);
    expect(describeStep(plan.next(326, noAttempts))).toBe("call a");
  });

  it("skips the stagger delay after a failed attempt, but not the backoff between rounds", () => {
    const plan = begin();
    const steps = servers.map(() => {
      const step = describeStep(plan.next(0, noAttempts));
      plan.failed(0);
      return step;
    });
    expect(steps).toEqual(["call a", "call b", "call c"]);
    expect(describeStep(plan.next(0, noAttempts))).toBe("wait until 26");
    plan.failed(1);
    expect(describeStep(plan.next(1, noAttempts))).toBe("wait until 26");
  });

  it("ends the backoff early when a slow DNS lookup returns addresses", () => {
    const list = new ServerList(servers.slice(0, 1), steadyRandom);
    const plan = new ReconnectPlan(list, steadyRandom);
    plan.begin(0, conditions, 60_000);
    expect([0, 100].map((now) => describeStep(plan.next(now, noAttempts)))).toEqual(["call a", "wait until 126"]);
    list.setAddresses(servers[0] as ServerAddress, ["10.0.0.1"]);
    plan.serversAdded(110);
    expect([109, 110].map((now) => describeStep(plan.next(now, noAttempts)))).toEqual(["wait until 110", "call a"]);
  });

  it("skips servers that already have an attempt in flight", () => {
    const plan = begin();
    const status: AttemptStatus[] = [{ ...ready, stage: "connecting", isAt: ({ server }) => server.host !== "c" }];
    expect(describeStep(plan.next(0, status))).toBe("call c");
  });

  it("allows only one ConnectRequest until that server's turn is over", () => {
    const plan = begin();
    expect(describeStep(plan.next(0, [ready]))).toBe("request");
    plan.next(0, noAttempts);
    const requesting: AttemptStatus = { ...ready, stage: "requested", startedAt: -130, since: -130 };
    const asked = [requesting, ready];
    expect([0, 69, 70].map((now) => describeStep(plan.next(now, asked, requesting)))).toEqual([
      "wait until 70",
      "wait until 70",
      "request",
    ]);
  });
});

describe("paceOf()", () => {
  it("uses the delay of RFC 8305 when there is enough time", () => {
    expect(paceOf(15_000, 3)).toEqual({ staggerMs: 250, turnMs: 500, duplicateAfterMs: 3_000 });
  });

  it("fits an attempt and a ConnectRequest for every server into any remaining time", () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 60_000 }), fc.integer({ min: 1, max: 50 }), (leftMs, addresses) => {
        const { staggerMs, turnMs, duplicateAfterMs } = paceOf(leftMs, addresses);
        expect(staggerMs * addresses).toBeLessThanOrEqual(leftMs / 4 + 1e-6);
        expect(turnMs * addresses).toBeLessThanOrEqual(leftMs / 2 + 1e-6);
        expect(duplicateAfterMs).toBeLessThanOrEqual(leftMs / 3);
      }),
      { seed: 14, numRuns: 200 },
    );
  });
});
