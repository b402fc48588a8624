import { type Lease, LeaseLostError } from "@quorate/core";
import { beforeEach, describe, expect, it } from "vitest";
import { flushMicrotasks, rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { ReentrantHolds } from "../../src/mutex/reentrancy.ts";

/** A fake lease that is lost when its controller aborts. */
function fakeLease(): Lease & { readonly controller: AbortController; releases: number } {
  const controller = new AbortController();
  return {
    controller,
    releases: 0,
    fencingToken: 7n,
    signal: controller.signal,
    get validUntil() {
      return controller.signal.aborted ? 0 : performance.now() + 1_000;
    },
    assertHeld() {
      controller.signal.throwIfAborted();
    },
    transaction: () => expect.fail("no transaction"),
    async release() {
      this.releases++;
    },
    async [Symbol.asyncDispose]() {
      this.releases++;
    },
  };
}

describe("ReentrantHolds", () => {
  let holds: ReentrantHolds;
  let acquisitions: number;

  beforeEach(() => {
    holds = new ReentrantHolds();
    acquisitions = 0;
  });

  const acquiring =
    <Got extends Lease | undefined>(lease: Got) =>
    async (): Promise<Got> => {
      acquisitions++;
      return lease;
    };

  it("acquires once for an owner, and releases with the last handle", async () => {
    const lease = fakeLease();
    const [first, second] = [
      await holds.enter("a", undefined, true, acquiring(lease)),
      await holds.enter("a", undefined, false, acquiring(undefined)),
    ];
    expect(acquisitions).toBe(1);
    await first?.[Symbol.asyncDispose]();
    await first?.release();
    expect([lease.releases, first?.validUntil ?? 0]).toEqual([0, expect.any(Number)]);
    expect(() => first?.assertHeld()).toThrow(LeaseLostError);
    second?.assertHeld();
    await second?.release();
    expect(lease.releases).toBe(1);
    expect(await holds.enter("a", undefined, false, acquiring(undefined))).toBeUndefined();
    expect(acquisitions).toBe(2);
  });

  it("acquires separately for each owner", async () => {
    await holds.enter("a", undefined, true, acquiring(fakeLease()));
    await holds.enter("b", undefined, true, acquiring(fakeLease()));
    expect(acquisitions).toBe(2);
  });

  it("acquires again after a loss, and releasing the lost handle does not affect the new hold", async () => {
    const lost = fakeLease();
    const old = await holds.enter("a", undefined, true, acquiring(lost));
    lost.controller.abort(new Error("lost"));
    const lease = fakeLease();
    const own = await holds.enter("a", undefined, true, acquiring(lease));
    await old?.release();
    await holds.enter("a", undefined, false, acquiring(undefined));
    expect([acquisitions, lease.releases]).toEqual([2, 0]);
    own?.assertHeld();
  });

  it("acquires again after the hold's deadline, even before a timer has aborted its signal", async () => {
    const overdue = { ...fakeLease() };
    await holds.enter("a", undefined, true, acquiring(overdue));
    overdue.validUntil = performance.now();
    const own = await holds.enter("a", undefined, true, acquiring({ ...fakeLease(), fencingToken: 8n }));
    expect([overdue.signal.aborted, own?.fencingToken]).toEqual([false, 8n]);
  });

  it("makes concurrent calls wait for one acquisition, whose failure rejects only its own call", async () => {
    let fail: (error: Error) => void = () => {};
    const failing = rejection(
      holds.enter("a", undefined, true, () => new Promise<Lease>((_, reject) => void (fail = reject))),
    );
    const second = trackSettled(holds.enter("a", undefined, true, acquiring(fakeLease())));
    const third = trackSettled(holds.enter("a", undefined, true, acquiring(fakeLease())));
    await flushMicrotasks();
    expect([second.state, third.state, acquisitions]).toEqual(["pending", "pending", 0]);
    fail(new Error("of the first"));
    expect((await failing).message).toBe("of the first");
    expect((await second.promise)?.fencingToken).toBe((await third.promise)?.fencingToken);
    expect(acquisitions).toBe(1);
  });

  it("keeps waiting calls in order, with constant work for each failed acquisition", async () => {
    const count = 200;
    const order: number[] = [];
    let checks = 0;
    const signal = Object.assign(new AbortController().signal, { throwIfAborted: () => void checks++ });
    const calls = Array.from({ length: count }, (_, index) =>
      holds.enter("a", signal, true, async () => {
        order.push(index);
        throw new Error("timed out");
      }),
    );
    await Promise.allSettled(calls);
    expect(order).toEqual(calls.map((_, index) => index));
    expect(checks).toBeLessThan(2 * count);
  });

  it("enter() rejects if it is aborted while it waits for another call's acquisition", async () => {
    const controller = new AbortController();
    void holds.enter("a", undefined, true, () => new Promise<Lease>(() => {}));
    const waiting = rejection(holds.enter("a", controller.signal, true, acquiring(fakeLease())));
    controller.abort(new Error("enough"));
    expect((await waiting).message).toBe("enough");
    expect(acquisitions).toBe(0);
  });

  it("a non-blocking enter() waits for another non-blocking call, but not for a blocking one", async () => {
    let got: (lease: Lease) => void = () => {};
    const waiting = (): Promise<Lease> =>
      new Promise((resolve) => {
        got = resolve;
      });
    const first = holds.enter("a", undefined, true, waiting);
    expect(await holds.enter("a", undefined, false, acquiring(fakeLease()))).toBeUndefined();
    expect(acquisitions).toBe(0);
    const lease = fakeLease();
    got(lease);
    const entered = await first;
    const beside = await holds.enter("a", undefined, false, acquiring(undefined));
    expect(acquisitions).toBe(0);
    await entered?.release();
    await beside?.release();
    const tries = [
      holds.enter("a", undefined, false, acquiring(fakeLease())),
      holds.enter("a", undefined, false, acquiring(undefined)),
    ];
    expect((await Promise.all(tries)).map((tried) => tried !== undefined)).toEqual([true, true]);
    expect(acquisitions).toBe(1);
  });
});
