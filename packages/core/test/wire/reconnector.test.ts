import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { ServerAddress } from "../../src/driver/driver.ts";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { ScriptedServer, Sessions } from "./support/scripted-server.ts";

const attemptTimeoutMs = 15_000;

function listed(count: number, name = (id: number): string => `10.0.0.${id}`): ServerAddress[] {
  return Array.from({ length: count }, (_, index) => ({ host: name(index + 1), port: 2181 }));
}

describe("Reconnector", () => {
  let network: MemoryNetwork;
  let sessions: Sessions;

  beforeEach(() => {
    vi.useFakeTimers();
    network = new MemoryNetwork();
    sessions = new Sessions();
  });

  afterEach(() => {
    expect(vi.getTimerCount()).toBe(0);
    expect(network.open).toBe(0);
    vi.useRealTimers();
  });

  function ensemble(count: number, timeOut = 10_000): ScriptedServer[] {
    return listed(count).map(({ host }) => new ScriptedServer(network, { address: `${host}:2181`, sessions, timeOut }));
  }

  /** Delays every DNS lookup by `ms()`. */
  function slowNames(ms: () => number): void {
    const resolve = network.resolve.bind(network);
    network.resolve = async (host) => {
      await new Promise((done) => setTimeout(done, ms()));
      return await resolve(host);
    };
  }

  /** Advances time in steps of 10 ms until `condition` is true, and returns the time that took. */
  async function took(condition: () => boolean, withinMs: number): Promise<number> {
    const startedAt = performance.now();
    while (!condition()) {
      if (performance.now() - startedAt > withinMs)
        throw new Error(`not within ${withinMs} ms: ${condition.toString()}`);
      await advance(10);
    }
    return performance.now() - startedAt;
  }

  const connects =
    ({ events }: Opened, times: number): (() => boolean) =>
    () =>
      events.all("connected").length === times;

  /** Makes the server accept connections but never respond. */
  const mute = (server: ScriptedServer): void => {
    server.onHandshake = () => true;
  };
  /** Makes the server drop SYNs, like a broken route. */
  const cutOff = (server: ScriptedServer): void => {
    server.reachable = "silent";
  };

  it.each([
    ["accept connections but never respond", mute],
    ["drop every SYN", cutOff],
  ])("keeps a session with a short timeout when all servers but the last %s", async (_, fail) => {
    // The client requests 10 s and gets 4 s, which leaves 3 s until the local deadline.
    const servers = ensemble(7, 4_000);
    const opened = open(network, { servers: listed(7), sessionTimeoutMs: 10_000, attemptTimeoutMs });
    await advance(2_000);
    const { session, events } = opened;
    for (const server of servers.slice(0, 6)) fail(server);
    servers[0]?.connection.peer.close();
    const leftMs = (session.acknowledgedAt as number) + 3_000 - performance.now();
    expect(await took(connects(opened, 2), leftMs)).toBeLessThan(leftMs * 0.8);
    expect(events.all("connected")[1]?.sessionId).toBe(events.all("connected")[0]?.sessionId);
    expect(sessions.passwords.size).toBe(1);
    expect(network.open).toBe(1);
    await session.close();
  });

  it.each([4_000, 10_000, 60_000])(
    "fails over to the only responsive server of five with a session timeout of %i ms",
    async (ms) => {
      const servers = ensemble(5, ms);
      const opened = open(network, { servers: listed(5), sessionTimeoutMs: ms, attemptTimeoutMs });
      // The worst case: just after a response, when the next ping is furthest away.
      await advance(ms / 6 + 10);
      for (const server of servers.slice(0, 4)) {
        server.onRequest = () => true;
        mute(server);
      }
      const { session } = opened;
      const leftMs = (session.acknowledgedAt as number) + (3 / 4) * ms - performance.now();
      expect(await took(connects(opened, 2), leftMs)).toBeLessThan(leftMs);
      expect(sessions.passwords.size).toBe(1);
      for (const server of servers) server.onRequest = () => false;
      await session.close();
    },
  );

  it("keeps the connection through a server pause of a third of the session timeout", async () => {
    const [server] = ensemble(2);
    const opened = open(network, { servers: listed(2), sessionTimeoutMs: 10_000, attemptTimeoutMs });
    await advance(1_000);
    (server as ScriptedServer).onRequest = ({ xid, operation }, connection) => {
      setTimeout(() => (operation ? connection.reply(xid, "sync", { path: "/a" }) : connection.fail(xid, 0)), 3_500);
      return true;
    };
    const write = opened.session.request({ op: "sync", path: "/a" });
    await advance(3_600);
    await expect(write).resolves.toEqual({ path: "/a" });
    expect(opened.events.names).toEqual(["connected"]);
    (server as ScriptedServer).onRequest = () => false;
    await advance(4_000);
    await opened.session.close();
  });

  it("asks only one server at a time to resume the session", async () => {
    const servers = ensemble(3);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs });
    await advance(2_000);
    for (const server of servers) mute(server);
    const first = servers[0]?.connection;
    first?.peer.close();
    const asked = (): number =>
      servers
        .flatMap(({ connections }) => connections)
        .filter((connection) => connection !== first && connection.handshake !== undefined && !connection.isGone)
        .length;
    for (let step = 0; step < 400; step++) {
      await advance(10);
      expect(asked()).toBeLessThanOrEqual(1);
    }
    const causes = opened.events.all("attemptFailed").map(({ cause }) => cause);
    expect(causes.length).toBeGreaterThan(3);
    for (const cause of causes) expect(cause.message).toMatch(/^the handshake did not complete within \d+ ms$/);
    await opened.session.close();
  });

  it("uses the first new session and closes those that other servers create", async () => {
    const servers = ensemble(3);
    for (const server of servers) mute(server);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs });
    await advance(4_000);
    expect(servers.map(({ connections }) => connections.length > 0)).toEqual([true, true, true]);
    // The first server turns out to be slow rather than dead.
    servers[0]?.connections[0]?.openSession();
    await advance(0);
    const [{ sessionId, server } = { sessionId: 0n, server: undefined }] = opened.events.all("connected");
    expect(server).toEqual(listed(3)[0]);
    const acknowledgedAt = opened.session.acknowledgedAt as number;
    const late = servers.flatMap(({ connections }) => connections.filter(({ handshake }) => handshake)).slice(1);
    expect(late.length).toBeGreaterThanOrEqual(2);
    for (const connection of late) {
      connection.openSession();
      await advance(0);
      expect(connection.log).toEqual(["closeSession"]);
    }
    expect(opened.session.acknowledgedAt).toBe(acknowledgedAt);
    expect(opened.events.names).toEqual(["connected"]);
    expect(network.open).toBe(1);
    await opened.session.close();
    expect(servers[0]?.connections[0]?.log.at(-1)).toBe("closeSession");
    expect(sessionId).toBe(0x1000n);
  });

  it("gives a slow server enough time to complete the handshake", async () => {
    // Like a slow server behind a proxy that accepts connections immediately.
    for (const server of ensemble(3)) {
      server.isNew = false;
      server.onHandshake = ({ connection }) => {
        setTimeout(() => connection.openSession(), 1_400);
        return true;
      };
      server.onRequest = ({ xid, operation }, connection) => {
        if (operation?.op !== "whoAmI") return false;
        setTimeout(() => connection.reply(xid, "whoAmI", { clientInfo: [] }), 1_400);
        return true;
      };
    }
    const opened = open(network, { servers: listed(3), attemptTimeoutMs });
    expect(await took(connects(opened, 1), 15_000)).toBeLessThan(3_000);
    expect(opened.events.names).toEqual(["connected"]);
    await opened.session.close();
    await advance(2_000);
  });

  it("accepts a new session that arrives after its attempt has timed out", async () => {
    const [server] = ensemble(1);
    mute(server as ScriptedServer);
    const opened = open(network, { servers: listed(1), attemptTimeoutMs: 300 });
    await advance(310);
    expect(opened.events.all("attemptFailed")[0]?.cause.message).toBe("the handshake did not complete within 300 ms");
    server?.connections[0]?.openSession();
    await advance(0);
    expect(opened.events.all("connected")).toHaveLength(1);
    await opened.session.close();
  });

  it("close() waits at most 250 ms for a server that may have created an orphaned session", async () => {
    const servers = ensemble(2);
    mute(servers[0] as ScriptedServer);
    const opened = open(network, { servers: listed(2), attemptTimeoutMs });
    await took(connects(opened, 1), 3_000);
    expect(network.open).toBe(2);
    let isClosed = false;
    void opened.session.close({ seek: true }).then(() => {
      isClosed = true;
    });
    expect(await took(() => isClosed, 1_000)).toBeLessThanOrEqual(260);
    expect(servers[1]?.connection.log).toEqual(["closeSession"]);
  });

  it("starts a second attempt at an address in case the first SYN was lost", async () => {
    const [server] = ensemble(1);
    cutOff(server as ScriptedServer);
    const opened = open(network, { servers: listed(1), attemptTimeoutMs, connectTimeoutMs: 15_000 });
    await advance(1_000);
    (server as ScriptedServer).reachable = "open";
    expect(await took(connects(opened, 1), 15_000)).toBeLessThan(4_000);
    expect(network.open).toBe(1);
    await opened.session.close();
  });

  it("keeps only one spare connection to each unresponsive server", async () => {
    const servers = ensemble(3);
    for (const server of servers) mute(server);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs: 100_000, connectTimeoutMs: 100_000 });
    await advance(90_000);
    const spares = servers.map(({ connections }) => connections.filter(({ handshake }) => !handshake).length);
    await opened.session.close();
    expect(spares).toEqual([1, 1, 1]);
  });

  it("reports all servers being tried, and each attempt's effective timeout", async () => {
    const servers = ensemble(3);
    for (const server of servers) cutOff(server);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs, connectTimeoutMs: 2_000 });
    await advance(600);
    expect(opened.session.allTrying).toHaveLength(3);
    expect(opened.session.allTrying[0]).toEqual(listed(3)[2]);
    await advance(2_000);
    const causes = opened.events.all("attemptFailed").map(({ cause }) => cause.message);
    expect(causes.slice(0, 3)).toEqual([1, 2, 3].map((id) => `no connection to 10.0.0.${id} within 2000 ms`));
    await opened.session.close();
  });

  describe("with host names", () => {
    const names = listed(3, (id) => `zk${id}.test`);

    beforeEach(() => {
      names.forEach(({ host }, index) => network.names.set(host, [`10.0.0.${index + 1}`]));
    });

    it("opens a session when every lookup takes 5 s, regardless of attemptTimeoutMs", async () => {
      slowNames(() => 5_000);
      for (const each of [attemptTimeoutMs, 300]) {
        ensemble(3);
        const opened = open(network, { servers: names, attemptTimeoutMs: each, connectTimeoutMs: 15_000 });
        expect(await took(connects(opened, 1), 15_000)).toBeLessThan(5_100);
        await opened.session.close();
        await advance(10_000);
      }
    });

    it.each([
      ["hang", () => new Promise<never>(() => {})],
      ["fail", () => Promise.reject(new Error("getaddrinfo EAI_AGAIN"))],
      ["return no addresses", () => Promise.resolve([])],
    ])("reconnects to the cached addresses when DNS lookups %s", async (_, resolve) => {
      const [first, ...others] = ensemble(3, 4_000);
      const opened = open(network, { servers: names.slice(0, 1), attemptTimeoutMs });
      await advance(2_000);
      network.resolve = resolve;
      first?.connection.peer.close();
      expect(await took(connects(opened, 2), 1_000)).toBeLessThan(300);
      expect(others.flatMap(({ connections }) => connections)).toEqual([]);
      await opened.session.close();
    });

    it("follows a changed DNS record, even if the response is slow", async () => {
      const servers = ensemble(3);
      const opened = open(network, { servers: names.slice(0, 1), attemptTimeoutMs });
      await advance(2_000);
      network.names.set("zk1.test", ["10.0.0.2"]);
      servers[0]?.connection.peer.close();
      await advance(0);
      expect(servers[1]?.connections).toHaveLength(1);
      await advance(2_000);
      // By now the cached address is unreachable.
      network.names.set("zk1.test", ["10.0.0.3"]);
      cutOff(servers[1] as ScriptedServer);
      slowNames(() => 1_000);
      servers[1]?.connection.peer.close();
      expect(await took(connects(opened, 3), 3_000)).toBeLessThanOrEqual(1_010);
      expect(servers[2]?.connections).toHaveLength(1);
      await opened.session.close();
    });
  });
});
