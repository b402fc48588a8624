import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { seededRandom } from "../../../../test/sweep/support/virtual-time.ts";
import type { DriverOptions } from "../../src/driver/driver.ts";
import { wireDriver } from "../../src/wire/wire-driver.ts";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { ScriptedServer, Sessions } from "./support/scripted-server.ts";

const timing = { sessionTimeoutMs: 10_000, attemptTimeoutMs: 15_000 };

let network: MemoryNetwork;
let sessions: Sessions;

beforeEach(() => {
  vi.useFakeTimers();
  network = new MemoryNetwork();
  sessions = new Sessions();
});

afterEach(() => void vi.useRealTimers());

function serverAt(address: string, of: Sessions = sessions): ScriptedServer {
  return new ScriptedServer(network, { address: `${address}:2181`, sessions: of, timeOut: 10_000 });
}

function delayHandshakes(server: ScriptedServer, delayMs: number): void {
  server.onHandshake = ({ connection }) => {
    setTimeout(() => connection.openSession(), delayMs);
    return true;
  };
}

function outcomeOf({ events }: Opened): string[] {
  return events.names.filter((name) => name === "connected" || name === "expired");
}

describe("after another ensemble has taken over the address of zk0", () => {
  const servers = [0, 1, 2].map((id) => ({ host: `zk${id}.test`, port: 2181 }));
  const failures = {
    "does not exist": Object.assign(new Error("no such name"), { code: "ENOTFOUND" }),
    "fails to resolve": Object.assign(new Error("no response"), { code: "EAI_AGAIN" }),
    "is slow to resolve": "hangs",
  } as const;

  /** Connects to each server in turn, so that all addresses are cached, and ends at zk2. */
  async function setUp() {
    const ours = servers.map(({ host }, id) => {
      network.names.set(host, [`10.0.0.${id}`]);
      return serverAt(`10.0.0.${id}`);
    }) as [ScriptedServer, ScriptedServer, ScriptedServer];
    const driver = wireDriver({ transport: network });
    const openSession = (options: Partial<DriverOptions> = {}): Opened =>
      open(network, { servers, ...timing, ...options }, driver);
    for (const server of servers) {
      const { session } = openSession({ servers: [server] });
      await advance(10);
      await session.close();
    }
    const opened = openSession({ servers: servers.slice(2) });
    await advance(2_000);
    opened.session.setServers?.(servers);
    network.dialled.length = 0;
    return { ours, opened, openSession, theirs: serverAt("10.0.0.0", new Sessions()) };
  }

  it.each(Object.entries(failures))("prefers the names that resolve if its name %s", async (_, failure) => {
    const { ours, opened, openSession, theirs } = await setUp();
    network.names.set("zk0.test", failure);
    ours[2].connection.peer.close();
    const fresh = openSession();
    await advance(2_000);
    expect([outcomeOf(opened), outcomeOf(fresh)]).toEqual([["connected", "connected"], ["connected"]]);
    expect(theirs.connections).toEqual([]);
  });

  it.each(Object.entries(failures))("keeps the session through an election if its name %s", async (_, failure) => {
    const { ours, opened } = await setUp();
    network.names.set("zk0.test", failure);
    for (const server of ours) server.reachable = "refuse";
    ours[2].connection.peer.close();
    await advance(2_000);
    for (const server of ours) server.reachable = "open";
    await advance(2_000);
    expect(outcomeOf(opened)).toEqual(["connected", "connected"]);
    expect(network.dialled.includes("10.0.0.0:2181")).toBe(failure !== failures["does not exist"]);
  });

  it.each(Object.entries(failures))("keeps the session, and opens none there, if every name %s", async (_, failure) => {
    const { ours, opened, openSession, theirs } = await setUp();
    for (const { host } of servers) network.names.set(host, failure);
    ours[2].connection.peer.close();
    await advance(2_000);
    expect(outcomeOf(opened)).toEqual(["connected", "connected"]);
    openSession();
    await advance(5_000);
    expect(theirs.sessions.passwords.size).toBe(0);
  });

  it("probes cached addresses for a read-write server without a backoff for each failed lookup", async () => {
    const { ours, openSession, theirs } = await setUp();
    theirs.reachable = "refuse";
    for (const { host } of servers) network.names.set(host, failures["fails to resolve"]);
    ours[1].readOnly = true;
    const { events } = openSession({ readOnly: true });
    await advance(1_500);
    expect(events.all("connected").map(({ readOnly }) => readOnly)).toEqual([true, false]);
  });

  it("believes an expiry that most cached addresses report", async () => {
    const { ours, opened } = await setUp();
    for (const { host } of servers) network.names.set(host, failures["fails to resolve"]);
    sessions.passwords.clear();
    ours[2].connection.peer.close();
    await advance(100);
    expect(outcomeOf(opened)).toEqual(["connected", "expired"]);
  });
});

describe("behind one address", () => {
  const servers = [{ host: "balancer.test", port: 2181 }];

  /** Opens a session, and then makes its server silent. `isSilent` decides the fate of each later connection. */
  async function silence(kind: "proxy" | "forwarder", isSilent: () => boolean, handshakeMs = 0) {
    network.names.set("balancer.test", ["10.0.0.9"]);
    const server = serverAt("10.0.0.9");
    if (handshakeMs > 0) delayHandshakes(server, handshakeMs);
    const opened = open(network, { servers, ...timing });
    await advance(2_000);
    server.connection.peer.onData = () => {};
    // A proxy accepts the connection itself. A forwarder passes on packets, so the SYN gets no response.
    const silent = { reachable: kind === "proxy" ? "open" : "silent", accept() {} } as const;
    vi.spyOn(network.listeners, "get").mockImplementation(() => (isSilent() ? silent : server));
    return { server, opened, untilDeadlineMs: (opened.session.acknowledgedAt ?? 0) + 7_500 - performance.now() };
  }

  it.each(["proxy", "forwarder"] as const)("reaches a healthy server after four silent ones of a %s", async (kind) => {
    let connections = 0;
    const { opened, untilDeadlineMs } = await silence(kind, () => ++connections <= 4);
    await advance(untilDeadlineMs - 100);
    expect([outcomeOf(opened), connections]).toEqual([["connected", "connected"], 5]);
  });

  it("reaches a server that needs 150 ms for the handshake, before the last attempts reach a silent one", async () => {
    let connections = 0;
    const { server, opened, untilDeadlineMs } = await silence("proxy", () => ++connections > 1);
    delayHandshakes(server, 150);
    await advance(untilDeadlineMs - 100);
    expect(outcomeOf(opened)).toEqual(["connected", "connected"]);
  });

  it("does not drop a server that is as slow as it always was", async () => {
    let connections = 0;
    const { opened, untilDeadlineMs } = await silence("proxy", () => ++connections !== 3, 400);
    await advance(untilDeadlineMs - 100);
    expect(outcomeOf(opened)).toEqual(["connected", "connected"]);
  });

  it("still waits for a server that needs 1.1 s for the handshake", async () => {
    const { server, opened, untilDeadlineMs } = await silence("proxy", () => false);
    delayHandshakes(server, 1_100);
    await advance(untilDeadlineMs - 100);
    expect(outcomeOf(opened)).toEqual(["connected", "connected"]);
  });

  it("opens a bounded number of connections while all servers are silent", async () => {
    const { untilDeadlineMs } = await silence("proxy", () => true);
    await advance(untilDeadlineMs);
    expect(network.dialled.length).toBeLessThanOrEqual(12);
  });
});

it.each([
  ["IPv6", ["fd00::1", "10.0.0.1", "fd00::2", "10.0.0.2"], ["fd00::1:2181", "fd00::2:2181"]],
  ["IPv4", ["10.0.0.1", "fd00::1", "10.0.0.2", "fd00::2"], ["10.0.0.1:2181", "10.0.0.2:2181"]],
])("spreads clients over the %s addresses if the resolver lists that family first", async (_, addresses, expected) => {
  network.names.set("zk.test", addresses);
  for (const address of addresses) serverAt(address);
  const random = seededRandom(12_345);
  for (let i = 0; i < 20; i++) open(network, { servers: [{ host: "zk.test", port: 2181 }], random });
  await advance(10);
  expect([...new Set(network.dialled)].toSorted()).toEqual(expected);
});
