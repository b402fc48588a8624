import type { Client } from "@quorate/core";
import { CreateMode, ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { FakeDriver } from "../../../test/support/fake/fake-driver.ts";
import { openClient } from "../../../test/support/fake/open-client.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../test/support/fake/turns.ts";
import { LeaderLatch } from "../src/leader-latch.ts";
import type { Term } from "../src/term.ts";

let client: Client;
let driver: FakeDriver;

beforeEach(async () => {
  vi.useFakeTimers();
  ({ client, driver } = await openClient());
  driver.tree.create("/l");
  driver.session.takeLog();
});

afterEach(async () => {
  const closing = client.close();
  await flushMicrotasks();
  await closing;
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

function latch(options: { readonly priority?: number; readonly onSuspended?: "abort" } = {}): LeaderLatch {
  return new LeaderLatch(client, "/l", { id: "a", ...options });
}

/** Creates the znode of another client's candidate. */
function other(name: string): string {
  return driver.tree.create(`/l/${name}`, CreateMode.ephemeralSequential, 99n).path;
}

async function won(terms: AsyncIterator<Term, void>): Promise<Term> {
  const next = terms.next();
  await driver.session.serve();
  const { value } = await next;
  return value ?? expect.fail("no term");
}

async function settled<T>(promise: Promise<T>): Promise<T> {
  await driver.session.serve();
  return promise;
}

describe("terms()", () => {
  it("yields a term after one round trip if there is no leader, and watches its own znode", async () => {
    const terms = latch().terms();
    const next = trackSettled(terms.next());
    await flushMicrotasks();
    expect(driver.session.takeLog()).toEqual(["create2 /l/_c_uuid1-latch-", "getChildren /l"]);
    await driver.session.serve(2);
    expect(next.state).toBe("done");
    expect(driver.session.takeLog()).toEqual(["getData /l/_c_uuid1-latch-0000000000"]);
    await settled(terms.return?.() as Promise<unknown>);
    expect(driver.tree.children("/l")).toEqual([]);
  });

  it("yields a term after one listing when the leader's znode is deleted", async () => {
    const leader = other("latch-");
    const next = trackSettled(latch().terms().next());
    await driver.session.serve();
    driver.session.takeLog();
    driver.tree.delete(leader);
    await flushMicrotasks();
    await driver.session.serve();
    expect(next.state).toBe("done");
    expect(driver.session.takeLog()).toEqual(["getChildren /l"]);
  });

  it("yields a term if the predecessor is deleted between the listing and the watch", async () => {
    const leader = other("latch-");
    const next = trackSettled(latch().terms().next());
    await driver.session.serve(2);
    driver.tree.delete(leader);
    expect(next.state).toBe("pending");
    await driver.session.serve();
    expect(next.state).toBe("done");
    expect(await next.promise).toMatchObject({ done: false, value: { isHeld: true } });
  });

  it("keeps waiting if the predecessor is deleted while an earlier candidate remains", async () => {
    const [leader, middle] = [other("latch-"), other("latch-")];
    const next = trackSettled(latch().terms().next());
    await driver.session.serve();
    driver.tree.delete(middle);
    await driver.session.serve();
    expect(next.state).toBe("pending");
    driver.tree.delete(leader);
    await driver.session.serve();
    expect(next.state).toBe("done");
  });
});

describe("terms() when the create fails", () => {
  it("retries after 500 ms on a transient error", async () => {
    const next = trackSettled(latch().terms().next());
    await flushMicrotasks();
    await driver.session.respondWithError(ErrorCode.QUOTA_EXCEEDED);
    await driver.session.serve();
    expect(next.state).toBe("pending");
    expect(driver.tree.children("/l")).toEqual([]);
    await vi.advanceTimersByTimeAsync(499);
    expect(driver.session.open).toEqual([]);
    await vi.advanceTimersByTimeAsync(1);
    await driver.session.serve();
    expect(next.state).toBe("done");
  });

  it("rejects on a permanent error", async () => {
    const next = rejection(latch().terms().next());
    await flushMicrotasks();
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    await driver.session.serve();
    expect(await next).toMatchObject({ code: "NO_AUTH" });
  });

  it("return() ends the iteration during the retry delay", async () => {
    const terms = latch().terms();
    const next = terms.next();
    await flushMicrotasks();
    await driver.session.respondWithError(ErrorCode.QUOTA_EXCEEDED);
    await driver.session.serve();
    await terms.return?.();
    expect(await next).toEqual({ done: true, value: undefined });
  });
});

describe("the end of a term", () => {
  it("deleting the znode aborts the signal, and the latch contends again only on next()", async () => {
    const terms = latch().terms();
    const term = await won(terms);
    await driver.session.serve();
    driver.tree.delete(`/l/${driver.tree.children("/l")[0]}`);
    await flushMicrotasks();
    expect(term.signal.reason).toMatchObject({ code: "LEASE_LOST", reason: "node-deleted" });
    expect(driver.tree.children("/l")).toEqual([]);
    const order: string[] = [];
    term.signal.addEventListener("abort", () => order.push("late"));
    const second = await won(terms);
    expect(second.fencingToken).toBeGreaterThan(term.fencingToken);
    expect(order).toEqual([]);
  });

  it("resign() aborts the signal before it sends the delete, if the loop body has ended", async () => {
    const candidate = latch();
    const terms = candidate.terms();
    const term = await won(terms);
    terms.next().catch(() => {});
    await driver.session.serve();
    driver.session.takeLog();
    let sentByThen: string[] | undefined;
    term.signal.addEventListener("abort", () => {
      sentByThen = driver.session.takeLog();
    });
    const resigning = candidate.resign();
    expect(term.signal.aborted).toBe(true);
    expect(() => term.assertHeld()).toThrow(expect.objectContaining({ reason: "released" }));
    expect(candidate.isLeader).toBe(false);
    await settled(resigning);
    expect(sentByThen).toEqual([]);
    expect(driver.session.takeLog()[0]).toBe("delete /l/_c_uuid1-latch-0000000000");
  });

  it("release() ends the term without aborting the signal", async () => {
    const candidate = latch();
    const term = await won(candidate.terms());
    const ended = trackSettled(term.ended);
    await settled(term.release());
    await flushMicrotasks();
    expect([ended.state, term.signal.aborted, candidate.isLeader]).toEqual(["done", false, false]);
  });

  it("return() resolves only after the znode is deleted", async () => {
    const terms = latch().terms();
    await won(terms);
    await driver.session.serve();
    const ending = trackSettled(terms.return?.() as Promise<unknown>);
    await flushMicrotasks();
    expect([ending.state, driver.tree.children("/l").length]).toEqual(["pending", 1]);
    await driver.session.serve();
    expect([ending.state, driver.tree.children("/l")]).toEqual(["done", []]);
  });

  it("a disconnect ends the term with onSuspended: abort, and the old znode is deleted before the next create", async () => {
    const terms = latch({ onSuspended: "abort" }).terms();
    const term = await won(terms);
    await driver.session.serve();
    await driver.session.disconnect();
    expect(term.signal.reason).toMatchObject({ reason: "suspended" });
    const next = trackSettled(terms.next());
    await driver.session.connect();
    await driver.session.serve();
    expect(next.state).toBe("done");
    expect(driver.tree.children("/l")).toEqual(["_c_uuid2-latch-0000000001"]);
  });

  it("a disconnect does not end the term by default", async () => {
    const candidate = latch();
    const term = await won(candidate.terms());
    await driver.session.serve();
    await driver.session.disconnect();
    await driver.session.connect();
    await driver.session.serve();
    expect([term.signal.aborted, candidate.isLeader]).toEqual([false, true]);
    expect(driver.tree.children("/l")).toHaveLength(1);
  });

  it("isLeader is false after the deadline, even before any timer has fired", async () => {
    const candidate = latch();
    const term = await won(candidate.terms());
    expect(candidate.isLeader).toBe(true);
    const now = performance.now() + 60_000;
    const clock = vi.spyOn(performance, "now").mockReturnValue(now);
    expect(term.signal.aborted).toBe(false);
    expect(candidate.isLeader).toBe(false);
    expect(() => term.assertHeld()).toThrow(expect.objectContaining({ reason: "deadline-passed" }));
    clock.mockRestore();
  });
});

describe("priority", () => {
  it("a candidate yields only to a waiting candidate with a higher priority", async () => {
    const [leader, higher] = [other("latch-"), other("_c_x-p5-latch-")];
    const next = trackSettled(latch({ priority: 1 }).terms().next());
    await driver.session.serve();
    driver.tree.delete(higher);
    const highest = other("_c_y-p7-latch-");
    await driver.session.serve();
    driver.tree.delete(leader);
    await driver.session.serve();
    expect(next.state).toBe("pending");
    expect(driver.tree.children("/l")).toEqual(["_c_uuid2-p1-latch-0000000004", highest.slice(3)]);
    driver.tree.delete(highest);
    await driver.session.serve();
    expect(next.state).toBe("done");
    expect(driver.tree.children("/l")).toHaveLength(1);
  });

  it("a candidate with a priority needs no second listing if it is first immediately", async () => {
    const next = trackSettled(latch({ priority: 1 }).terms().next());
    await driver.session.serve(2);
    expect(next.state).toBe("done");
    expect(driver.session.takeLog()).toEqual([
      "create2 /l/_c_uuid1-p1-latch-",
      "getChildren /l",
      "getData /l/_c_uuid1-p1-latch-0000000000",
    ]);
  });
});
