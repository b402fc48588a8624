import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { flushMicrotasks } from "../../../../test/support/fake/turns.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { safeLogger, silentLogger } from "../../src/diagnostics/logger.ts";
import {
  type HealthCheckOptions,
  type HealthCheckResult,
  HealthGate,
} from "../../src/recipe/keep-alive/health-check.ts";

let gate: HealthGate | undefined;
let changes: (boolean | undefined)[];
const defaults = { path: "/a", onChange: () => {}, logger: silentLogger };

beforeEach(() => {
  vi.useFakeTimers();
  changes = [];
});

afterEach(async () => {
  gate?.stop();
  await flushMicrotasks();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

async function open(check: HealthCheckOptions["check"], options: Partial<HealthCheckOptions> = {}): Promise<void> {
  gate = new HealthGate({ check, ...options }, { ...defaults, onChange: () => changes.push(gate?.isHealthy) });
  await flushMicrotasks();
}

describe("HealthGate", () => {
  it("checks immediately and then at each interval, and reports only changes", async () => {
    const results: HealthCheckResult[] = [true, undefined, false, false, true];
    let checks = 0;
    await open(() => results[checks++], { intervalMs: 100 });
    expect([checks, gate?.isHealthy, changes]).toEqual([1, true, [true]]);
    await vi.advanceTimersByTimeAsync(99);
    expect(checks).toBe(1);
    await vi.advanceTimersByTimeAsync(1);
    expect([checks, changes]).toEqual([2, [true]]);
    await vi.advanceTimersByTimeAsync(300);
    expect([checks, changes]).toEqual([5, [true, false, true]]);
  });

  it.each([
    [false, [true, false]],
    [false, [{ ok: true }, new Response(null, { status: 503 })]],
    [false, [true, [true, false]]],
    [false, [true, new Error("no database")]],
    [false, [{ status: "rejected", reason: "no database" }]],
    [false, [{ status: "fulfilled", value: false }]],
    [true, [{ status: "fulfilled", value: undefined }]],
    [true, [{ id: 1, status: "rejected", reason: "a row of a table" }]],
    [true, [true, undefined, new Response()]],
    [true, [{ one: 1 }, null, 0]],
    [true, []],
  ])("sets isHealthy to %s if the check returns the parts %j", async (isHealthy, parts) => {
    await open(() => parts as HealthCheckResult);
    expect(gate?.isHealthy).toBe(isHealthy);
  });

  it("reports a start error if the first result contains a promise", async () => {
    await open(() => [true, [Promise.resolve(false)]] as never);
    expect(gate?.startError).toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringContaining("Promise.all()"),
    });
  });

  it("logs only the first of consecutive errors", async () => {
    const warnings: unknown[] = [];
    const logger = testLogger({ warn: (...message: unknown[]) => warnings.push(message) });
    const error = new Error("broken");
    let isBroken = true;
    const check = (): void => {
      if (isBroken) throw error;
    };
    gate = new HealthGate({ check, intervalMs: 100 }, { ...defaults, logger });
    await vi.advanceTimersByTimeAsync(300);
    expect(warnings).toEqual([[expect.stringContaining("the health check of /a failed"), { error }]]);
    isBroken = false;
    await vi.advanceTimersByTimeAsync(100);
    isBroken = true;
    await vi.advanceTimersByTimeAsync(100);
    expect(warnings.length).toBe(2);
  });

  it("logs a different error that follows the first one, and further ones once a minute", async () => {
    const logger = testLogger({ warn: vi.fn<(message: string, details?: object) => void>() });
    const errors = ["connection refused", "status 503", "status 404"].map((message) => new Error(message));
    let count = 0;
    const check = (): never => {
      throw errors[Math.min(count++, 2)] as Error;
    };
    gate = new HealthGate(check, { ...defaults, logger });
    await vi.advanceTimersByTimeAsync(60_000);
    expect(logger.warn).toHaveBeenCalledTimes(2);
    await vi.advanceTimersByTimeAsync(600_000);
    expect(logger.warn.mock.calls.map(([, details]) => details)).toEqual(errors.map((error) => ({ error })));
  });

  const checks = {
    passes: () => true,
    false: () => false,
    throws: () => Promise.reject(new Error("broken")),
    hangs: () => new Promise<boolean>(() => {}),
  };
  const returnedFalse = "the health check of /a returned false; its znode is absent until the check passes";
  const failed = "the health check of /a failed; its znode is absent until the check passes";

  it.for([
    [["passes", "throws"], 1, [failed]],
    [["passes", "hangs"], 1, [failed]],
    [["passes", "throws"], 3, ["the health check of /a failed; its znode is removed after 3 consecutive failures"]],
    [["false", "passes", "false", "passes", "false"], 1, [returnedFalse, returnedFalse]],
    [["false", "throws", "false", "throws"], 1, [returnedFalse, failed]],
    [["passes", "false", "throws", "passes", "false", "throws"], 1, [returnedFalse, failed]],
  ] as const)(
    "logs the znode and the cause for %j with a threshold of %i",
    async ([steps, failureThreshold, expected]) => {
      const warnings: string[] = [];
      const logger = testLogger({ warn: (message: string) => warnings.push(message) });
      let count = 0;
      const check = (): boolean | Promise<boolean> => checks[steps[count++] ?? "passes"]();
      gate = new HealthGate({ check, failureThreshold }, { ...defaults, logger });
      await vi.advanceTimersByTimeAsync(30_000);
      expect(warnings).toEqual(expected);
    },
  );

  it.for(["false", "throws"] as const)("logs %s once for successive gates, without a URL's query", async (name) => {
    const logger = testLogger({ warn: vi.fn<(message: string) => void>() });
    let history: HealthGate["history"] | undefined;
    for (let count = 0; count < 2; count++) {
      gate = new HealthGate(checks[name], {
        ...defaults,
        logger: safeLogger(logger),
        history,
        path: "/a%3Ftoken%3Dsecret",
      });
      await vi.advanceTimersByTimeAsync(0);
      gate.stop();
      ({ history } = gate);
    }
    expect(logger.warn.mock.calls.map(([message]) => message)).toEqual([expect.stringContaining(" /a%3F... ")]);
  });

  it("treats a thrown error or a rejection as unhealthy", async () => {
    await open(() => {
      throw new Error("ill");
    });
    expect(changes).toEqual([false]);
    gate?.stop();
    changes = [];
    await open(() => Promise.reject(new Error("ill")));
    expect(changes).toEqual([false]);
  });

  it("treats a timeout as unhealthy and aborts the check's signal", async () => {
    let signal: AbortSignal | undefined;
    await open(
      (given) => {
        signal = given;
        return new Promise(() => {});
      },
      { timeoutMs: 50, intervalMs: 1_000 },
    );
    expect([gate?.isHealthy, signal?.aborted]).toEqual([undefined, false]);
    await vi.advanceTimersByTimeAsync(50);
    expect([gate?.isHealthy, signal?.aborted]).toEqual([false, true]);
  });

  it("stop() aborts the running check and ignores its result", async () => {
    let finish: (result: boolean) => void = () => {};
    let signal: AbortSignal | undefined;
    await open((given) => {
      signal = given;
      return new Promise((resolve) => {
        finish = resolve;
      });
    });
    gate?.stop();
    expect(signal?.aborted).toBe(true);
    finish(true);
    await flushMicrotasks();
    expect(changes).toEqual([]);
  });

  it("throws INVALID_ARGUMENT for a negative or non-numeric intervalMs or timeoutMs", () => {
    const check = (): boolean => true;
    for (const times of [
      { intervalMs: Number.NaN },
      { intervalMs: -1 },
      { timeoutMs: Number.NaN },
      { timeoutMs: "1" },
    ]) {
      expect(() => new HealthGate({ check, ...times } as HealthCheckOptions, defaults)).toThrow(
        expect.objectContaining({ code: "INVALID_ARGUMENT" }),
      );
    }
  });

  it("throws INVALID_ARGUMENT if check is not a function", () => {
    expect(() => new HealthGate({} as HealthCheckOptions, defaults)).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT" }),
    );
  });
});
