import { beforeEach, describe, expect, it, vi } from "vitest";
import { serveCall, serveUntilIdle } from "../../../test/support/fake/consume.ts";
import { rejection, trackSettled } from "../../../test/support/fake/turns.ts";
import { testLogger } from "../../../test/support/logger.ts";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { LeaderLatch, type Term } from "../src/index.ts";

const intervalMs = 1_000;
const warnings: string[] = [];
// The fake driver does not respond to pings, so the session must outlast the longest wait of a test.
const opened = clientForEach({
  sessionTimeoutMs: 600_000,
  logger: testLogger({ warn: (message: string) => void warnings.push(message) }),
});
const check = vi.fn<() => boolean>();
let latch: LeaderLatch;

beforeEach(() => {
  warnings.length = 0;
  check.mockReset().mockReturnValue(true);
  opened.driver.tree.create("/l");
  latch = new LeaderLatch(opened.client, "/l", { id: "a", healthCheck: { check, intervalMs } });
});

const serve = (elapsedMs?: number): Promise<void> => serveUntilIdle(opened.driver, elapsedMs);
const served = <T>(call: Promise<T>): Promise<T> => serveCall(opened.driver, call);
const contenders = (): string[] => opened.driver.tree.children("/l");

async function setHealthy(isHealthy: boolean): Promise<void> {
  check.mockReturnValue(isHealthy);
  await serve(intervalMs);
  await serve();
}

/** Calls run() with a callback that continues until `finish()`. */
async function startRun(signal?: AbortSignal) {
  const terms: Term[] = [];
  let finish: (result: string) => void = () => {};
  const callback = (term: Term): Promise<string> => {
    terms.push(term);
    return new Promise((resolve) => void (finish = resolve));
  };
  const running = trackSettled(latch.run(callback, { signal }));
  await serve();
  return { terms, running, finish: () => finish("result") };
}

describe("a latch with a healthCheck", () => {
  it("joins the election only after the check has passed, and logs why it waits", async () => {
    check.mockReturnValue(false);
    const { terms } = await startRun();
    expect([contenders(), terms, latch.isHealthy]).toEqual([[], [], false]);
    expect(warnings).toEqual([expect.stringContaining("the health check of candidate a for /l returned false")]);
    await setHealthy(true);
    expect([terms.length, latch.isLeader, latch.isHealthy]).toEqual([1, true, true]);
  });

  it("aborts the term when the check fails, hands over after the callback, and leads again when it passes", async () => {
    const { terms, running, finish } = await startRun();
    await setHealthy(false);
    expect(terms[0]?.signal.reason).toMatchObject({
      code: "LEASE_LOST",
      reason: "released",
      message: expect.stringContaining("is ending: its health check failed"),
    });
    expect([latch.isLeader, contenders().length]).toEqual([false, 1]);
    finish();
    await serve();
    await setHealthy(false);
    expect(contenders()).toEqual([]);
    await setHealthy(true);
    expect([terms.length, latch.isLeader]).toEqual([2, true]);
    finish();
    expect(await served(running.promise)).toBe("result");
  });

  it("hands over 30 s after a failed check if the callback hangs, and logs each step", async () => {
    await startRun();
    await setHealthy(false);
    await serve(28_000);
    expect(contenders()).toHaveLength(1);
    await serve(2_000);
    await serve();
    expect(contenders()).toEqual([]);
    expect(warnings).toEqual([
      expect.stringContaining("returned false; it withdraws from the election until the check passes"),
      expect.stringContaining("did not stop within 30000 ms; releasing its lease"),
    ]);
  });

  it.each([60_000, Number.POSITIVE_INFINITY])(
    "waits longer after a failed check with drainTimeoutMs %d",
    async (drainTimeoutMs) => {
      latch = new LeaderLatch(opened.client, "/l", { healthCheck: { check, intervalMs }, drainTimeoutMs });
      const { finish } = await startRun();
      await setHealthy(false);
      await serve(45_000);
      await serve();
      expect(contenders()).toHaveLength(1);
      finish();
    },
  );

  it("waits longer than 30 s for the callback after resign()", async () => {
    const { finish } = await startRun();
    await served(latch.resign());
    await serve(45_000);
    await serve();
    expect(contenders()).toHaveLength(1);
    finish();
  });

  it("leaves the wait queue while the check fails", async () => {
    const { value: other } = await served(new LeaderLatch(opened.client, "/l").terms().next());
    const { terms } = await startRun();
    expect(contenders()).toHaveLength(2);
    await setHealthy(false);
    expect(contenders()).toHaveLength(1);
    await served((other as Term).release());
    await serve();
    expect(terms).toEqual([]);
    await setHealthy(true);
    expect(terms).toHaveLength(1);
  });

  it("hands over in terms() after the loop body has ended, and yields the next term", async () => {
    const terms = latch.terms();
    await served(terms.next());
    const next = terms.next();
    await setHealthy(false);
    expect(contenders()).toEqual([]);
    await setHealthy(true);
    expect((await served(next)).value?.signal.aborted).toBe(false);
  });

  it("keeps the result of a callback that has released its term before the check fails", async () => {
    const { terms, running, finish } = await startRun();
    await served((terms[0] as Term).release());
    await setHealthy(false);
    finish();
    expect(await served(running.promise)).toBe("result");
  });

  it("checks only during run()", async () => {
    await serve(intervalMs);
    expect(check).not.toHaveBeenCalled();
    await served(latch.run(() => {}));
    await serve(3 * intervalMs);
    expect([check.mock.calls.length, latch.isHealthy]).toEqual([1, undefined]);
  });

  it.each(["ABORTED", "CLOSED", "TIMEOUT"])(
    "rejects run() with %s while unhealthy, and stops checking",
    async (code) => {
      check.mockReturnValue(false);
      const stop = new AbortController();
      const failure = rejection(latch.run(() => {}, { signal: stop.signal, timeoutMs: 500 }));
      await serve();
      if (code === "ABORTED") stop.abort();
      if (code === "CLOSED") await served(opened.client.close());
      await serve(3 * intervalMs);
      expect(await failure).toMatchObject({ code });
      expect(check).toHaveBeenCalledTimes(1);
    },
  );

  it("names the failing check when run() times out", async () => {
    check.mockReturnValue(false);
    const failure = rejection(latch.run(() => {}, { timeoutMs: 500 }));
    await serve();
    await serve(intervalMs);
    expect(await failure).toMatchObject({
      code: "TIMEOUT",
      path: "/l",
      message: "lead /l: timed out after 500 ms: the health check fails",
    });
  });

  it("stops checking when the client closes during a term that no loop awaits", async () => {
    await served(latch.terms().next());
    await served(opened.client.close());
    await serve(3 * intervalMs);
    expect(check).toHaveBeenCalledTimes(1);
  });

  it("rejects run() if the first result is ambiguous", async () => {
    check.mockReturnValue(null as never);
    expect(await rejection(served(latch.run(() => {})))).toMatchObject({ code: "INVALID_ARGUMENT", path: "/l" });
  });

  it("throws in the constructor if the check is invalid", () => {
    const healthCheck = { check, intervalMs: -1 };
    expect(() => new LeaderLatch(opened.client, "/l", { healthCheck })).toThrow("healthCheck.intervalMs must be");
  });
});
