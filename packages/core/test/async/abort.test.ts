import { describe, expect, it } from "vitest";
import { listenersOf } from "../../../../test/support/listeners.ts";
import { onAbort, untilAborted } from "../../src/async/abort.ts";

describe("onAbort()", () => {
  it("calls each listener once, in order, and registers only one listener on the signal", () => {
    const controller = new AbortController();
    const listeners = listenersOf(controller.signal);
    const calls: number[] = [];
    for (let index = 0; index < 100; index++) onAbort(controller.signal, () => calls.push(index));
    expect(listeners.count).toBe(1);
    controller.abort();
    controller.abort();
    expect(calls).toEqual(Array.from({ length: 100 }, (_, index) => index));
  });

  it("skips a removed listener, even during the abort, and unregisters after the last removal", () => {
    const controller = new AbortController();
    const listeners = listenersOf(controller.signal);
    const calls: string[] = [];
    const listener = (): void => void calls.push("shared");
    const [first, second] = [onAbort(controller.signal, listener), onAbort(controller.signal, listener)];
    first();
    first();
    expect(listeners.count).toBe(1);
    second();
    expect(listeners.count).toBe(0);
    let leave = (): void => {};
    onAbort(controller.signal, () => leave());
    leave = onAbort(controller.signal, listener);
    controller.abort();
    leave();
    expect(calls).toEqual([]);
  });

  it("does nothing without a signal, or if the signal has already aborted", () => {
    const calls: string[] = [];
    onAbort(undefined, () => calls.push("none"))();
    onAbort(AbortSignal.abort(), () => calls.push("late"))();
    const controller = new AbortController();
    onAbort(controller.signal, () => onAbort(controller.signal, () => calls.push("during")));
    controller.abort();
    expect(calls).toEqual([]);
  });
});

describe("untilAborted()", () => {
  it("resolves whether a signal aborts before or after the call, and leaves no listener on the others", async () => {
    const [first, second] = [new AbortController(), new AbortController()];
    const listeners = listenersOf(first.signal);
    const waiting = untilAborted(first.signal, second.signal);
    expect(listeners.count).toBe(1);
    second.abort();
    await waiting;
    await untilAborted(first.signal, second.signal);
    expect(listeners.count).toBe(0);
  });
});
