import { expect, it, vi } from "vitest";
import { LeaseLostError } from "../../../src/errors/client-errors.ts";
import { BaseLease } from "../../../src/recipe/lease/base-lease.ts";
import { interrupt } from "../../../src/recipe/lease/lease-state.ts";
import { logLateError, runCallback } from "../../../src/recipe/lease/run-callback.ts";

class FakeLease extends BaseLease {
  loss: LeaseLostError | undefined;

  assertHeld(): void {
    if (this.loss !== undefined) throw this.loss;
  }
}

const options = { subject: "x", path: "/x" };
const reason = new Error("stop");
const circular = new Error("circular");
circular.cause = circular;

it.each([
  ["the signal's reason", "stopped", reason],
  ["an error that wraps the reason", "stopped", { cause: { cause: reason } }],
  ["an AbortError without a cause", "stopped", { name: "AbortError" }],
  ["an AbortedError without a cause", "stopped", { name: "AbortedError" }],
  ["the CanceledError of axios", "stopped", { name: "CanceledError" }],
  ["an AbortError with another cause", "failed", { name: "AbortError", cause: new Error("timeout") }],
  ["a circular error", "failed", circular],
  ["undefined", "failed", undefined],
] as const)("runCallback() reports %s as %s after a request to stop", async (_, kind, error) => {
  const lease = new FakeLease();
  interrupt(lease, reason);
  const callback = (): Promise<never> => Promise.reject(error);
  expect(await runCallback(lease, callback, options)).toEqual({ kind, error });
  const stopSignal = AbortSignal.abort(reason);
  expect(await runCallback(new FakeLease(), callback, { ...options, stopSignals: [stopSignal] })).toEqual({
    kind,
    error,
  });
});

it("runCallback() reports an AbortError as failed without a request to stop", async () => {
  const end = await runCallback(new FakeLease(), () => AbortSignal.abort().throwIfAborted(), options);
  expect(end.kind).toBe("failed");
});

it("runCallback() reports a loss as stopped before the signal has aborted, and aborts the signal with it", async () => {
  const lease = new FakeLease();
  lease.loss = new LeaseLostError("lost", { reason: "deadline-passed" });
  expect(await runCallback(lease, () => lease.assertHeld(), options)).toEqual({ kind: "stopped", error: lease.loss });
  expect(lease.signal.reason).toBe(lease.loss);
});

it("runCallback() reports the loss of another lease as failed", async () => {
  const error = new LeaseLostError("lost", { reason: "deadline-passed" });
  expect(await runCallback(new FakeLease(), () => Promise.reject(error), options)).toEqual({ kind: "failed", error });
});

it.each([
  ["stopped", "debug"],
  ["failed", "warn"],
] as const)("logLateError() logs a callback that has %s at %s", (kind, level) => {
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  logLateError({ kind, error: reason }, "x", logger);
  expect(logger[level]).toHaveBeenCalledWith("the callback of x failed after it was asked to stop", { error: reason });
});
