import { type Client, connect } from "@quorate/core";
import { LeaderLatch, type LeaderLatchOptions, type Term } from "@quorate/leader";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { testLogger } from "../../support/logger.ts";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";

const failure = new Error("the database is down");
const fail = (): Promise<never> => Promise.reject(failure);
const resign = (term: Term): Promise<void> => term.resign();

/** Returns a function that starts a candidate, and waits until it has joined. */
function election(world: World) {
  const { connectString } = world.ensemble({ members: 1 });
  return async (options: LeaderLatchOptions, callback: (term: Term) => unknown, signal?: AbortSignal) => {
    const log: string[] = [];
    const record = (message: string): void => void log.push(message);
    const client = await connect(connectString, { logger: testLogger({ warn: record, error: record }) });
    log.length = 0; // the server was still starting
    const latch = new LeaderLatch(client, "/leader", options);
    const terms: { term: Term; at: number }[] = [];
    const lead = (term: Term): unknown => {
      terms.push({ term, at: world.now });
      return callback(term);
    };
    const result = latch.run(lead, { signal }).catch((error: { code?: string }) => error.code);
    await sleep(100);
    return { client, latch, log, terms, result };
  };
}

describe('run() with onError: "restart"', () => {
  it("logs the error, aborts the term, hands over and rejoins", () =>
    simulate(runs(1), async (world) => {
      const join = election(world);
      const broken = await join({ id: "a", onError: "restart" }, () => sleep(500).then(fail));
      const healthy = await join({ id: "b" }, (term) => term.ended);
      await sleep(2_000);
      expect(broken.log).toEqual([expect.stringMatching(/leadership \/leader failed; rejoining in \d+ ms/)]);
      expect(broken.terms[0]?.term.signal.reason).toMatchObject({ reason: "released", cause: failure });
      expect((await healthy.latch.participants()).map(({ id }) => id)).toEqual(["b", "a"]);
    }));

  it.for([fail, resign])("doubles the delay, and resets it after a long term that ends with %o", (end) =>
    simulate(runs(1), async (world) => {
      const long = (term: Term) => sleep(8_000).then(() => end(term));
      const steps: ((term: Term) => unknown)[] = [fail, fail, fail, fail, long, fail, () => "done"];
      const options = { onError: "restart", backoff: { maxMs: 8_000 } } as const;
      const { terms, result } = await election(world)(options, (term) => steps.shift()?.(term));
      expect(await result).toBe("done");
      const gaps = terms.slice(1).map(({ at }, index) => at - (terms[index]?.at ?? 0));
      for (const index of [0, 1, 2, 3]) expect(gaps[index]).toBeGreaterThanOrEqual(500 * 2 ** index);
      expect(gaps[5]).toBeLessThan(2_100);
    }),
  );

  it.for<[string, string, (client: Client, controller: AbortController) => unknown]>([
    ["an abort", "ABORTED", (_, controller) => controller.abort()],
    ["a drain", "ABORTED", (client) => client.drain()],
    ["a close", "CLOSED", (client) => client.close()],
  ])("ends its backoff immediately at %s", ([, code, stop]) =>
    simulate(runs(1), async (world) => {
      const controller = new AbortController();
      const options = { onError: "restart", backoff: { initialMs: 60_000 } } as const;
      const { client, result, terms } = await election(world)(options, fail, controller.signal);
      void stop(client, controller);
      expect(await Promise.race([result, sleep(100)])).toBe(code);
      expect(terms).toHaveLength(1);
    }),
  );
});

describe.for<[string, LeaderLatchOptions, (term: Term) => Promise<void>]>([
  ["resigns", {}, resign],
  ["fails with a backoff of 0", { onError: "restart", backoff: { initialMs: 0 } }, fail],
])("a leader that %s", ([, options, stepDown]) => {
  it("rejoins twice a second if every term ends that way", () =>
    simulate(runs(1), async (world) => {
      const { terms } = await election(world)(options, stepDown);
      await sleep(5_000);
      expect(terms).toHaveLength(12);
    }));

  it("hands over to a candidate with a lower priority", () =>
    simulate(runs(5), async (world) => {
      const join = election(world);
      const broken = await join({ ...options, priority: 10 }, (term) => sleep(1_000).then(() => stepDown(term)));
      await join({ priority: 1 }, (term) => term.ended);
      const healthy = await join({ priority: 5 }, (term) => term.ended);
      await sleep(3_000);
      expect([broken.terms.length, healthy.latch.isLeader]).toEqual([1, true]);
    }));
});

it("a latch warns once if its callback hangs after resign(), and rejoins when it ends", () =>
  simulate(runs(1), async (world) => {
    const { latch, log } = await election(world)({ drainTimeoutMs: 1_000 }, () => sleep(5_000));
    await latch.resign();
    await sleep(6_000);
    expect(log).toEqual([expect.stringContaining("within 1000 ms; releasing its lease")]);
    expect(latch.isLeader).toBe(true);
  }));

it.for([6, 10, 14, 18, 22, 26, 30, 34])(
  "a candidate with a priority starts no expired term if it pauses %i ms after its turn has come",
  (delayMs) =>
    simulate(runs(1), async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const open = async () => new LeaderLatch(await connect(ensemble.connectString), "/leader", { priority: 0 });
      const first = await open();
      first.run((term) => term.ended).catch(() => {});
      await world.run("1s");
      let expiredTerms = 0;
      const second = world.process("second", async () => {
        const latch = await open();
        for await (const _ of latch.terms()) if (!latch.isLeader) expiredTerms += 1;
      });
      (world as SimulatedWorld).network.link(ensemble.member(1).host, second.host).delayMs = 10;
      await world.run("1s");
      await first.resign();
      await world.run(delayMs);
      second.pause();
      await world.run("20s");
      second.resume();
      await world.run("2s");
      expect([expiredTerms, first.isLeader]).toEqual([0, true]);
    }),
);
