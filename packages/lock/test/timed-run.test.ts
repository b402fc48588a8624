import { getEventListeners } from "node:events";
import type { Lease } from "@quorate/core";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { trackSettled } from "../../../test/support/fake/turns.ts";
import { runWithTimeout } from "../src/run-timeout/run-with-timeout.ts";
import { detachRunTimeout, inheritRunTimeout, untilGraceEnds, viewWithin } from "../src/run-timeout/timed-lease.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const hang = (): Promise<never> => new Promise(() => {});

function localLease() {
  const release = vi.fn(async () => {});
  const { signal } = new AbortController();
  const members = { fencingToken: 7n, signal, validUntil: Number.POSITIVE_INFINITY, release };
  return { ...members, assertHeld: vi.fn(), transaction: vi.fn(), [Symbol.asyncDispose]: release };
}

/** Runs a callback with a timeout of 50 ms under a lock without a server, whose grace period is 1 s. */
function start(callback: () => unknown = hang) {
  const [granted, warn] = [localLease(), vi.fn()];
  let lease!: Lease;
  const options = { runTimeoutMs: 50, path: "/l", client: undefined, logger: { warn }, onTimeout() {} };
  const result = runWithTimeout<Lease, unknown>(granted, (held) => ((lease = held), callback()), options);
  return { granted, lease, warn, result: result.catch((error: unknown) => error) };
}

it("runWithTimeout() warns and releases a lock without a server 1 s after the timeout", async () => {
  const { granted, warn, result } = start();
  await vi.advanceTimersByTimeAsync(1_049);
  expect(granted.release).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(granted.release).toHaveBeenCalledOnce();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("lock /l did not stop within 1000 ms"));
  expect(await result).toMatchObject({ code: "TIMEOUT" });
});

it("runWithTimeout() rejects a commit in the grace period, even of a transaction that began in time", async () => {
  const { granted, lease } = start();
  const commit = vi.fn(async () => []);
  granted.transaction.mockReturnValue({ commit });
  const early = lease.transaction();
  await vi.advanceTimersByTimeAsync(50);
  await expect(early.commit()).rejects.toMatchObject({ code: "LEASE_LOST", reason: "deadline-passed" });
  expect([commit.mock.calls, granted.release.mock.calls]).toEqual([[], []]);
});

it("runWithTimeout() leaves no listener or deadline after a callback that ends in time", async () => {
  const { granted, lease, result } = start(() => "done");
  expect(await result).toBe("done");
  expect([getEventListeners(granted.signal, "abort"), lease.validUntil]).toEqual([[], granted.validUntil]);
});

it("runWithTimeout() releases a forgotten nested lease without a warning about the callback", async () => {
  const { lease, warn } = start(() => new Promise((resolve) => setTimeout(resolve, 60)));
  const nested = localLease();
  inheritRunTimeout(lease, nested);
  await vi.advanceTimersByTimeAsync(1_049);
  expect(nested.release).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect([nested.release.mock.calls, warn.mock.calls]).toEqual([[[]], []]);
});

it("detachRunTimeout() keeps the timeout from aborting or releasing a nested lease", async () => {
  const nested = localLease();
  const view = inheritRunTimeout(start().lease, nested);
  detachRunTimeout(view);
  await vi.advanceTimersByTimeAsync(1_050);
  expect([view.signal.aborted, nested.release.mock.calls]).toEqual([false, []]);
});

it("untilGraceEnds() rejects when the grace period of an inherited timeout ends", async () => {
  const waiting = trackSettled(untilGraceEnds(inheritRunTimeout(start().lease, localLease()), hang()));
  await vi.advanceTimersByTimeAsync(1_049);
  expect(waiting.state).toBe("pending");
  await vi.advanceTimersByTimeAsync(1);
  expect(waiting.state).toBe("failed");
});

it("viewWithin() and inheritRunTimeout() return the lease itself if the outer one has no timeout", () => {
  const lease = localLease();
  expect(viewWithin(localLease(), lease)).toBe(lease);
  expect(inheritRunTimeout(undefined, lease)).toBe(lease);
});
