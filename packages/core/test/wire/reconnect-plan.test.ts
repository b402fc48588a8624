import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { ServerAddress } from "../../src/driver/driver.ts";
import { type AttemptStatus, paceOf, ReconnectPlan, type Step } from "../../src/wire/reconnect-plan.ts";
import { ServerList } from "../../src/wire/server-list.ts";
import { steadyRandom } from "./support/open-session.ts";

const servers = ["a", "b", "c"].map((host) => ({ host, port: 2181 }));
const nobody: AttemptStatus = { isReady: false, turnEndsAt: Number.NEGATIVE_INFINITY, isInFlight: () => false };
const pace = { staggerMs: 100, turnMs: 200, duplicateAfterMs: 1_000 };

function begin(): ReconnectPlan {
  const plan = new ReconnectPlan(new ServerList(servers, steadyRandom), steadyRandom);
  plan.begin(0, pace, 60_000);
  return plan;
}

function told(step: Step): string {
  if (step.name === "connect") return `call ${step.candidate.server.host}`;
  return step.name === "wait" ? `wait until ${Math.ceil(step.untilMs)}` : step.name;
}

describe("the plan of a search", () => {
  it("calls one server after the other, each a short while after the last, and pauses behind the last", () => {
    const plan = begin();
    const steps = [0, 0, 99, 100, 200, 299, 300, 324, 325].map((now) => told(plan.next(now, nobody)));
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
    expect(told(plan.next(326, nobody))).toBe("call a");
  });

  it("does not wait for an attempt that has failed, but does for the pause between rounds", () => {
    const plan = begin();
    const steps = servers.map(() => {
      const step = told(plan.next(0, nobody));
      plan.failed(0);
      return step;
    });
    expect(steps).toEqual(["call a", "call b", "call c"]);
    expect(told(plan.next(0, nobody))).toBe("wait until 26");
    plan.failed(1);
    expect(told(plan.next(1, nobody))).toBe("wait until 26");
  });

  it("ends the pause when there is more to call, as a slow lookup was answered", () => {
    const list = new ServerList(servers.slice(0, 1), steadyRandom);
    const plan = new ReconnectPlan(list, steadyRandom);
    plan.begin(0, pace, 60_000);
    expect([0, 100].map((now) => told(plan.next(now, nobody)))).toEqual(["call a", "wait until 126"]);
    list.resolved(servers[0] as ServerAddress, ["10.0.0.1"]);
    plan.serversAdded(110);
    expect([109, 110].map((now) => told(plan.next(now, nobody)))).toEqual(["wait until 110", "call a"]);
  });

  it("passes over what is being called already", () => {
    const plan = begin();
    const scene = { ...nobody, isInFlight: ({ server }: { server: { host: string } }) => server.host !== "c" };
    expect(told(plan.next(0, scene))).toBe("call c");
  });

  it("lets one server alone be asked for the session until its turn is over", () => {
    const plan = begin();
    expect(told(plan.next(0, { ...nobody, isReady: true }))).toBe("request");
    plan.next(0, nobody);
    const asked = { ...nobody, isReady: true, turnEndsAt: 70 };
    expect([0, 69, 70].map((now) => told(plan.next(now, asked)))).toEqual(["wait until 70", "wait until 70", "request"]);
  });
});

describe("the pace of a search", () => {
  it("is that of RFC 8305 where there is time", () => {
    expect(paceOf(15_000, 3)).toEqual({ staggerMs: 250, turnMs: 500, duplicateAfterMs: 3_000 });
  });

  it("lets every server be called and asked within the time that is left, whatever it is", () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 60_000 }), fc.integer({ min: 1, max: 50 }), (leftMs, addresses) => {
        const { staggerMs, turnMs, duplicateAfterMs: duplicateAfterMs } = paceOf(leftMs, addresses);
        expect(staggerMs * addresses).toBeLessThanOrEqual(leftMs / 4 + 1e-6);
        expect(turnMs * addresses).toBeLessThanOrEqual(leftMs / 2 + 1e-6);
        expect(duplicateAfterMs).toBeLessThanOrEqual(leftMs / 3);
      }),
      { seed: 14, numRuns: 200 },
    );
  });
});
