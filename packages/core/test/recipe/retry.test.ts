import { ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { flushMicrotasks, rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import type { Client } from "../../src/client/client.ts";
import { ConnectionLossError, SessionExpiredError } from "../../src/errors/client-errors.ts";
import { errorFromServer } from "../../src/errors/server-errors.ts";
import {
  type RetryTransientOptions,
  retryAcrossSessions,
  retryIdempotent,
  retryInSession,
  retryTransient,
} from "../../src/recipe/retry.ts";
import { systemRandom } from "../../src/runtime/random.ts";
import { clientForEach } from "../support/client-for-each.ts";

const opened = clientForEach({ sessionTimeoutMs: 30_000 });

beforeEach(() => void vi.spyOn(systemRandom, "float").mockReturnValue(0));
afterEach(() => void vi.restoreAllMocks());

const throttled = errorFromServer(ErrorCode.THROTTLED_OP, {});
const noAuth = errorFromServer(ErrorCode.NO_AUTH, {});
const noNode = errorFromServer(ErrorCode.NO_NODE, {});
const lost = new ConnectionLossError("lost", { outcome: "not-applied" });
const expired = new SessionExpiredError("expired");

/** A request that fails with each error in turn and then succeeds. `delays` has the milliseconds before each retry. */
function failing(...errors: Error[]): { readonly request: () => Promise<string>; readonly delays: number[] } {
  const delays: number[] = [];
  let lastAt: number | undefined;
  const request = async (): Promise<string> => {
    if (lastAt !== undefined) delays.push(performance.now() - lastAt);
    lastAt = performance.now();
    const error = errors.shift();
    if (error !== undefined) throw error;
    return "done";
  };
  return { request, delays };
}

async function after<T>(durationMs: number, promise: Promise<T>): Promise<T> {
  const tracked = trackSettled(promise);
  await vi.advanceTimersByTimeAsync(durationMs);
  expect(tracked.state).not.toBe("pending");
  return promise;
}

type Retry = (request: () => Promise<string>, signal?: AbortSignal) => Promise<string>;

describe.each<[string, Retry]>([
  ["retryInSession()", (request, signal) => retryInSession(opened.client.session, request, signal)],
  ["retryIdempotent()", (request, signal) => retryIdempotent(opened.client, request, signal)],
])("%s", (_, retry) => {
  it("doubles its delay after each transient error, up to 2 s", async () => {
    const { request, delays } = failing(...Array.from({ length: 7 }, () => throttled));
    expect(await after(10_000, retry(request))).toBe("done");
    expect(delays).toEqual([100, 200, 400, 800, 1_600, 2_000, 2_000]);
  });

  it("retries a connection loss without a delay", async () => {
    const { request, delays } = failing(lost, lost);
    expect([await after(0, retry(request)), delays]).toEqual(["done", [0, 0]]);
  });

  it.each([[[noNode]], [[throttled, noNode]]])(
    "rejects with the first error that is not transient (%#)",
    async (errors) => {
      await expect(after(100, retry(failing(...errors).request))).rejects.toBe(noNode);
    },
  );

  it("rejects with the signal's reason, without another attempt, if it aborts during a backoff", async () => {
    const { request, delays } = failing(throttled);
    const controller = new AbortController();
    const retrying = retry(request, controller.signal);
    await flushMicrotasks();
    controller.abort(new Error("enough"));
    await expect(after(0, retrying)).rejects.toThrow("enough");
    expect(delays).toEqual([]);
  });
});

it("retryIdempotent() retries after a session expiry, and retryInSession() does not", async () => {
  expect(await after(0, retryIdempotent(opened.client, failing(expired).request))).toBe("done");
  await expect(after(0, retryInSession(opened.client.session, failing(expired).request))).rejects.toBe(expired);
});

describe("retryAcrossSessions()", () => {
  const exists = (signal?: AbortSignal) =>
    trackSettled(retryAcrossSessions(opened.client, signal, (session) => session.exists("/")));

  /** Ends one session for each entry, `afterMs` into the attempt, with that request as its last. */
  async function loseSessions(lastRequests: readonly (string | undefined)[], afterMs = 0): Promise<void> {
    for (const lastRequest of lastRequests) {
      await vi.advanceTimersByTimeAsync(afterMs);
      await Object.assign(opened.driver.session, { lastRequest }).expire();
      await opened.driver.session.connect();
    }
  }

  const five = (op: string | undefined) => Array.from({ length: 5 }, () => op);

  it("rejects with UNSUPPORTED if five sessions in a row end within 2 s on the same request", async () => {
    const { promise } = exists();
    await loseSessions(five("exists"), 1_999);
    await expect(after(0, promise)).rejects.toMatchObject({
      code: "UNSUPPORTED",
      op: "exists",
      message: "exists: the server ended 5 sessions in a row on this request, and probably does not support it",
      cause: { code: "SESSION_EXPIRED" },
    });
  });

  it.each([
    ["after 2 s", five("exists"), 2_000],
    ["on no request", five(undefined), 0],
    ["on different requests", ["exists", "exists", "create2", "exists", "exists"], 0],
  ])("keeps retrying if the sessions end %s", async (_, lastRequests, afterMs) => {
    const lookup = exists();
    await loseSessions(lastRequests, afterMs);
    await opened.driver.session.serve();
    expect(lookup.state).toBe("done");
  });

  it("keeps retrying if each session has served an attempt before it ends, as when an expiry evicts a waiter", async () => {
    const lookup = trackSettled(retryAcrossSessions(opened.client, undefined, (session) => session.exists("/none")));
    for (const op of five("exists")) {
      await opened.driver.session.serve(1);
      await loseSessions([op]);
    }
    expect(lookup.state).toBe("pending");
  });

  it("starts the attempt synchronously if the client is connected", () => {
    exists(new AbortController().signal);
    expect(opened.driver.session.log).toEqual(["exists /"]);
  });

  it.each(["disconnect", "expire"] as const)(
    "does not start the attempt between %s() and a connection",
    async (fault) => {
      await opened.driver.session[fault]();
      const attempt = vi.fn(async () => true);
      const retrying = retryAcrossSessions(opened.client, undefined, attempt);
      await flushMicrotasks();
      expect(attempt).not.toHaveBeenCalled();
      await opened.driver.session.connect();
      expect(await retrying).toBe(true);
    },
  );

  it("does not start the attempt if the signal has aborted", async () => {
    await expect(after(0, exists(AbortSignal.abort()).promise)).rejects.toMatchObject({ code: "ABORTED" });
    expect(opened.driver.session.log).toEqual([]);
  });

  it("retries a SessionExpiredError that arrives before the session has ended", async () => {
    const { signal } = new AbortController();
    expect(await retryAcrossSessions(opened.client, signal, failing(expired).request)).toBe("done");
  });

  it("rejects with the attempt's own error if the client closes", async () => {
    const error = new Error("the attempt's");
    const attempt = () => opened.client.close().then(() => Promise.reject(error));
    await expect(retryAcrossSessions(opened.client, undefined, attempt)).rejects.toBe(error);
  });

  it("rejects with INVALID_ARGUMENT if it is not given a client", async () => {
    const error = await rejection(retryAcrossSessions({} as Client, undefined, async () => true));
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT", op: "retryAcrossSessions" });
  });
});

describe("retryTransient()", () => {
  function retry(request: () => Promise<string>, options: Partial<RetryTransientOptions> = {}): Promise<string> {
    return retryTransient(request, { client: opened.client, action: "plan", ...options });
  }

  it("retries every 500 ms, and logs at warn unless no server was available", async () => {
    const logger = testLogger({ warn: vi.fn(), debug: vi.fn() });
    const { request, delays } = failing(noNode, lost);
    expect([await after(1_000, retry(request, { client: { logger } })), delays]).toEqual(["done", [500, 500]]);
    expect(logger.warn.mock.calls).toEqual([["failed to plan; retrying", { error: noNode }]]);
    expect(logger.debug.mock.calls).toEqual([["failed to plan; retrying", { error: lost }]]);
  });

  it("warns once of each of two alternating errors, and logs their repetitions at debug", async () => {
    const logger = testLogger({ warn: vi.fn(), debug: vi.fn() });
    await after(2_000, retry(failing(noNode, throttled, noNode, throttled).request, { client: { logger } }));
    expect([logger.warn.mock.calls.length, logger.debug.mock.calls.length]).toEqual([2, 2]);
  });

  it("rejects with a permanent error without a retry", async () => {
    await expect(after(0, retry(failing(noAuth).request))).rejects.toBe(noAuth);
  });

  it("rejects with the first error for which shouldRetry returns false", async () => {
    const shouldRetry = (error: unknown): boolean => error !== noNode;
    await expect(after(500, retry(failing(throttled, noNode).request, { shouldRetry }))).rejects.toBe(noNode);
  });

  it.each(["the signal aborts", "the session ends"])(
    "ends its delay and rejects with the next error if %s",
    async (how) => {
      const controller = new AbortController();
      const options = { signal: controller.signal, session: opened.client.session };
      const retrying = trackSettled(retry(failing(throttled, noNode).request, options));
      await flushMicrotasks();
      if (how === "the signal aborts") controller.abort();
      else await opened.driver.session.expire();
      await expect(after(0, retrying.promise)).rejects.toBe(noNode);
    },
  );
});
