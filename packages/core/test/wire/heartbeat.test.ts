import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { responseTimeoutMs } from "../../src/wire/heartbeat.ts";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open, rejection } from "./support/open-session.ts";
import { frameBytes, header, ScriptedServer } from "./support/scripted-server.ts";

/** Divisible by 4, 6 and 12. */
const timeoutMs = 1200;

describe("responseTimeoutMs()", () => {
  it.each([
    ["the default timeout", 10_000, undefined, 3_833],
    ["a long timeout", 60_000, undefined, 33_000],
    ["the servers' default minimum timeout", 4_000, undefined, 1_167],
    ["a large safety margin", 40_000, 20_000, 11_333],
    ["a lifetime barely longer than the ping interval", 4_000, 1_000, 167],
  ])("leaves time for a failover with %s", (_, sessionTimeoutMs, lifetimeMs, expected) => {
    expect(Math.round(responseTimeoutMs(sessionTimeoutMs, lifetimeMs))).toBe(expected);
  });
});

describe("the heartbeat", () => {
  let network: MemoryNetwork;
  let server: ScriptedServer;

  beforeEach(() => {
    vi.useFakeTimers();
    network = new MemoryNetwork();
    server = new ScriptedServer(network, { timeOut: timeoutMs });
  });

  afterEach(() => {
    vi.useRealTimers();
  });

  async function connected(): Promise<Opened> {
    const opened = open(network, { sessionTimeoutMs: timeoutMs, attemptTimeoutMs: 300 });
    await advance(0);
    expect(opened.events.names).toEqual(["connected"]);
    return opened;
  }

  const pings = (): number => server.connection.log.filter((entry) => entry === "ping").length;

  it("pings after nothing has been sent for a sixth of the session timeout", async () => {
    const { session } = await connected();
    await advance(timeoutMs / 6 - 1);
    expect(pings()).toBe(0);
    await advance(1);
    expect(pings()).toBe(1);
    await advance(timeoutMs);
    expect(pings()).toBe(7);
    await session.close();
  });

  it("keeps the interval of the session's first timeout if a resume is granted a longer one", async () => {
    const { session, events } = await connected();
    server.timeOut = 100 * timeoutMs;
    server.connection.peer.close();
    while (events.all("connected").length < 2) await advance(1);
    await advance(timeoutMs);
    expect(pings()).toBe(6);
    await session.close();
  });

  it("does not ping a busy connection", async () => {
    const { session } = await connected();
    for (let count = 0; count < 20; count++) {
      await session.request({ op: "sync", path: "/" });
      await advance(timeoutMs / 6 - 1);
    }
    expect(pings()).toBe(0);
    await session.close();
  });

  it("sets acknowledgedAt to the send time of the handshake, each ping and each request", async () => {
    const openedAt = performance.now();
    const opened = open(network, { sessionTimeoutMs: timeoutMs });
    expect(opened.session.acknowledgedAt).toBeUndefined();
    server.onHandshake = ({ connection }) => {
      setTimeout(() => connection.openSession(), 100);
      return true;
    };
    server.isNew = false;
    let respondToProbe = (): void => {};
    server.onRequest = ({ xid }, connection) => {
      respondToProbe = () => connection.reply(xid, "whoAmI", { clientInfo: [] });
      return true;
    };
    await advance(100);
    expect(opened.session.acknowledgedAt).toBe(openedAt);
    respondToProbe();
    await advance(0);
    expect(opened.events.names).toEqual(["connected"]);
    expect(opened.session.acknowledgedAt).toBe(openedAt + 100);
    server.onRequest = () => false;
    await advance(timeoutMs / 6);
    const pingedAt = openedAt + 100 + timeoutMs / 6;
    expect(opened.session.acknowledgedAt).toBe(pingedAt);
    server.onRequest = ({ xid }, connection) => {
      setTimeout(() => connection.fail(xid, -101), 50);
      return true;
    };
    const sentAt = performance.now();
    const request = rejection(opened.session.request({ op: "sync", path: "/" }));
    await advance(49);
    expect(opened.session.acknowledgedAt).toBe(pingedAt);
    await advance(1);
    await request;
    expect(opened.session.acknowledgedAt).toBe(sentAt);
    server.onRequest = () => false;
    await opened.session.close();
  });

  it("drops a silent server early enough to fail over before the session's deadline", async () => {
    const { session, events } = await connected();
    server.onRequest = () => true;
    let disconnectedAt = 0;
    let message = "";
    events.disconnected = ({ cause }) => {
      disconnectedAt = performance.now();
      message = cause.message;
    };
    await advance(timeoutMs / 2);
    server.onRequest = () => false;
    expect(message).toMatch(/^no response for 35\d ms$/);
    const deadline = (session.acknowledgedAt as number) + (3 / 4) * timeoutMs;
    // The final poll of the socket takes one turn of the event loop, which is one millisecond of fake time.
    expect(deadline - disconnectedAt).toBeGreaterThanOrEqual(responseTimeoutMs(timeoutMs) - 1);
    await session.close();
  });

  it("drops a silent server even while new requests are being sent", async () => {
    const { session, events } = await connected();
    await session.request({ op: "sync", path: "/" });
    server.onRequest = () => true;
    const silentAt = performance.now();
    const outcomes: Promise<unknown>[] = [];
    let disconnectedAt = 0;
    events.disconnected = () => {
      disconnectedAt = performance.now();
    };
    while (disconnectedAt === 0) {
      outcomes.push(rejection(session.request({ op: "sync", path: "/" })));
      await advance(10);
    }
    expect(disconnectedAt - silentAt).toBeLessThanOrEqual(responseTimeoutMs(timeoutMs) + 10);
    expect(await outcomes[0]).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    server.onRequest = () => false;
    await session.close();
  });

  it("keeps the connection while a large reply is still arriving", async () => {
    const { session, events } = await connected();
    // The first byte of a TLS alert. It must be treated as one only at the start of the stream.
    const data = new Uint8Array(8).fill(0x15);
    const msPerByte = timeoutMs / 10;
    let replyEndsAt = 0;
    server.onRequest = ({ xid, operation }, connection) => {
      if (operation?.op !== "getData") {
        // Frames cannot interleave, so all other responses come after the large reply.
        const pong = frameBytes((writer) => header(writer, xid, 1n, 0));
        setTimeout(() => connection.peer.send(pong), replyEndsAt - performance.now());
        return true;
      }
      const bytes = frameBytes((writer) => {
        header(writer, xid, 1n, 0);
        writer.buffer(data);
        for (let count = 0; count < 20; count++) writer.int(0);
      });
      replyEndsAt = performance.now() + bytes.length * msPerByte;
      bytes.forEach((_, index) => {
        setTimeout(() => connection.peer.send(bytes.subarray(index, index + 1)), index * msPerByte);
      });
      return true;
    };
    const reply = session.request({ op: "getData", path: "/a", watch: false });
    await advance(12 * timeoutMs);
    await expect(reply).resolves.toMatchObject({ data });
    expect(events.names).toEqual(["connected"]);
    server.onRequest = () => false;
    await session.close();
  });

  it("polls the socket once more after the process was stalled", async () => {
    const { session, events } = await connected();
    let respond: (() => void) | undefined;
    server.onRequest = ({ xid }, connection) => {
      if (xid !== -2) return false;
      respond = () => connection.frame((writer) => header(writer, xid, 1n, 0));
      return true;
    };
    await advance(timeoutMs / 6);
    expect(respond).toBeDefined();
    // The response arrived long ago, but the event loop runs overdue timers before it reads the socket.
    const overdue = setImmediate;
    vi.stubGlobal("setImmediate", (callback: () => void) => {
      respond?.();
      return overdue(callback);
    });
    await advance(responseTimeoutMs(timeoutMs));
    vi.unstubAllGlobals();
    server.onRequest = () => false;
    await advance(0);
    expect(events.names).toEqual(["connected"]);
    await session.close();
    expect(vi.getTimerCount()).toBe(0);
  });

  it("stops when the connection closes", async () => {
    const { session } = await connected();
    server.connection.peer.close();
    server.reachable = "silent";
    await advance(0);
    // Only the timer of the reconnect attempt remains.
    expect(vi.getTimerCount()).toBe(1);
    await session.close();
    expect(vi.getTimerCount()).toBe(0);
  });
});
