import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { withDeadline, withDeadlineSignal } from "../../src/async/deadline.ts";
import { AbortedError, InvalidArgumentError, TimeoutError } from "../../src/errors/client-errors.ts";
import { clampDelay } from "../../src/time/timers.ts";
import { listenersOf } from "../support/listeners.ts";
import { rejection, turns } from "../support/turns.ts";

const context = { op: "get", path: "/a" };

/** Never settles. */
function forever(): Promise<never> {
  return new Promise(() => {});
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

describe("bounded", () => {
  it("passes on what comes in time, and leaves no timer and no listener", async () => {
    const controller = new AbortController();
    const listeners = listenersOf(controller.signal);
    const callOptions = { signal: controller.signal, timeoutMs: 10 };
    expect(await withDeadlineSignal(callOptions, context, async () => "value")).toBe("value");
    expect(
      await rejection(withDeadlineSignal(callOptions, context, () => Promise.reject(new Error("mine")))),
    ).toMatchObject({
      message: "mine",
    });
    expect([vi.getTimerCount(), listeners.count]).toEqual([0, 0]);
  });

  it("starts at once", () => {
    const run = vi.fn(forever);
    void withDeadlineSignal({ timeoutMs: 10 }, context, run);
    expect(run).toHaveBeenCalledOnce();
  });

  it("rejects with TimeoutError when the time is up, and tells what runs on by the very same error", async () => {
    let inner: AbortSignal | undefined;
    const result = rejection(
      withDeadlineSignal({ timeoutMs: 10 }, context, (signal) => {
        inner = signal;
        return forever();
      }),
    );
    await vi.advanceTimersByTimeAsync(9);
    expect(inner?.aborted).toBe(false);
    await vi.advanceTimersByTimeAsync(1);
    const error = await result;
    expect(error).toBeInstanceOf(TimeoutError);
    expect(error).toMatchObject({ code: "TIMEOUT", op: "get", path: "/a", retryable: true, outcome: "unknown" });
    expect(error.message).toBe("get /a: not done within 10 ms");
    expect(inner?.reason).toBe(error);
  });

  it("rejects with AbortedError when the signal aborts, its reason the cause", async () => {
    const controller = new AbortController();
    const listeners = listenersOf(controller.signal);
    const callOptions = { signal: controller.signal, timeoutMs: 10 };
    const result = rejection(withDeadlineSignal(callOptions, { ...context, outcome: () => "not-applied" }, forever));
    controller.abort("enough");
    const error = await result;
    expect(error).toBeInstanceOf(AbortedError);
    expect(error).toMatchObject({ code: "ABORTED", cause: "enough", outcome: "not-applied", retryable: false });
    expect([vi.getTimerCount(), listeners.count]).toEqual([0, 0]);
  });

  it("runs nothing under a signal that is aborted already", async () => {
    const run = vi.fn(forever);
    const error = await rejection(withDeadlineSignal({ signal: AbortSignal.abort() }, context, run));
    expect(error).toMatchObject({ code: "ABORTED", outcome: "not-applied" });
    expect(run).not.toHaveBeenCalled();
  });

  it("gives what comes too late to be seen to `discard`, and nothing else", async () => {
    const discarded: string[] = [];
    const late = withDeadlineSignal(
      { timeoutMs: 10 },
      context,
      () => new Promise<string>((resolve) => setTimeout(() => resolve("late"), 20)),
      (value) => discarded.push(value),
    );
    await Promise.all([rejection(late), vi.advanceTimersByTimeAsync(20)]);
    expect(discarded).toEqual(["late"]);
    await withDeadlineSignal(
      { timeoutMs: 10 },
      context,
      async () => "in time",
      (value) => discarded.push(value),
    );
    expect(discarded).toEqual(["late"]);
  });

  it("either hands a value out or discards it, whenever the signal aborts", async () => {
    for (let delay = 0; delay < 10; delay++) {
      const controller = new AbortController();
      let discarded = 0;
      const result = withDeadlineSignal(
        { signal: controller.signal },
        context,
        async () => "value",
        () => discarded++,
      ).then(
        () => 1,
        () => 0,
      );
      for (let turn = 0; turn < delay; turn++) await Promise.resolve();
      controller.abort();
      await turns();
      expect((await result) + discarded).toBe(1);
    }
  });

  it("swallows what fails after a bound was hit", async () => {
    const result = withDeadlineSignal({ timeoutMs: 1 }, context, async (signal) => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      throw new Error("nobody listens");
    });
    await Promise.all([rejection(result), vi.advanceTimersByTimeAsync(1)]);
  });

  it("rejects, and leaves nothing, when what it runs throws at once", async () => {
    const error = await rejection(
      withDeadlineSignal({ timeoutMs: 10 }, context, () => {
        throw new Error("at once");
      }),
    );
    expect(error.message).toBe("at once");
    expect(vi.getTimerCount()).toBe(0);
  });

  it.each([-1, Number.NaN, "5" as unknown as number])("rejects timeoutMs %j", async (timeoutMs) => {
    const error = await rejection(withDeadlineSignal({ timeoutMs }, context, forever));
    expect(error).toBeInstanceOf(InvalidArgumentError);
    expect(error.message).toContain(String(timeoutMs));
    expect(await rejection(withDeadline({ timeoutMs }, context, forever))).toBeInstanceOf(InvalidArgumentError);
  });

  it("does not take a time beyond what timers can do for none at all", async () => {
    let state = "pending";
    withDeadlineSignal({ timeoutMs: 2 ** 40 }, context, forever).catch(() => {
      state = "failed";
    });
    await vi.advanceTimersByTimeAsync(1_000);
    expect(state).toBe("pending");
    withDeadlineSignal({ timeoutMs: Number.POSITIVE_INFINITY }, context, forever).catch(() => {});
    expect(vi.getTimerCount()).toBe(1);
    expect(clampDelay(-5)).toBe(0);
  });
});

describe("within", () => {
  it("adds nothing where there are no bounds", async () => {
    const run = vi.fn(async (bounds: object) => bounds);
    expect(await withDeadline({}, context, run)).toEqual({});
    expect(vi.getTimerCount()).toBe(0);
  });

  it("keeps the time once, and tells what it runs whether it is kept", async () => {
    const inner = await withDeadline({ timeoutMs: 10 }, context, async (callOptions) => callOptions);
    expect(inner).toEqual({ signal: expect.any(AbortSignal), timeoutMs: Number.POSITIVE_INFINITY });
    const { signal } = new AbortController();
    const untimed = await withDeadline({ signal }, context, async (callOptions) => callOptions);
    expect(untimed).toEqual({ signal: expect.any(AbortSignal), timeoutMs: undefined });
  });
});
