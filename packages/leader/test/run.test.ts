import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { CreateMode, ErrorCode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { serveCall, serveUntilIdle } from "../../../test/support/fake/consume.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../test/support/fake/turns.ts";
import { testLogger } from "../../../test/support/logger.ts";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { type CallOptions, LeaderLatch, type Term } from "../src/index.ts";

const warnings: string[] = [];
const opened = clientForEach({ logger: testLogger({ warn: (message: string) => void warnings.push(message) }) });
let latch: LeaderLatch;
let stop: AbortController;

beforeEach(() => {
  warnings.length = 0;
  opened.driver.tree.create("/l");
  latch = new LeaderLatch(opened.client, "/l", { drainTimeoutMs: 100 });
  stop = new AbortController();
});

const serve = (elapsedMs?: number): Promise<void> => serveUntilIdle(opened.driver, elapsedMs);
const contenders = (): string[] => opened.driver.tree.children("/l");
const served = <T>(call: Promise<T>): Promise<T> => serveCall(opened.driver, call);

/** Calls run() with a callback that continues until `finish()`, which returns the outcome of run(). */
async function startRun(options?: CallOptions) {
  let endCallback: (result: unknown) => void;
  const callback = vi.fn<(term: Term) => unknown>(() => new Promise((resolve) => void (endCallback = resolve)));
  const running = trackSettled(latch.run(callback, options));
  await serve();
  const finish = (result: unknown = "result"): Promise<unknown> => {
    endCallback(result);
    return served(running.promise);
  };
  return { term: callback.mock.lastCall?.[0] ?? expect.fail("no term"), running, finish };
}

describe("run()", () => {
  it("leads only while the callback runs, and can be called again", async () => {
    for (let call = 0; call < 2; call++) {
      expect(latch.isLeader).toBe(false);
      expect(await served(latch.run(() => latch.isLeader))).toBe(true);
      expect(contenders()).toEqual([]);
    }
  });

  it("resigns and rejects with the callback's error", async () => {
    await expect(served(latch.run(() => Promise.reject(new Error("failed"))))).rejects.toThrow("failed");
    expect(contenders()).toEqual([]);
  });

  it("resolves with the result of a callback that has released its term", async () => {
    const { term, finish } = await startRun();
    await served(term.release());
    expect(await finish()).toBe("result");
  });

  it("rejects if the latch is already contending, and does not disturb the first call", async () => {
    const { finish } = await startRun();
    const message = expect.stringContaining("latch /l is already contending");
    expect(await rejection(latch.run(() => {}))).toMatchObject({ code: "INVALID_ARGUMENT", path: "/l", message });
    expect(await finish()).toBe("result");
  });

  it("rejects if the callback returns with an uncommitted transaction", async () => {
    const error = await served(rejection(latch.run((term) => void term.transaction().set("/l", "x"))));
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT", path: "/l", message: expect.stringContaining("commit()") });
  });

  it("publishes the term on the diagnostics channel for leases", async () => {
    const listener = vi.fn();
    subscribe("quorate:lease", listener);
    onTestFinished(() => void unsubscribe("quorate:lease", listener));
    const fencingToken = await served(latch.run((term) => term.fencingToken));
    expect(listener.mock.lastCall?.[0]).toMatchObject({ kind: "leadership", path: "/l", fencingToken });
  });

  it("warns of a transient error, and sends nothing more if the signal aborts before the retry", async () => {
    const running = rejection(latch.run(() => {}, { signal: stop.signal }));
    await flushMicrotasks();
    await opened.driver.session.respondWithError(ErrorCode.QUOTA_EXCEEDED);
    await serve();
    expect(warnings).toEqual([expect.stringContaining("failed to contend for leadership /l; retrying")]);
    opened.driver.session.takeLog();
    stop.abort();
    expect(await served(running)).toMatchObject({ code: "ABORTED" });
    expect(opened.driver.session.log).toEqual([]);
  });

  it("deletes its znode and rejects if the check for a higher priority fails", async () => {
    const { tree, session } = opened.driver;
    const leader = tree.create("/l/latch-", CreateMode.ephemeralSequential, 99n).path;
    const running = rejection(new LeaderLatch(opened.client, "/l", { priority: 1 }).run(() => {}));
    await serve();
    tree.delete(leader);
    await flushMicrotasks();
    await session.respondWithError(ErrorCode.NO_AUTH);
    expect(await served(running)).toMatchObject({ code: "NO_AUTH" });
    expect(contenders()).toEqual([]);
  });

  it("enqueues again without a warning if its znode is deleted while it waits with a priority", async () => {
    const { tree } = opened.driver;
    tree.create("/l/latch-", CreateMode.ephemeralSequential, 99n);
    const running = new LeaderLatch(opened.client, "/l", { priority: 1 }).run(() => "result");
    await serve();
    for (const name of contenders()) tree.delete(`/l/${name}`);
    const preferred = tree.create("/l/_c_x-p2-latch-", CreateMode.ephemeralSequential, 99n).path;
    await serve();
    expect([contenders().length, warnings]).toEqual([2, []]);
    tree.delete(preferred);
    expect(await served(running)).toBe("result");
  });

  it("leads with a priority if only a lower priority is waiting", async () => {
    const running = new LeaderLatch(opened.client, "/l", { priority: 2 }).run(() => "result");
    await opened.driver.session.serve(1);
    opened.driver.tree.create("/l/_c_x-p1-latch-", CreateMode.ephemeralSequential, 99n);
    expect(await served(running)).toBe("result");
  });
});

describe("stopping run()", () => {
  it("an abort stops the term, but keeps the lease until the callback ends", async () => {
    const { term, finish } = await startRun({ signal: stop.signal });
    stop.abort("shutdown");
    await serve(99);
    const message = "leadership /l is ending: the latch is stopping";
    expect(term.signal.reason).toMatchObject({ reason: "released", cause: "shutdown", message });
    expect([latch.isLeader, contenders().length]).toEqual([false, 1]);
    expect(() => term.assertHeld()).not.toThrow();
    expect(await rejection(finish())).toMatchObject({
      code: "ABORTED",
      op: "run",
      cause: "shutdown",
      message: "run /l: aborted by the caller's signal",
    });
    await serve(1);
    expect([contenders(), warnings]).toEqual([[], []]);
  });

  it("the latch warns, resigns and rejects if the callback still runs after drainTimeoutMs", async () => {
    const { running } = await startRun({ signal: stop.signal });
    stop.abort();
    await serve(100);
    expect([running.state, contenders()]).toEqual(["failed", []]);
    expect(warnings).toEqual(["the callback of leadership /l did not stop within 100 ms; releasing its lease"]);
  });

  it("the latch logs an error that the callback throws after the abort", async () => {
    const { finish } = await startRun({ signal: stop.signal });
    stop.abort();
    expect(await rejection(finish(Promise.reject(new Error("late"))))).toMatchObject({ code: "ABORTED" });
    expect(warnings).toEqual(["the callback of leadership /l failed after it was asked to stop: late"]);
  });

  it("drain() waits for the callback, and a call without a signal resolves with undefined", async () => {
    const { term, finish } = await startRun();
    const draining = trackSettled(opened.client.drain());
    await serve();
    expect([term.signal.aborted, draining.state]).toEqual([true, "pending"]);
    expect([await finish(), draining.state, contenders()]).toEqual([undefined, "done", []]);
  });

  it("drain() rejects a call with a signal with AbortedError", async () => {
    const { finish } = await startRun({ signal: stop.signal });
    void opened.client.drain();
    const message = "run /l: the client is draining";
    expect(await rejection(finish())).toMatchObject({ code: "ABORTED", op: "run", message });
  });

  it("closing the client rejects the call with ClosedError", async () => {
    const { finish } = await startRun();
    await opened.client.close();
    expect(await rejection(finish())).toMatchObject({ code: "CLOSED", message: "run /l: the client was closed" });
  });
});

describe("the errors of a term", () => {
  it("assertHeld() reports a resignation", async () => {
    const { term } = await startRun();
    await served(term.resign());
    expect(() => term.assertHeld()).toThrow("leadership /l is no longer held: it was resigned");
  });

  it("assertHeld() still reports the loss if a lost term is resigned", async () => {
    const { term } = await startRun();
    opened.driver.tree.delete(`/l/${contenders()[0]}`);
    await serve();
    await served(term.resign());
    const message = expect.stringContaining("leadership /l");
    expect(() => term.assertHeld()).toThrow(expect.objectContaining({ reason: "node-deleted", message }));
  });

  it("proclaim() rejects data of the wrong type", async () => {
    await startRun();
    expect(await rejection(latch.proclaim(5 as never))).toMatchObject({ code: "INVALID_ARGUMENT", op: "proclaim" });
  });
});

it("proclaim() rejects with ABORTED if its signal has aborted", async () => {
  await startRun();
  const proclaiming = latch.proclaim("x", { signal: AbortSignal.abort() });
  expect(await served(rejection(proclaiming))).toMatchObject({ code: "ABORTED" });
});
