import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { ServerAddress } from "../../src/driver/driver.ts";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { ScriptedServer, Sessions } from "./support/scripted-server.ts";

const attemptTimeoutMs = 15_000;

function listed(count: number, name = (id: number): string => `10.0.0.${id}`): ServerAddress[] {
  return Array.from({ length: count }, (_, index) => ({ host: name(index + 1), port: 2181 }));
}

describe("the search for a server", () => {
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

  /** Every lookup takes that long. */
  function slowNames(ms: () => number): void {
    const resolve = network.resolve.bind(network);
    network.resolve = async (host) => {
      await new Promise((done) => setTimeout(done, ms()));
      return await resolve(host);
    };
  }

  /** How long until `condition` is true, in steps of 10 ms. */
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

  /** A server that takes connections and says nothing. */
  const mute = (server: ScriptedServer): void => {
    server.onHandshake = () => true;
  };
  /** One that does not even take them, as behind a broken route. */
  const cutOff = (server: ScriptedServer): void => {
    server.reachable = "silent";
  };

  it.each([
    ["take connections and say nothing", mute],
    ["swallow every SYN", cutOff],
  ])("keeps a session whose granted timeout is short, though all servers but the last one %s", async (_, fail) => {
    // 10 s are asked for, 4 s granted: 3 s until the local deadline.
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
    "finds the one of five that still answers when the others fall silent, %i ms",
    async (ms) => {
      const servers = ensemble(5, ms);
      const opened = open(network, { servers: listed(5), sessionTimeoutMs: ms, attemptTimeoutMs });
      // The worst moment: just after an answer, so that the next ping is as far away as can be.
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

  it("does not begin for a server's pause of a third of the session timeout: a write gets its answer", async () => {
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

  it("asks one server at a time to go on with a session, and lets go of it before it asks the next", async () => {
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

  it("takes the first answer for a new session, and ends what the other servers open", async () => {
    const servers = ensemble(3);
    for (const server of servers) mute(server);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs });
    await advance(4_000);
    expect(servers.map(({ connections }) => connections.length > 0)).toEqual([true, true, true]);
    // The one that was asked first is slow rather than dead.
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

  it("leaves a server that is slow to answer the time to end the handshake", async () => {
    // As behind a proxy, which takes connections at once.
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

  it("takes a session that is opened after its attempt was given up", async () => {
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

  it("awaits no more than a quarter of a second, as it closes, for a server that may have opened a session in vain", async () => {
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

  it("calls a server once more, beside the first call, whose SYN may be lost", async () => {
    const [server] = ensemble(1);
    cutOff(server as ScriptedServer);
    const opened = open(network, { servers: listed(1), attemptTimeoutMs, connectTimeoutMs: 15_000 });
    await advance(1_000);
    (server as ScriptedServer).reachable = "open";
    expect(await took(connects(opened, 1), 15_000)).toBeLessThan(4_000);
    expect(network.open).toBe(1);
    await opened.session.close();
  });

  it("keeps one spare connection to a server that does not answer, however long it waits", async () => {
    const servers = ensemble(3);
    for (const server of servers) mute(server);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs: 100_000, connectTimeoutMs: 100_000 });
    await advance(90_000);
    const spares = servers.map(({ connections }) => connections.filter(({ handshake }) => !handshake).length);
    await opened.session.close();
    expect(spares).toEqual([1, 1, 1]);
  });

  it("tells every server that is being tried, and the true bound of each attempt", async () => {
    const servers = ensemble(3);
    for (const server of servers) cutOff(server);
    const opened = open(network, { servers: listed(3), attemptTimeoutMs, connectTimeoutMs: 2_000 });
    await advance(600);
    expect(opened.session.allTrying).toHaveLength(3);
    expect(opened.session.trying).toEqual(listed(3)[2]);
    await advance(2_000);
    const causes = opened.events.all("attemptFailed").map(({ cause }) => cause.message);
    expect(causes.slice(0, 3)).toEqual([1, 2, 3].map((id) => `no connection to 10.0.0.${id} within 2000 ms`));
    await opened.session.close();
  });

  describe("by name", () => {
    const names = listed(3, (id) => `zk${id}.test`);

    beforeEach(() => {
      names.forEach(({ host }, index) => network.names.set(host, [`10.0.0.${index + 1}`]));
    });

    it("opens a session though every lookup takes 5 s, whatever one attempt may take", async () => {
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
      ["know no address", () => Promise.resolve([])],
    ])("calls the last known addresses when the name servers %s at a reconnect", async (_, resolve) => {
      const [first, ...others] = ensemble(3, 4_000);
      const opened = open(network, { servers: names.slice(0, 1), attemptTimeoutMs });
      await advance(2_000);
      network.resolve = resolve;
      first?.connection.peer.close();
      expect(await took(connects(opened, 2), 1_000)).toBeLessThan(300);
      expect(others.flatMap(({ connections }) => connections)).toEqual([]);
      await opened.session.close();
    });

    it("follows a name that leads elsewhere now, also when that is told late", async () => {
      const servers = ensemble(3);
      const opened = open(network, { servers: names.slice(0, 1), attemptTimeoutMs });
      await advance(2_000);
      network.names.set("zk1.test", ["10.0.0.2"]);
      servers[0]?.connection.peer.close();
      await advance(0);
      expect(servers[1]?.connections).toHaveLength(1);
      await advance(2_000);
      // The last known address is a dead one by now.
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
