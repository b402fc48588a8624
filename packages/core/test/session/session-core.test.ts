import os from "node:os";
import { ErrorCode } from "@quorate/protocol";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { FakeDriver, type FakeSession } from "../../../../test/support/fake/fake-driver.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { allCapabilities } from "../../src/driver/capabilities.ts";
import { ClosedError, SessionExpiredError } from "../../src/errors/client-errors.ts";
import { AuthFailedError, errorFromServer } from "../../src/errors/server-errors.ts";
import { setSimulationScope } from "../../src/time/simulation-scope.ts";
import { connectCore, fakeTimersForEach, openCore as open } from "../support/open-core.ts";

const sync = { op: "sync", path: "/" } as const;

fakeTimersForEach();

describe("the local deadline", () => {
  it("is the send time of the last acknowledged request plus three quarters of the timeout", async () => {
    const { core, session } = open();
    expect(core.validUntil).toBe(Number.NEGATIVE_INFINITY);
    await session.connect();
    const connectedAt = performance.now();
    expect(core.validUntil).toBe(connectedAt + 6_000);
    await vi.advanceTimersByTimeAsync(1_000);
    const reply = core.request(sync);
    await vi.advanceTimersByTimeAsync(2_000);
    expect(core.validUntil).toBe(connectedAt + 6_000);
    await session.respond();
    await reply;
    // Sent at 1 s and acknowledged at 3 s: the server may count from 1 s.
    expect(core.validUntil).toBe(connectedAt + 7_000);
    await core.end(new ClosedError("done"), 2_000);
  });

  it.each([
    ["the requested margin", 500, 3_500],
    ["a margin of at most three quarters", 5_000, 1_000],
  ])("uses the negotiated timeout and %s", async (_, marginMs, validMs) => {
    const { core, session } = open({ marginMs });
    await session.connect({ negotiatedTimeoutMs: 4_000 });
    expect(core.validUntil).toBe(performance.now() + validMs);
    await core.end(new ClosedError("done"), 2_000);
  });

  it("ends the session if nothing is acknowledged, regardless of when the connection broke", async () => {
    const { core, session, endings } = open();
    await session.connect();
    await vi.advanceTimersByTimeAsync(5_900);
    await session.disconnect();
    expect(core.signal.aborted).toBe(false);
    await vi.advanceTimersByTimeAsync(101);
    expect(endings).toMatchObject([{ fatal: false, reason: { code: "SESSION_EXPIRED", endedBy: "deadline" } }]);
    expect(core.signal.reason).toBe(endings[0]?.reason);
    expect(core.validUntil).toBeLessThanOrEqual(performance.now());
    expect(session.closeCalls).toBe(1);
  });

  it("is extended by each response", async () => {
    const { core, session, endings } = open();
    await session.connect();
    for (let round = 0; round < 5; round++) {
      await vi.advanceTimersByTimeAsync(5_000);
      const reply = core.request(sync);
      await session.respond();
      await reply;
    }
    expect(endings).toEqual([]);
    await vi.advanceTimersByTimeAsync(6_001);
    expect(endings).toHaveLength(1);
  });

  it("does not end the session if a response is waiting unread in the socket", async () => {
    const { core, session, endings } = open();
    await session.connect();
    await vi.advanceTimersByTimeAsync(5_000);
    const reply = core.request(sync);
    await vi.advanceTimersByTimeAsync(900);
    // The event loop was blocked past the deadline. Its timer fires first; then the socket is read.
    setTimeout(() => void session.respond(), 100);
    await vi.advanceTimersByTimeAsync(100);
    await reply;
    await vi.advanceTimersByTimeAsync(1);
    expect(endings).toEqual([]);
    expect(core.connected).toBe(true);
    await core.end(new ClosedError("done"), 2_000);
  });

  it("holds back calls while it has passed, and continues if an unread response extends it", async () => {
    const { core, session, endings } = open();
    await session.connect();
    await vi.advanceTimersByTimeAsync(5_000);
    void core.request(sync);
    const { validUntil } = core;
    vi.spyOn(performance, "now").mockReturnValue(validUntil);
    expect([core.connected, core.canSend]).toEqual([false, false]);
    const waiting = trackSettled(core.whenConnected());
    await session.respond();
    expect(core.canSend).toBe(false);
    await vi.advanceTimersByTimeAsync(5);
    expect([waiting.state, core.connected, core.canSend, endings]).toEqual(["done", true, true, []]);
    await core.end(new ClosedError("done"), 2_000);
  });

  it("is extended if the session reconnects in time", async () => {
    const { core, session, endings, events } = open();
    await session.connect();
    await vi.advanceTimersByTimeAsync(5_000);
    await session.disconnect();
    const waiting = trackSettled(core.whenConnected());
    await vi.advanceTimersByTimeAsync(900);
    expect(waiting.state).toBe("pending");
    await session.connect();
    await waiting.promise;
    await vi.advanceTimersByTimeAsync(5_900);
    expect(endings).toEqual([]);
    expect(events).toEqual(["connected", "suspended", "connected"]);
    expect(core.signal.aborted).toBe(false);
    await core.end(new ClosedError("done"), 2_000);
  });
});

describe("after the machine has slept", () => {
  /** Fake timers drive the monotonic clock. The wall clock and the uptime are ahead of it by the time slept. */
  function suspendable(): { sleep(ms: number): void } {
    const bootAtStart = os.uptime() * 1000 - performance.now();
    let sleptMs = 0;
    vi.spyOn(os, "uptime").mockImplementation(() => (bootAtStart + performance.now() + sleptMs) / 1000);
    return {
      sleep: (ms) => {
        sleptMs += ms;
        vi.setSystemTime(Date.now() + ms);
      },
    };
  }
  afterEach(() => void vi.restoreAllMocks());

  it("validUntil is in the past before any timer fires, and the session ends within 250 ms", async () => {
    const machine = suspendable();
    const { core, session, endings } = open();
    await session.connect();
    machine.sleep(10_000);
    expect(core.validUntil).toBeLessThan(performance.now());
    expect(endings).toEqual([]);
    await vi.advanceTimersByTimeAsync(251);
    expect(endings).toMatchObject([{ fatal: false, reason: { code: "SESSION_EXPIRED", endedBy: "deadline" } }]);
  });

  it("a session with time left stays alive until that time has passed", async () => {
    const machine = suspendable();
    const { core, session, endings } = open();
    await session.connect();
    machine.sleep(4_000);
    await vi.advanceTimersByTimeAsync(1_900);
    expect(endings).toEqual([]);
    expect(core.signal.aborted).toBe(false);
    await vi.advanceTimersByTimeAsync(300);
    expect(endings).toHaveLength(1);
  });

  it("the first response to a new request restores the full deadline", async () => {
    const machine = suspendable();
    const { core, session } = open();
    await session.connect();
    machine.sleep(4_000);
    await vi.advanceTimersByTimeAsync(300);
    const reply = core.request(sync);
    await session.respond();
    await reply;
    expect(core.validUntil).toBe(performance.now() + 6_000);
    await core.end(new ClosedError("done"), 2_000);
  });

  it("a change of the wall clock alone does not count as sleep", async () => {
    suspendable();
    const { core, session } = open();
    await session.connect();
    const { validUntil } = core;
    vi.setSystemTime(Date.now() + 3_600_000);
    expect(core.validUntil).toBe(validUntil);
    vi.setSystemTime(Date.now() - 7_200_000);
    expect(core.validUntil).toBe(validUntil);
    await core.end(new ClosedError("done"), 2_000);
  });
});

describe("the end of a session", () => {
  it("is reported to the owner once, before the signal aborts", async () => {
    const { core, session, endings } = open();
    await session.connect();
    await session.expire();
    await session.expire();
    await session.failAuth(new AuthFailedError(-115));
    expect(endings).toMatchObject([{ fatal: false, aborted: false, reason: { endedBy: "server" } }]);
    expect(core.signal.aborted).toBe(true);
  });

  it("aborts the signal even if the owner's hook throws", async () => {
    const { core, session, endings } = open();
    const failure = new Error("the owner's fault");
    vi.spyOn(endings, "push").mockImplementation(() => {
      throw failure;
    });
    await session.connect();
    expect(() => session.endNow()).toThrow(failure);
    expect(core.signal.aborted).toBe(true);
  });

  it("is fatal after failed authentication", async () => {
    const { core, session, endings } = open();
    const cause = new AuthFailedError(-115);
    await session.failAuth(cause);
    expect(endings).toMatchObject([{ fatal: true, reason: cause }]);
    expect(core.signal.reason).toBe(cause);
    expect(await rejection(core.request(sync))).toBe(cause);
  });

  const states: [name: string, reach: (session: FakeSession) => Promise<void>][] = [
    ["connecting", async () => {}],
    ["connected", (session) => session.connect()],
    ["suspended", async (session) => (await session.connect(), await session.disconnect())],
    ["expired", async (session) => (await session.connect(), await session.expire())],
  ];
  it.each(states)("by end() while %s calls no hook and rejects pending and later calls", async (_, reach) => {
    const { core, session, endings, events } = open();
    await reach(session);
    const before = endings.length;
    const limit = { ms: 60_000, since: performance.now(), option: "operationTimeoutMs" };
    const waiting = core.connected ? undefined : rejection(core.whenConnected({ limit }));
    const reason = new ClosedError("done");
    await Promise.all([core.end(reason, 2_000), core.end(new ClosedError("again"), 2_000)]);
    expect(endings).toHaveLength(before);
    expect(core.signal.aborted).toBe(true);
    expect(core.connected).toBe(false);
    if (before === 0) expect(core.signal.reason).toBe(reason);
    const late = await rejection(core.request(sync));
    expect(late).toMatchObject({ op: "sync", outcome: "not-applied", cause: core.signal.reason });
    if (waiting !== undefined) expect((await waiting).message).toBe((core.signal.reason as Error).message);
    expect(await rejection(core.whenConnected())).toMatchObject({ outcome: "not-applied" });
    const eventsBefore = events.length;
    await session.connect();
    await session.disconnect();
    await session.fireWatch("created", "/a");
    expect(events).toHaveLength(eventsBefore);
  });

  it("by end() waits for a server for 250 ms while connecting, until the deadline while suspended, and for timeoutMs while connected", async () => {
    const ends: [name: string, reach: (session: FakeSession) => Promise<void>, boundMs: number][] = [
      ["connecting", async () => {}, 250],
      ["connected", (session) => session.connect(), 60_000],
      [
        "suspended",
        async (session) => {
          await session.connect();
          await session.disconnect();
          await vi.advanceTimersByTimeAsync(1_000);
        },
        5_000,
      ],
    ];
    for (const [, reach, boundMs] of ends) {
      for (const timeoutMs of [60_000, 100]) {
        const { core, session } = open();
        await reach(session);
        await core.end(new ClosedError("done"), timeoutMs);
        expect(session.closing).toMatchObject({ timeoutMs: Math.min(timeoutMs, boundMs), seek: true });
      }
    }
  });

  it("by the local deadline does not reconnect to close the session", async () => {
    const { session } = open();
    await session.connect();
    await session.disconnect();
    await vi.advanceTimersByTimeAsync(6_100);
    expect(session.closing).toEqual({ reason: expect.any(SessionExpiredError) });
  });

  it("rejects requests in flight as unknown, and later requests as not applied", async () => {
    const { core, session } = open();
    await session.connect();
    const sent = rejection(core.request(sync));
    await vi.advanceTimersByTimeAsync(6_001);
    expect(await sent).toBeInstanceOf(SessionExpiredError);
    expect(await sent).toMatchObject({ outcome: "unknown", endedBy: "deadline" });
    expect(await rejection(core.request(sync))).toMatchObject({ outcome: "not-applied", endedBy: "deadline" });
  });

  it("is never caused by the deadline before the first connection", async () => {
    const { core, session, endings } = open();
    await vi.advanceTimersByTimeAsync(60_000);
    expect(endings).toEqual([]);
    await session.expire();
    expect(endings).toHaveLength(1);
    expect(core.validUntil).toBe(Number.NEGATIVE_INFINITY);
  });
});

it("onSuspended() calls the listener on each disconnect until it is removed", async () => {
  const { core, session } = open();
  const calls: string[] = [];
  core.onSuspended(() => calls.push("stays"));
  const off = core.onSuspended(() => calls.push("leaves"));
  await session.connect();
  await session.disconnect();
  off();
  await session.connect();
  await session.disconnect();
  expect(calls).toEqual(["stays", "leaves", "stays"]);
  await core.end(new ClosedError("done"), 2_000);
  await flushMicrotasks();
});

it("SessionCore forwards watch events and failed attempts", async () => {
  const { core, session, events } = open();
  await session.failAttempt({ host: "zk", port: 2181 }, new Error("refused"));
  await session.connect();
  await session.fireWatch("created", "/a");
  expect(events).toEqual(["attemptFailed", "connected", "watch /a"]);
  await core.end(new ClosedError("done"), 2_000);
});

it("SessionCore reports that the server has delayed the watches", async () => {
  const { session, events } = await connectCore();
  await session.delayWatches();
  expect(events).toEqual(["connected", "watchesDelayed"]);
});

it("SessionCore ignores the events of a driver that reports them after the session has ended", async () => {
  const { core, session, events, endings } = open();
  vi.spyOn(session, "close").mockResolvedValue();
  await core.end(new ClosedError("done"), 2_000);
  await session.connect();
  await session.delayWatches();
  await session.fireWatch("created", "/a");
  await session.disconnect();
  await session.failAttempt({ host: "zk", port: 2181 }, new Error("refused"));
  await session.expire();
  expect([events, endings, core.info]).toEqual([[], [], undefined]);
});

it("a session that its owner ends in the connected hook leaves no timer", async () => {
  const { core, session, hooks } = open();
  hooks.connected = () => void core.end(new ClosedError("done"), 2_000);
  await session.connect();
  expect(vi.getTimerCount()).toBe(0);
});

it("the deadline's timer does not keep the process alive", async () => {
  const setTimer = vi.spyOn(globalThis, "setTimeout");
  await connectCore();
  const timers = setTimer.mock.results.map(({ value }) => (value as NodeJS.Timeout).hasRef());
  setTimer.mockRestore();
  expect(timers).toEqual([false]);
});

it("a reconnect does not add a timer", async () => {
  const { session, reconnect } = await connectCore();
  await session.disconnect();
  await reconnect();
  expect(vi.getTimerCount()).toBe(1);
});

it.each([
  ["the server", (session: FakeSession) => session.expire(), "the server reported that the session has expired"],
  ["the deadline", () => vi.advanceTimersByTimeAsync(6_001), "the local deadline passed"],
])("the error of a session that %s has ended names the cause", async (_, end, message) => {
  const { core, session } = open();
  await session.connect();
  await end(session);
  expect(core.signal.reason).toMatchObject({ message: expect.stringContaining(message) });
});

it("request() rejects with ClosedError after end(), and validUntil stays at the time of the end", async () => {
  const { core } = await connectCore();
  const endedAt = performance.now();
  await core.end(new ClosedError("done"), 2_000);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(await rejection(core.request(sync))).toBeInstanceOf(ClosedError);
  expect(core.validUntil).toBe(endedAt);
});

describe("the driver's state", () => {
  const [first, second] = [
    { host: "a", port: 1 },
    { host: "b", port: 2 },
  ];

  it("sessionId and driverInfo describe the server once the session is connected", async () => {
    const { core, session } = open();
    expect([core.sessionId, core.driverInfo]).toEqual([undefined, { name: "fake", capabilities: allCapabilities }]);
    const keeper = new Set(["transactions"] as const);
    await session.connect({ serverVersion: "3.5", keeper });
    expect(core).toMatchObject({ sessionId: 1n, seenZxid: 10n, driverInfo: { serverVersion: "3.5", keeper } });
    expect(core.capabilities).toEqual(keeper);
    Object.assign(session, { lastRequest: "multi" });
    await session.expire();
    expect(core.lastRequest).toBe("multi");
  });

  it("allTrying lists the servers of all attempts in progress", () => {
    const { core, session } = open();
    expect(core.allTrying).toEqual([]);
    session.allTrying = [first, second];
    expect(core.allTrying).toEqual([first, second]);
  });

  it("setServers() and addCredential() reach the driver", async () => {
    const { core, session } = await connectCore();
    core.setServers([second]);
    const credential = Buffer.from("user:password");
    const adding = core.addCredential({ scheme: "digest", credential });
    expect(session).toMatchObject({ servers: [second], added: [{ credential }] });
    session.added[0]?.resolve();
    await adding;
  });

  it("closeAtExit() returns the driver's steps, or undefined if the driver has none", () => {
    const { core, session } = open();
    expect(core.closeAtExit()).toBeUndefined();
    const steps = [undefined].values();
    Object.assign(session, { closeAtExit: () => steps });
    expect(core.closeAtExit()).toBe(steps);
  });
});

describe("an unsupported operation", () => {
  const listing = { op: "getEphemerals", prefixPath: "/" } as const;

  it("is rejected without a request if the server is too old", async () => {
    const { core, session } = await connectCore({ serverVersion: "3.5" });
    expect(await rejection(core.request(listing))).toMatchObject({ code: "UNSUPPORTED" });
    expect(session.log).toEqual([]);
  });

  it("passes checkSupport() while disconnected, unless the driver lacks it", async () => {
    const driver = new FakeDriver();
    driver.capabilities = new Set(["ephemerals"]);
    const { core, session } = await connectCore({ serverVersion: "3.5" }, { driver });
    await session.disconnect();
    expect(core.checkSupport(listing)).toBeUndefined();
    expect(core.checkSupport({ op: "whoAmI" })).toMatchObject({ code: "UNSUPPORTED" });
  });
});

describe("a session with a read-only server", () => {
  async function openReadOnly(): Promise<ReturnType<typeof open>> {
    const opened = open();
    const connecting = opened.session.connect({ readOnly: true });
    opened.session.acknowledgedAt = undefined;
    await connecting;
    return opened;
  }

  it("that the server opened lasts while connected, and for one timeout after a disconnect", async () => {
    const { core, session, endings } = await openReadOnly();
    await vi.advanceTimersByTimeAsync(20_000);
    expect(core.validUntil).toBe(Number.NEGATIVE_INFINITY);
    await session.disconnect();
    await vi.advanceTimersByTimeAsync(7_999);
    expect(endings).toEqual([]);
    await vi.advanceTimersByTimeAsync(2);
    expect(endings).toMatchObject([{ reason: { endedBy: "deadline" } }]);
  });

  it("that the quorum opened ends at its deadline", async () => {
    const { session, endings } = open();
    await session.connect({ readOnly: true });
    await vi.advanceTimersByTimeAsync(6_001);
    expect(endings).toMatchObject([{ reason: { endedBy: "deadline" } }]);
  });
});

describe("backOff()", () => {
  const throttled = errorFromServer(ErrorCode.THROTTLED_OP);

  it.each([
    [0, 50, 100],
    [3, 400, 800],
  ])("after %i failures waits between %i and %i ms", async (failures, minMs, maxMs) => {
    const { core } = await connectCore();
    const waiting = trackSettled(core.backOff(throttled, failures));
    await vi.advanceTimersByTimeAsync(minMs - 1);
    expect(waiting.state).toBe("pending");
    await vi.advanceTimersByTimeAsync(maxMs - minMs + 1);
    expect(waiting.state).toBe("done");
  });

  it("warns once in 30 s", async () => {
    const { core, logs } = await connectCore();
    const warning = "warn the server rejects requests with a transient error; retrying (THROTTLED_OP)";
    void core.backOff(throttled, 0);
    await vi.advanceTimersByTimeAsync(29_999);
    void core.backOff(throttled, 0);
    expect(logs).toEqual([warning]);
    await vi.advanceTimersByTimeAsync(1);
    void core.backOff(throttled, 0);
    expect(logs).toEqual([warning, warning]);
  });

  it("rejects with the signal's reason, and resolves when the session ends", async () => {
    const { core, session } = await connectCore();
    const controller = new AbortController();
    const [aborted, ended] = [rejection(core.backOff(throttled, 9, controller.signal)), core.backOff(throttled, 9)];
    controller.abort(new Error("stop"));
    expect(await aborted).toBe(controller.signal.reason);
    await session.expire();
    await ended;
  });
});

describe("announceClose()", () => {
  it("calls each listener of beforeClose() once, and reports a listener's error", async () => {
    const { core } = await connectCore();
    const calls: unknown[] = [];
    const failure = new Error("the listener's fault");
    core.beforeClose(() => calls.push("removed"))();
    core.beforeClose(() => {
      throw failure;
    });
    core.beforeClose(() => calls.push("called"));
    for (let round = 0; round < 2; round++) core.announceClose((error) => calls.push(error));
    expect(calls).toEqual([failure, "called"]);
  });

  it("calls no listener after the session has ended", async () => {
    const { core, session } = await connectCore();
    const listener = vi.fn<() => void>();
    core.beforeClose(listener);
    await session.expire();
    core.announceClose(listener);
    expect(listener).not.toHaveBeenCalled();
  });
});

describe("runWhenIdle()", () => {
  it("runs the action once, after the responses to all earlier and later requests", async () => {
    const { core, session, send, call } = await connectCore();
    const action = vi.fn<() => void>();
    void send(sync);
    const waiting = core.runWhenIdle(action, new AbortController().signal);
    void send(sync);
    expect(session.open[1]?.operation).toEqual({ op: "exists", path: "/", watch: false });
    await session.serve(2);
    expect(action).not.toHaveBeenCalled();
    await session.respondWithError(ErrorCode.THROTTLED_OP);
    await waiting;
    await call(sync);
    expect(action).toHaveBeenCalledOnce();
  });

  it("resolves without running the action if the signal aborts", async () => {
    const { core, session } = await connectCore();
    const [action, controller] = [vi.fn<() => void>(), new AbortController()];
    const waiting = core.runWhenIdle(action, controller.signal);
    controller.abort();
    await waiting;
    await session.serve();
    expect(action).not.toHaveBeenCalled();
  });

  it("is not cancelled by the signal of an earlier call", async () => {
    const { core, session } = await connectCore();
    const [action, earlier] = [vi.fn<() => void>(), new AbortController()];
    void core.runWhenIdle(action, earlier.signal);
    await session.serve();
    void core.runWhenIdle(action, new AbortController().signal);
    earlier.abort();
    await session.serve();
    expect(action).toHaveBeenCalledTimes(2);
  });
});

describe("while a simulation runs", () => {
  /** Enters a simulation whose clock is one hour ahead. */
  function enterSimulation(): void {
    let isInside = true;
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + (isInside ? 3_600_000 : 0));
    const host = { within: <T>(run: () => T): T => run() };
    setSimulationScope({
      isInside: () => isInside,
      currentHost: () => (isInside ? host : undefined),
      exit: (run) => {
        const wasInside = isInside;
        isInside = false;
        try {
          return run();
        } finally {
          isInside = wasInside;
        }
      },
    });
    onTestFinished(() => {
      setSimulationScope(undefined);
      clock.mockRestore();
    });
  }

  it("a real session keeps the real clock if the simulation calls it", async () => {
    const { core, session, send } = await connectCore();
    const [now, { validUntil }] = [performance.now(), core];
    enterSimulation();
    void send(sync);
    expect([core.nowMs, core.validUntil, session.open[0]?.sentAt]).toEqual([now, validUntil, now]);
    await core.end(new ClosedError("done"), 2_000);
    expect(core.validUntil).toBe(now);
  });

  it("a simulated session uses the simulation's clock", () => {
    enterSimulation();
    expect(open().core.nowMs).toBe(performance.now());
  });
});
