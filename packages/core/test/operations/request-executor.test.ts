import { ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { type Opened, openClient } from "../../../../test/support/fake/open-client.ts";
import { stat } from "../../../../test/support/fake/stat.ts";
import { flushMicrotasks, rejection, trackSettled } from "../../../../test/support/fake/turns.ts";
import { listenersOf } from "../../../../test/support/listeners.ts";
import type { CallOptions } from "../../src/async/deadline.ts";
import type { ZnodeOperations } from "../../src/operations/znode-operations.ts";

const znode = { data: null, stat: stat({ czxid: 1 }) };

let opened: Opened;

beforeEach(async () => {
  vi.useFakeTimers();
  opened = await openClient();
});

afterEach(async () => {
  await opened.client.close();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
});

/** Advances the clock past a retry's backoff. */
async function pause(): Promise<void> {
  await vi.advanceTimersByTimeAsync(100);
}

type Call = (operations: ZnodeOperations, options?: CallOptions) => Promise<unknown>;

const reads: [name: string, call: Call][] = [
  ["get", (client) => client.get("/a")],
  ["exists", (client) => client.exists("/a")],
  ["children", (client) => client.children("/a")],
  ["getAcl", (client) => client.getAcl("/a")],
  ["sync", (client) => client.sync("/a")],
  ["ephemerals", (client) => client.ephemerals("/a")],
  ["countDescendants", (client) => client.countDescendants("/a")],
  ["whoAmI", (client) => client.whoAmI()],
];

const writes: [name: string, call: Call][] = [
  ["create", (client) => client.create("/a")],
  ["set", (client) => client.set("/a", "x")],
  ["delete", (client) => client.delete("/a")],
  ["setAcl", (client) => client.setAcl("/a", [{ perms: 1, id: { scheme: "world", id: "anyone" } }])],
  ["transaction", (client) => client.transaction().delete("/a", { version: 3 }).commit()],
];

const checkedWrites: [name: string, call: Call][] = [
  ["set", (client, options) => client.set("/a", "x", { ...options, version: 3 })],
  ["delete", (client, options) => client.delete("/a", { ...options, version: 3 })],
  [
    "setAcl",
    (client, options) =>
      client.setAcl("/a", [{ perms: 1, id: { scheme: "world", id: "anyone" } }], { ...options, version: 3 }),
  ],
];

describe("a request", () => {
  it("is sent synchronously while connected if it has no timeout", () => {
    const { client, driver } = opened;
    for (const [, call] of [...reads, ...writes]) call(client).catch(() => {});
    expect(driver.session.log).toHaveLength(reads.length + writes.length);
  });

  it("waits for a connection, and then is sent", async () => {
    const { client, driver } = opened;
    await driver.session.disconnect();
    const result = trackSettled(client.get("/a"));
    await vi.advanceTimersByTimeAsync(1_000);
    expect([result.state, driver.session.log]).toEqual(["pending", []]);
    await driver.session.connect();
    await driver.session.respond(znode);
    expect(await result.promise).toBe(znode);
  });

  it("rejects as not applied if there is no connection within operationTimeoutMs", async () => {
    await opened.client.close();
    opened = await openClient({ operationTimeoutMs: 500 });
    const { client, driver } = opened;
    await driver.session.disconnect();
    const [read, write] = [rejection(client.get("/a")), rejection(client.set("/a", "x"))];
    await vi.advanceTimersByTimeAsync(500);
    expect(await read).toMatchObject({ code: "CONNECTION_LOSS", op: "get", path: "/a" });
    expect(await write).toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied", op: "set", path: "/a" });
    for (const { message } of [await read, await write])
      expect(message).toContain("within 500 ms (operationTimeoutMs)");
    expect(vi.getTimerCount()).toBeLessThanOrEqual(1);
  });

  it.each<[name: string, call: (operations: ZnodeOperations, callOptions: CallOptions) => Promise<unknown>]>([
    ["get", (client, callOptions) => client.get("/a", callOptions)],
    ["set", (client, callOptions) => client.set("/a", "x", callOptions)],
    ["create", (client, callOptions) => client.create("/a", "x", { ...callOptions, parents: true })],
    ["delete", (client, callOptions) => client.delete("/a", { ...callOptions, recursive: true })],
    ["transaction", (client, callOptions) => client.transaction().delete("/a").commit(callOptions)],
  ])("from %s waits for a connection for its own timeoutMs instead of operationTimeoutMs", async (op, call) => {
    await opened.client.close();
    opened = await openClient({ operationTimeoutMs: 500 });
    const { client, driver } = opened;
    await driver.session.disconnect();
    const short = rejection(call(client, { timeoutMs: 100 }));
    const long = rejection(call(client, { timeoutMs: 2_000 }));
    const forever = trackSettled(call(client, { timeoutMs: Number.POSITIVE_INFINITY }));
    const details = { code: "TIMEOUT", op, outcome: "not-applied" };
    await vi.advanceTimersByTimeAsync(100);
    expect(await short).toMatchObject({ ...details, message: expect.stringContaining("after 100 ms") });
    await vi.advanceTimersByTimeAsync(1_900);
    expect(await long).toMatchObject({ ...details, message: expect.stringContaining("after 2000 ms") });
    await vi.advanceTimersByTimeAsync(3_000);
    expect(forever.state).toBe("pending");
    await driver.session.connect();
    expect(driver.session.log).toHaveLength(1);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await rejection(forever.promise)).toMatchObject({ code: "NO_AUTH" });
  });

  it("reports the full operationTimeoutMs, even if little of it remained for the last attempt", async () => {
    await opened.client.close();
    opened = await openClient({ operationTimeoutMs: 500, retry: { minDelayMs: 450 } });
    const { client, driver } = opened;
    driver.session.disconnectSilently();
    const read = rejection(client.get("/a"));
    await driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(500);
    expect(await read).toMatchObject({ message: "no server could be reached within 500 ms (operationTimeoutMs)" });
  });
});

describe.each(reads)("the read %s", (op, call) => {
  it("is retried after a lost response, in the same session and in the next", async () => {
    const { client, driver } = opened;
    const result = trackSettled(call(client));
    await driver.session.disconnect();
    await pause();
    await driver.session.connect();
    await pause();
    await driver.session.expire();
    await pause();
    await driver.session.connect();
    await pause();
    expect(driver.sessions.map(({ log }) => log.length)).toEqual([2, 1]);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await rejection(result.promise)).toMatchObject({ code: "NO_AUTH", op });
  });
});

describe.each(writes)("the write %s", (op, call) => {
  it("is not retried after a lost response", async () => {
    const { client, driver } = opened;
    const result = rejection(call(client));
    await driver.session.disconnect();
    expect(await result).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown", retryable: true, op });
    await driver.session.connect();
    await pause();
    expect(driver.session.log).toHaveLength(1);
  });

  it("is not retried if its session expires before the response", async () => {
    const { client, driver } = opened;
    const result = rejection(call(client));
    await driver.session.expire();
    expect(await result).toMatchObject({ code: "SESSION_EXPIRED", outcome: "unknown", op });
    await driver.session.connect();
    await pause();
    expect(driver.session.log).toEqual([]);
  });

  it("is sent in the next session if the server rejected it with SESSION_EXPIRED", async () => {
    const { client, driver } = opened;
    const [result, pinned] = [trackSettled(call(client)), rejection(call(client.session))];
    await driver.session.respondWithError(ErrorCode.SESSION_EXPIRED);
    await driver.session.respondWithError(ErrorCode.SESSION_EXPIRED);
    expect(await pinned).toMatchObject({ code: "SESSION_EXPIRED", outcome: "not-applied", op });
    await driver.session.expire();
    await driver.session.connect();
    await pause();
    expect(driver.session.log).toHaveLength(1);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await rejection(result.promise)).toMatchObject({ code: "NO_AUTH" });
  });

  it("is sent exactly once if the first attempt had no connection", async () => {
    const { client, driver } = opened;
    driver.session.disconnectSilently();
    const result = trackSettled(call(client));
    await driver.session.disconnect();
    await pause();
    expect(result.state).toBe("pending");
    await driver.session.connect();
    await pause();
    expect(driver.session.log).toHaveLength(1);
    await driver.session.respondWithError(ErrorCode.NO_AUTH);
    await rejection(result.promise);
  });
});

describe.each(checkedWrites)("%s with a version", (op, call) => {
  /** Loses the response, and runs until the client checks the znode in the same session. */
  async function loseResponse(options?: CallOptions): Promise<{ readonly result: Promise<unknown> }> {
    const { client, driver } = opened;
    const result = call(client, options);
    result.catch(() => {});
    await driver.session.disconnect();
    await driver.session.connect();
    await pause();
    // The check follows a quorum sync.
    expect(driver.session.log.slice(1)).toEqual(["multi", "exists /a"]);
    await driver.session.respondWithError(ErrorCode.NO_NODE);
    return { result };
  }

  const unknown = { code: "CONNECTION_LOSS", outcome: "unknown", op, path: "/a" };
  const [version, aversion] = op === "setAcl" ? [9, 3] : [3, 9];
  const untouched = { ...stat({ czxid: 10 }), version, aversion };

  it("is retried after a lost response if the znode is unchanged, and returns the retry's result or error", async () => {
    const { driver } = opened;
    for (const code of [undefined, ErrorCode.BAD_VERSION]) {
      driver.session.takeLog();
      const { result } = await loseResponse();
      await driver.session.respond({ stat: untouched });
      await pause();
      expect(driver.session.log).toHaveLength(4);
      expect(driver.session.log[3]).toBe(driver.session.log[0]);
      if (code === undefined) await driver.session.respond({ stat: untouched });
      else await driver.session.respondWithError(code);
      if (code === undefined) await result;
      else expect(await rejection(result)).toMatchObject({ code: "BAD_VERSION", op, path: "/a" });
    }
  });

  it.each(["TIMEOUT", "ABORTED"])(
    "is not retried if it rejects with %s during the check of the znode",
    async (code) => {
      const caller = new AbortController();
      const { result } = await loseResponse({ signal: caller.signal, timeoutMs: 500 });
      if (code === "ABORTED") caller.abort();
      await vi.advanceTimersByTimeAsync(500);
      expect(await rejection(result)).toMatchObject({ ...unknown, code });
      await opened.driver.session.respond({ stat: untouched });
      await pause();
      expect(opened.driver.session.log).toHaveLength(3);
    },
  );

  it.each([
    ["has another version", { ...untouched, version: aversion, aversion: version }],
    ["may have been recreated", { ...untouched, czxid: 11n }],
  ])("rejects with an unknown outcome after a lost response if the znode %s", async (_, seen) => {
    const { result } = await loseResponse();
    await opened.driver.session.respond({ stat: seen });
    expect(await rejection(result)).toMatchObject(unknown);
    expect(opened.driver.session.log).toHaveLength(3);
  });

  it.each([ErrorCode.NO_NODE, ErrorCode.NO_AUTH])(
    "is not retried if the check of the znode fails with %i",
    async (code) => {
      const { result } = await loseResponse();
      await opened.driver.session.respondWithError(code);
      expect(await rejection(result)).toMatchObject(unknown);
      expect(opened.driver.session.log).toHaveLength(3);
    },
  );

  it("repeats an interrupted check of the znode, but only in the same session", async () => {
    const { driver } = opened;
    const [{ result }, session] = [await loseResponse(), driver.session];
    await session.disconnect();
    await session.connect();
    await pause();
    expect(session.log).toHaveLength(5);
    await session.disconnect();
    await session.expire();
    await driver.session.connect();
    await pause();
    expect(await rejection(result)).toMatchObject(unknown);
    expect(driver.session.log).toEqual([]);
  });

  it("rejects with the server's error if no response was lost", async () => {
    const { client, driver } = opened;
    const result = rejection(call(client));
    await driver.session.respondWithError(ErrorCode.BAD_VERSION);
    expect(await result).toMatchObject({ code: "BAD_VERSION", op, path: "/a" });
  });

  it("is not retried in a new session after a lost response", async () => {
    const { client, driver } = opened;
    const result = trackSettled(call(client));
    await driver.session.disconnect();
    await pause();
    expect(result.state).toBe("pending");
    await driver.session.expire();
    await driver.session.connect();
    await flushMicrotasks();
    expect(await rejection(result.promise)).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    expect(driver.session.log).toEqual([]);
  });

  it("on a session has an unknown outcome if the session expires after a lost response", async () => {
    const { client, driver } = opened;
    const result = rejection(call(client.session));
    await driver.session.disconnect();
    await pause();
    await driver.session.expire();
    expect(await result).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
  });

  it("has an unknown outcome if no server is reachable within operationTimeoutMs", async () => {
    await opened.client.close();
    opened = await openClient({ operationTimeoutMs: 500 });
    const result = rejection(call(opened.client));
    await opened.driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(600);
    expect(await result).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
  });

  it("is sent in the next session if it was never sent in the first", async () => {
    const { client, driver } = opened;
    driver.session.disconnectSilently();
    const result = trackSettled(call(client));
    await driver.session.disconnect();
    await driver.session.expire();
    await driver.session.connect();
    await pause();
    await driver.session.respond({ stat: stat({ czxid: 1 }) });
    await result.promise;
  });
});

describe("a transient server error", () => {
  it.each([ErrorCode.SESSION_MOVED, ErrorCode.THROTTLED_OP])("%i is retried, even for a write", async (code) => {
    const { client, driver } = opened;
    const result = trackSettled(client.set("/a", "x"));
    await driver.session.respondWithError(code);
    await pause();
    expect(driver.session.log).toHaveLength(2);
    await driver.session.respond({ stat: stat({ czxid: 1 }) });
    await result.promise;
  });

  it("reaches the caller when the retries are exhausted", async () => {
    const { client, driver } = opened;
    const result = trackSettled(client.set("/a", "x"));
    for (let attempt = 0; attempt <= 8; attempt++) {
      await driver.session.respondWithError(ErrorCode.SESSION_MOVED);
      await vi.advanceTimersByTimeAsync(1_000);
    }
    expect(await rejection(result.promise)).toMatchObject({ code: "SESSION_MOVED", op: "set", path: "/a" });
    expect(driver.session.log).toHaveLength(9);
  });
});

describe("the retry option", () => {
  it("disables retries when false", async () => {
    await opened.client.close();
    opened = await openClient({ retry: false });
    const { client, driver } = opened;
    const result = rejection(client.get("/a"));
    await driver.session.disconnect();
    expect(await result).toMatchObject({ code: "CONNECTION_LOSS", op: "get", path: "/a" });
    await driver.session.connect();
    const bounded = rejection(client.get("/a", { timeoutMs: 1_000 }));
    await flushMicrotasks();
    await driver.session.disconnect();
    expect(await bounded).toMatchObject({ code: "CONNECTION_LOSS" });
    expect(driver.session.log).toHaveLength(2);
  });

  it("limits the number of attempts, with or without a timeout", async () => {
    await opened.client.close();
    opened = await openClient({ retry: { retries: 2 } });
    const { client, driver } = opened;
    for (const callOptions of [{}, { timeoutMs: 60_000 }]) {
      driver.session.takeLog();
      const result = rejection(client.get("/a", callOptions));
      for (let attempt = 0; attempt < 3; attempt++) {
        await flushMicrotasks();
        await driver.session.disconnect();
        await pause();
        await driver.session.connect();
        await pause();
      }
      expect(await result).toMatchObject({ code: "CONNECTION_LOSS" });
      expect(driver.session.log).toHaveLength(3);
    }
  });
});

describe("a timeout or an abort", () => {
  it.each([true, false])("before anything is sent reports not-applied (connected: %s)", async (connected) => {
    const { client, driver } = opened;
    if (!connected) await driver.session.disconnect();
    const result = rejection(
      connected ? client.set("/a", "x", { signal: AbortSignal.abort() }) : client.set("/a", "x", { timeoutMs: 50 }),
    );
    await vi.advanceTimersByTimeAsync(50);
    expect(await result).toMatchObject({ code: connected ? "ABORTED" : "TIMEOUT", outcome: "not-applied" });
    expect(driver.session.log).toEqual([]);
  });

  it("after an attempt that had no connection reports not-applied", async () => {
    const { client, driver } = opened;
    driver.session.disconnectSilently();
    const result = rejection(client.set("/a", "x", { timeoutMs: 200 }));
    await driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(200);
    expect(await result).toMatchObject({ code: "TIMEOUT", outcome: "not-applied" });
  });

  it("while the request is in flight reports unknown for a write and not-applied for a read", async () => {
    const { client } = opened;
    const controller = new AbortController();
    const listeners = listenersOf(controller.signal);
    const { signal } = controller;
    const results = [rejection(client.set("/a", "x", { signal })), rejection(client.get("/b", { timeoutMs: 10 }))];
    await vi.advanceTimersByTimeAsync(10);
    controller.abort("enough");
    expect(await Promise.all(results)).toMatchObject([
      { code: "ABORTED", outcome: "unknown", op: "set", path: "/a", cause: "enough" },
      { code: "TIMEOUT", outcome: "not-applied", op: "get", path: "/b" },
    ]);
    expect(listeners.count).toBe(0);
  });

  it("in the same tick as the response never reports an applied write as not-applied", async () => {
    const { client, driver } = opened;
    for (let delay = 0; delay < 20; delay++) {
      const controller = new AbortController();
      const result = client.set("/a", "x", { signal: controller.signal }).then(
        () => "applied",
        ({ outcome }: { readonly outcome: string }) => outcome,
      );
      await flushMicrotasks();
      void driver.session.respond({ stat: stat({ czxid: 1 }) });
      for (let turn = 0; turn < delay; turn++) await Promise.resolve();
      controller.abort();
      expect(await result).not.toBe("not-applied");
    }
  });

  it("during the backoff after a versioned write's lost response reports unknown", async () => {
    const { client, driver } = opened;
    const result = rejection(client.set("/a", "x", { version: 1, timeoutMs: 100 }));
    await flushMicrotasks();
    await driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(100);
    expect(await result).toMatchObject({ code: "TIMEOUT", outcome: "unknown" });
  });

  it("stops the retries", async () => {
    const { client, driver } = opened;
    const result = rejection(client.get("/a", { timeoutMs: 100 }));
    await flushMicrotasks();
    await driver.session.disconnect();
    await vi.advanceTimersByTimeAsync(100);
    await result;
    await driver.session.connect();
    await pause();
    expect(driver.session.log).toHaveLength(1);
  });
});

describe("with a chroot", () => {
  it("requests use server paths, while results and errors use the application's paths", async () => {
    await opened.client.close();
    opened = await openClient({ servers: "zk/app/x" });
    const { client, driver } = opened;
    const created = client.create("/a/b", null, { mode: "persistent-sequential" });
    await driver.session.respond({ path: "/app/x/a/b0000000001", stat: stat({ czxid: 1 }) });
    expect((await created).path).toBe("/a/b0000000001");
    const ephemerals = client.ephemerals();
    await driver.session.respond({ ephemerals: ["/app/x/a", "/app/x/b"] });
    expect(await ephemerals).toEqual(["/a", "/b"]);
    const results = [
      rejection(client.get("/a")),
      rejection(client.transaction().check("/b").set("/c", "x").commit()),
      rejection(client.set("/d", "x")),
      rejection(client.delete("/")),
    ];
    await driver.session.respondWithError(ErrorCode.NO_NODE);
    await driver.session.respondWithError(ErrorCode.BAD_VERSION, 1);
    await driver.session.disconnect();
    const errors = await Promise.all(results);
    expect(errors).toMatchObject([
      { code: "NO_NODE", op: "get", path: "/a", serverCode: ErrorCode.NO_NODE },
      { code: "BAD_VERSION", op: "transaction", index: 1 },
      { code: "CONNECTION_LOSS", op: "set", path: "/d" },
      { code: "CONNECTION_LOSS", op: "delete", path: "/" },
    ]);
    for (const { message } of errors) expect(message).not.toContain("/app");
    expect(driver.session.takeLog()).toEqual([
      "create2 /app/x/a/b",
      "getEphemerals",
      "getData /app/x/a",
      "multi",
      "setData /app/x/d",
      "delete /app/x",
    ]);
  });
});
