import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { FakeDriver } from "../../../../test/support/fake/fake-driver.ts";
import { flushMicrotasks, rejection } from "../../../../test/support/fake/turns.ts";
import { listenersOf } from "../../../../test/support/listeners.ts";
import { connect } from "../../src/client/connect.ts";
import type { Logger } from "../../src/diagnostics/logger.ts";
import { ConnectError, InvalidArgumentError } from "../../src/errors/client-errors.ts";
import { AuthFailedError } from "../../src/errors/server-errors.ts";

const [zk1, zk2] = [
  { host: "zk1", port: 2181 },
  { host: "::2", port: 2182 },
];

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

describe("connect()", () => {
  it("resolves with a connected client, and removes its listener and timer", async () => {
    const driver = new FakeDriver();
    const controller = new AbortController();
    const listeners = listenersOf(controller.signal);
    const connecting = connect("zk1,[::2]:2182/app", { driver, signal: controller.signal, sessionTimeoutMs: 6_000 });
    await flushMicrotasks();
    expect(driver.session.options).toMatchObject({
      servers: [zk1, zk2],
      sessionTimeoutMs: 6_000,
      attemptTimeoutMs: 15_000,
    });
    await driver.session.failAttempt(zk1, new Error("refused"));
    await driver.session.connect();
    const client = await connecting;
    expect([client.state, client.session.id, client.failedAttempts]).toEqual(["connected", 1n, []]);
    expect(listeners.count).toBe(0);
    controller.abort();
    expect(client.state).toBe("connected");
    await client.close();
  });

  it("rejects after connectTimeoutMs, and lists the latest failure of each server", async () => {
    const driver = new FakeDriver();
    const connecting = rejection(connect("zk1,[::2]:2182", { driver, connectTimeoutMs: 3_000 }));
    await flushMicrotasks();
    const newest = new Error("no route");
    await driver.session.failAttempt(zk1, new Error("refused"));
    await driver.session.failAttempt(zk2, new Error("reset"));
    await driver.session.failAttempt(zk1, newest);
    await vi.advanceTimersByTimeAsync(3_000);
    const error = await connecting;
    expect(error).toBeInstanceOf(ConnectError);
    expect(error).toMatchObject({
      code: "CONNECT",
      op: "connect",
      retryable: true,
      cause: { code: "TIMEOUT" },
      attempts: [
        { server: "zk1:2181", cause: newest },
        { server: "[::2]:2182", cause: { message: "reset" } },
      ],
    });
    expect(error.message).toContain("zk1:2181 (no route), [::2]:2182 (reset)");
    expect(driver.session.closeCalls).toBeGreaterThan(0);
  });

  it("lists an interrupted attempt, unless that server has already failed", async () => {
    const driver = new FakeDriver();
    const connecting = rejection(connect("zk1,[::2]:2182", { driver, connectTimeoutMs: 1_000 }));
    await flushMicrotasks();
    await driver.session.failAttempt(zk1, new Error("refused"));
    driver.session.allTrying = [zk2];
    await vi.advanceTimersByTimeAsync(1_000);
    const error = await connecting;
    expect(error).toMatchObject({
      attempts: [
        { server: "zk1:2181", cause: { message: "refused" } },
        { server: "[::2]:2182", cause: { code: "TIMEOUT", message: "connect: timed out after 1000 ms" } },
      ],
    });
    expect(error.message).toContain("[::2]:2182 (connect: timed out after 1000 ms)");
    expect(error.message).toMatch(/^failed to connect: timed out after 1000 ms; tried /);

    const again = rejection(connect("zk1", { driver, connectTimeoutMs: 1_000 }));
    await flushMicrotasks();
    await driver.session.failAttempt(zk1, new Error("refused"));
    driver.session.allTrying = [zk1];
    await vi.advanceTimersByTimeAsync(1_000);
    expect(await again).toMatchObject({ attempts: [{ server: "zk1:2181", cause: { message: "refused" } }] });
  });

  it("rejects if the signal aborts during or before the call", async () => {
    const driver = new FakeDriver();
    const controller = new AbortController();
    const connecting = rejection(connect("zk1", { driver, signal: controller.signal }));
    await flushMicrotasks();
    controller.abort("enough");
    const error = await connecting;
    expect(error).toMatchObject({ code: "CONNECT", attempts: [], cause: { code: "ABORTED", cause: "enough" } });
    expect(error.message).toBe("failed to connect: aborted by the caller's signal");
    const again = await rejection(connect("zk1", { driver, signal: controller.signal }));
    expect(again).toMatchObject({ code: "CONNECT", cause: { code: "ABORTED" } });
    expect(driver.sessions.map(({ closeCalls }) => closeCalls > 0)).toEqual([true]);
  });

  it("rejects when authentication fails", async () => {
    const driver = new FakeDriver();
    const connecting = rejection(connect("zk1", { driver }));
    await flushMicrotasks();
    const refused = new AuthFailedError(-115);
    await driver.session.failAuth(refused);
    expect(await connecting).toMatchObject({ code: "CONNECT", cause: refused });
    expect(driver.sessions).toHaveLength(1);
  });

  it.each([
    [
      new AuthFailedError(-124, { op: "connect" }),
      "the servers require authentication, by SASL or another configured scheme (sessionRequireClientSASLAuth, enforce.auth.schemes) (-124)",
    ],
    [new AuthFailedError(-115, { op: "sasl", reason: "no ticket" }), "sasl: authentication failed: no ticket (-115)"],
  ])("names the failed step in its message, unless that is the call itself: %s", async (rejected, reason) => {
    const driver = new FakeDriver();
    const connecting = rejection(connect("zk1", { driver }));
    await flushMicrotasks();
    await driver.session.failAuth(rejected);
    expect((await connecting).message).toBe(`failed to connect: ${reason}`);
  });

  it("opens another session if the first one expires while connecting", async () => {
    const driver = new FakeDriver();
    const connecting = connect("zk1", { driver });
    await flushMicrotasks();
    await driver.session.expire();
    await driver.session.connect();
    const client = await connecting;
    expect(client.session.id).toBe(2n);
    await client.close();
  });

  it.each([
    ["zk1:0", {}],
    ["zk1", { sessionTimeoutMs: -1 }],
    ["zk1", { auth: { scheme: "digest", username: "", password: "hunter2" } as const }],
  ])("rejects %j with %j before it opens a session", async (servers, options) => {
    const driver = new FakeDriver();
    const error = await rejection(connect(servers, { driver, ...options }));
    expect(error).toBeInstanceOf(InvalidArgumentError);
    expect(error.message).not.toContain("hunter2");
    expect(driver.sessions).toEqual([]);
  });

  it("rejects with the driver's error if the driver cannot start", async () => {
    const driver = new FakeDriver();
    driver.open = () => {
      throw new InvalidArgumentError("no such certificate");
    };
    expect(await rejection(connect("zk1", { driver }))).toMatchObject({ message: "no such certificate" });
  });

  it("logs failed attempts and state changes, but no secret", async () => {
    const driver = new FakeDriver();
    const lines: string[] = [];
    const log = (message: string, details?: object): void => void lines.push(message + JSON.stringify(details ?? {}));
    const logger: Logger = { debug: log, info: log, warn: log, error: log };
    const auth = { scheme: "digest", username: "ann", password: "hunter2" } as const;
    const connecting = connect("zk1", { driver, logger, auth });
    await flushMicrotasks();
    await driver.session.failAttempt(zk1, new Error("refused"));
    await driver.session.connect();
    const client = await connecting;
    await driver.session.expire();
    await client.close();
    expect(lines.join("\n")).toContain("failed to connect to zk1:2181");
    expect(lines.join("\n")).toContain("connection connecting -> connected");
    expect(lines.join("\n")).not.toContain("hunter2");
  });

  it("resolves immediately with waitForSession: false, and connects later", async () => {
    const driver = new FakeDriver();
    const client = await connect("zk1", { driver, waitForSession: false, connectTimeoutMs: 50 });
    expect(client.state).toBe("connecting");
    expect(() => client.session).toThrow("no session yet");
    await vi.advanceTimersByTimeAsync(60_000);
    expect(client.state).toBe("connecting");
    const connected = client.whenConnected();
    await flushMicrotasks();
    await driver.session.connect();
    expect((await connected).id).toBe(1n);
    expect(client.state).toBe("connected");
    await client.close();
  });

  it("rejects an invalid argument or an aborted signal with waitForSession: false", async () => {
    const driver = new FakeDriver();
    await expect(connect("", { driver, waitForSession: false })).rejects.toBeInstanceOf(InvalidArgumentError);
    const aborted = connect("zk1", { driver, waitForSession: false, signal: AbortSignal.abort() });
    expect(await rejection(aborted)).toBeInstanceOf(ConnectError);
  });
});
