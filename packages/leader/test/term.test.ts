import { LeaseLostError } from "@quorate/core";
import { onceAborted } from "@quorate/core/internal";
import { type NodeLease } from "@quorate/core/recipe";
import { beforeEach, describe, expect, it } from "vitest";
import { flushMicrotasks, trackSettled } from "../../../test/support/fake/turns.ts";
import { LatchTerm } from "../src/term.ts";

let loss: AbortController;
let releases: number;
let term: LatchTerm;

/** A fake lease that stays held until `loss` aborts, even after a release. */
function lease(): NodeLease {
  return {
    fencingToken: 7n,
    path: "/l/latch-0000000000",
    onceLost: (listener: (error: unknown) => void) => onceAborted(loss.signal, () => listener(loss.signal.reason)),
    validUntil: Number.POSITIVE_INFINITY,
    assertHeld: () => loss.signal.throwIfAborted(),
    release: async () => void releases++,
    [Symbol.asyncDispose]: async () => void releases++,
  } as unknown as NodeLease;
}

beforeEach(() => {
  loss = new AbortController();
  releases = 0;
  term = new LatchTerm(lease(), "/l", { read: async () => ({ data: null, version: 0 }) });
});

describe("LatchTerm", () => {
  it("starts as ended if its lease is already lost", async () => {
    loss.abort(new LeaseLostError("gone", { reason: "node-deleted" }));
    const late = new LatchTerm(lease(), "/l", { read: async () => ({ data: null, version: 0 }) });
    expect(late.signal.reason).toMatchObject({ reason: "node-deleted" });
    expect([late.isHeld, late.mustStop]).toEqual([false, true]);
    await late.ended;
  });

  it("ends with the same error when its lease is lost", async () => {
    const ended = trackSettled(term.ended);
    await flushMicrotasks();
    expect([ended.state, term.isHeld, term.mustStop]).toEqual(["pending", true, false]);
    const error = new LeaseLostError("gone", { reason: "session-ended" });
    loss.abort(error);
    await flushMicrotasks();
    expect([ended.state, term.isHeld, term.mustStop, term.signal.reason]).toEqual(["done", false, true, error]);
  });

  it("resign() marks the term as not held and aborts the signal, and releases the lease only after the work", async () => {
    const seen: unknown[] = [];
    term.signal.addEventListener("abort", () => {
      seen.push(releases, term.isHeld);
      expect(() => term.assertHeld()).toThrow(expect.objectContaining({ code: "LEASE_LOST", reason: "released" }));
    });
    await term.resign();
    expect([seen, releases, term.mustStop]).toEqual([[0, false], 0, true]);
    term.endWork();
    await term.resign();
    expect(releases).toBe(1);
  });

  it("release() ends the term without aborting the signal", async () => {
    const ended = trackSettled(term.ended);
    await term.release();
    await flushMicrotasks();
    expect([ended.state, term.signal.aborted, term.mustStop, releases]).toEqual(["done", false, false, 1]);
  });
});
