import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import type { DriverSession } from "../../src/driver/driver.ts";
import { ClosedError } from "../../src/errors/client-errors.ts";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, oneServer, open, rejection } from "./support/open-session.ts";
import { ScriptedServer } from "./support/scripted-server.ts";

describe("DriverSession.close()", () => {
  let network: MemoryNetwork;
  let server: ScriptedServer;

  beforeEach(() => {
    vi.useFakeTimers();
    network = new MemoryNetwork();
    server = new ScriptedServer(network);
  });

  afterEach(() => {
    expect(vi.getTimerCount()).toBe(0);
    expect(network.open).toBe(0);
    vi.useRealTimers();
  });

  it("closes the session on the server after all earlier requests", async () => {
    const { session, events } = open(network);
    await advance(0);
    const replies = [session.request({ op: "sync", path: "/a" }), session.request({ op: "sync", path: "/b" })];
    const closed = session.close();
    const late = rejection(session.request({ op: "sync", path: "/c" }));
    await closed;
    await expect(Promise.all(replies)).resolves.toHaveLength(2);
    expect(server.connection.log).toEqual(["sync", "sync", "closeSession"]);
    expect(await late).toBeInstanceOf(ClosedError);
    expect(await late).toMatchObject({ outcome: "not-applied", op: "sync", path: "/c" });
    expect(events.names).toEqual(["connected"]);
  });

  it("is idempotent", async () => {
    const { session } = open(network);
    await advance(0);
    await Promise.all([session.close(), session.close({ timeoutMs: 1 })]);
    await session.close();
    expect(server.connection.log).toEqual(["closeSession"]);
  });

  it("waits 2 s for an unresponsive server, then rejects the requests in flight", async () => {
    const { session, events } = open(network, { sessionTimeoutMs: 60_000 });
    server.timeOut = 60_000;
    await advance(0);
    server.onRequest = () => true;
    const inFlight = rejection(session.request({ op: "sync", path: "/a" }));
    let isClosed = false;
    void session.close().then(() => {
      isClosed = true;
    });
    await advance(1999);
    expect(isClosed).toBe(false);
    await advance(1);
    expect(isClosed).toBe(true);
    expect(await inFlight).toBeInstanceOf(ClosedError);
    expect(await inFlight).toMatchObject({ outcome: "unknown", path: "/a" });
    expect(events.names).toEqual(["connected"]);
  });

  it("suppresses all events, including those already scheduled", async () => {
    const { session, events } = open(network);
    await advance(0);
    server.onRequest = (_received, connection) => {
      connection.notify(1, "/b");
      return false;
    };
    server.connection.notify(1, "/a");
    await Promise.resolve();
    const closed = session.close();
    await closed;
    expect(events.names).toEqual(["connected"]);
  });

  it("rejects pending requests with the given reason", async () => {
    const { session } = open(network);
    await advance(0);
    server.onRequest = () => true;
    const reason = new Error("the deadline passed");
    const inFlight = rejection(session.request({ op: "sync", path: "/a" }));
    const closed = session.close({ timeoutMs: 10, reason });
    await advance(10);
    await closed;
    expect(await inFlight).toBe(reason);
  });

  it("resolves as soon as the server closes the connection", async () => {
    const { session } = open(network);
    await advance(0);
    server.onRequest = (_received, connection) => {
      connection.peer.close();
      return true;
    };
    const inFlight = rejection(session.request({ op: "sync", path: "/a" }));
    await session.close();
    expect(await inFlight).toBeInstanceOf(ClosedError);
  });

  it.each<[string | undefined, (server: ScriptedServer, network: MemoryNetwork) => void]>([
    // The first stage of an attempt: the DNS lookup.
    [undefined, (_, { names }) => names.set("zk.test", "hangs")],
    [
      "connecting",
      (listener) => {
        listener.reachable = "silent";
      },
    ],
    [
      "requested",
      (listener) => {
        listener.onHandshake = () => true;
      },
    ],
    [
      "ended",
      (listener) => {
        listener.reachable = "refuse";
      },
    ],
    [
      "authenticating",
      (listener) => {
        listener.onHandshake = ({ connection }) => {
          connection.openSession();
          connection.peer.stalled = true;
          return true;
        };
      },
    ],
  ])("releases everything immediately when the latest attempt is in stage %s", async (stage, script) => {
    network.names.set("zk.test", ["10.0.0.1"]);
    script(server, network);
    const stages: string[] = [];
    const logger = testLogger({
      debug: (_message: string, details?: object) => stages.push((details as { to: string }).to),
    });
    const credentials = stage === "authenticating" ? [{ scheme: "digest", credential: Buffer.from("a:b") }] : [];
    const servers = [{ host: "zk.test", port: 2181 }];
    const { session, events } = open(network, { servers, logger, credentials });
    await advance(0);
    expect(stages.at(-1)).toBe(stage);
    const before = events.log.length;
    await session.close();
    await session.close();
    expect(network.open).toBe(0);
    await advance(10_000);
    expect(events.log).toHaveLength(before);
    expect(await rejection(session.request({ op: "sync", path: "/" }))).toBeInstanceOf(ClosedError);
    session.setServers(oneServer);
    await advance(10_000);
    expect(events.log).toHaveLength(before);
  });

  describe("with seek: true", () => {
    const seek = { seek: true, timeoutMs: 2_000 };

    /** Opens a session and then makes its server unreachable. */
    async function suspend(servers = oneServer): Promise<DriverSession> {
      const { session } = open(network, { servers });
      await advance(0);
      server.reachable = "refuse";
      server.connection.peer.close();
      await advance(100);
      return session;
    }

    /** Records how long the promise takes to resolve. */
    function timed(promise: Promise<void>): { tookMs: number | undefined } {
      const startedAt = performance.now();
      const seen: { tookMs: number | undefined } = { tookMs: undefined };
      void promise.then(() => {
        seen.tookMs = performance.now() - startedAt;
      });
      return seen;
    }

    it("closes the session on the first server that becomes reachable", async () => {
      const session = await suspend();
      const id = [...server.sessions.passwords.keys()];
      const closing = timed(session.close(seek));
      const refused = await rejection(session.request({ op: "sync", path: "/a" }));
      expect(refused).toMatchObject({ code: "CLOSED", outcome: "not-applied" });
      expect(
        await rejection(session.addCredential({ scheme: "digest", credential: Buffer.from("a:b") })),
      ).toMatchObject({
        code: "CLOSED",
      });
      await advance(500);
      expect(closing.tookMs).toBeUndefined();
      server.reachable = "open";
      await advance(1_000);
      expect(closing.tookMs).toBeLessThan(1_500);
      expect(server.connection.handshake?.sessionId).toBe(id[0]);
      expect(server.connection.log).toEqual(["closeSession"]);
    });

    it("tries the next server if the connection breaks before the response", async () => {
      const other = new ScriptedServer(network, { address: "10.0.0.2:2181", sessions: server.sessions });
      const { session } = open(network, { servers: [...oneServer, { host: "10.0.0.2", port: 2181 }] });
      await advance(0);
      const [first, second] = server.connections.length > 0 ? [server, other] : [other, server];
      first.onRequest = (_received, connection) => {
        connection.peer.close();
        return true;
      };
      const inFlight = rejection(session.request({ op: "sync", path: "/a" }));
      const closing = timed(session.close(seek));
      await advance(100);
      expect(closing.tookMs).toBeLessThan(100);
      expect(second.connection.log).toEqual(["closeSession"]);
      expect(await inFlight).toMatchObject({ code: "CLOSED", outcome: "unknown" });
    });

    it("gives up at the timeout", async () => {
      const session = await suspend();
      const closing = timed(session.close(seek));
      await advance(1_999);
      expect(closing.tookMs).toBeUndefined();
      await advance(1);
      expect(closing.tookMs).toBe(2_000);
    });

    it("resolves early if the session has already expired", async () => {
      const session = await suspend();
      server.sessions.passwords.clear();
      const closing = timed(session.close(seek));
      server.reachable = "open";
      await advance(1_000);
      expect(closing.tookMs).toBeLessThan(1_000);
    });

    it("waits for an outstanding ConnectResponse but tries no other server", async () => {
      server.onHandshake = () => true;
      const { session } = open(network);
      await advance(0);
      const closing = timed(session.close(seek));
      await advance(500);
      expect(closing.tookMs).toBeUndefined();
      server.connection.openSession();
      await advance(0);
      expect(closing.tookMs).toBe(500);
      expect(server.connection.log).toEqual(["closeSession"]);

      const { session: unlucky } = open(network);
      await advance(0);
      const dialled = network.dialled.length;
      const abandoned = timed(unlucky.close(seek));
      server.connection.peer.close();
      await advance(0);
      expect(abandoned.tookMs).toBe(0);
      await advance(5_000);
      expect(network.dialled).toHaveLength(dialled);
    });

    it("resolves immediately if no session was requested or timeoutMs is 0", async () => {
      server.reachable = "refuse";
      const { session } = open(network);
      await advance(100);
      await session.close(seek);
      server.reachable = "open";
      await (await suspend()).close({ ...seek, timeoutMs: 0 });
    });
  });

  it("makes no connection if called right after open()", async () => {
    const { session, events } = open(network);
    await session.close();
    await advance(5000);
    expect(events.names).toEqual([]);
    expect(network.dialled).toEqual([]);
  });

  it("resolves without error after the session has expired", async () => {
    const { session, events } = open(network);
    await advance(0);
    server.sessions.passwords.clear();
    server.connection.peer.close();
    await advance(1000);
    expect(events.names).toEqual(["connected", "disconnected", "expired"]);
    await session.close();
  });
});
