import { ErrorCode, OpCode } from "@quorate/protocol";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { type Received, ScriptedServer, type ServerConnection, Sessions } from "./support/scripted-server.ts";

let network: MemoryNetwork;
let sessions: Sessions;

beforeEach(() => {
  // With real timers, a slow test run could cause a second attempt at the same server.
  vi.useFakeTimers();
  network = new MemoryNetwork();
  sessions = new Sessions();
});

afterEach(() => void vi.useRealTimers());

async function until(condition: () => boolean): Promise<void> {
  for (let steps = 0; steps < 1_000 && !condition(); steps++) await advance(10);
  expect(condition()).toBe(true);
}

async function openConnected(overrides: Parameters<typeof open>[1] = {}): Promise<Opened> {
  const opened = open(network, overrides);
  await until(() => opened.events.all("connected").length === 1);
  return opened;
}

const since: Partial<Record<string, number>> = { create2: 5, addWatch: 6, getEphemerals: 6, whoAmI: 7 };

/**
 * A server of version 3.`minor` that closes the connection on an unknown request, without an error code if `mute` is
 * set.
 */
function serverOf(minor: number, { address, mute = false }: { address?: string; mute?: boolean } = {}): ScriptedServer {
  const server = new ScriptedServer(network, { sessions, ...(address === undefined ? {} : { address }) });
  server.isNew = false;
  server.onRequest = ({ operation, xid }: Received, connection: ServerConnection) => {
    const op = operation?.op ?? "";
    if ((since[op] ?? 0) > minor) {
      if (!mute) connection.fail(xid, ErrorCode.UNIMPLEMENTED);
      // As on a real network, the close arrives separately from the response.
      setImmediate(() => connection.peer.close());
    } else if (operation?.op === "exists" && operation.path === "/zookeeper/config" && minor < 5) {
      connection.fail(xid, ErrorCode.NO_NODE);
    } else if (op === "whoAmI") {
      connection.reply(xid, "whoAmI", { clientInfo: [] });
    } else if (op === "getEphemerals") {
      connection.reply(xid, "getEphemerals", { ephemerals: [] });
    } else {
      return false;
    }
    return true;
  };
  return server;
}

it.each([
  [4, "3.4", 2],
  [5, "3.5", 3],
  [6, "3.6", 2],
  [7, "3.7", 1],
])(
  "the driver detects a 3.%i server within one session, before it emits connected",
  async (minor, version, connections) => {
    const server = serverOf(minor);
    const { session, events } = await openConnected();
    expect(events.names).toEqual(["connected"]);
    expect(events.all("connected")[0]?.serverVersion).toBe(version);
    expect(server.connections).toHaveLength(connections);
    expect(sessions.passwords.size).toBe(1);
    await session.close();
  },
);

it("the driver treats repeated disconnects during a version probe as an older server", async () => {
  serverOf(4, { mute: true });
  const { session, events } = await openConnected();
  expect(events.all("connected")[0]?.serverVersion).toBe("3.4");
  await session.close();
});

it("sessions of one process share a single version probe per server", async () => {
  const server = serverOf(7);
  const opened = [await openConnected(), await openConnected(), await openConnected()];
  const probes = server.connections.map(({ log }) => log.filter((op) => op !== "ping"));
  expect(probes).toEqual([["whoAmI"], [], []]);
  for (const { session } of opened) await session.close();
});

it("the driver does not rearm persistent watches on a server without them", async () => {
  const newer = serverOf(8);
  const older = serverOf(4, { address: "10.0.0.2:2181" });
  newer.reachable = "open";
  older.reachable = "refuse";
  const servers = ["10.0.0.1", "10.0.0.2"].map((host) => ({ host, port: 2181 }));
  const { session, events } = await openConnected({ servers });
  await session.request({ op: "addWatch", path: "/a", mode: 0 });
  await session.request({ op: "getData", path: "/b", watch: true });
  newer.reachable = "refuse";
  older.reachable = "open";
  newer.connection.peer.close();
  await until(() => events.all("connected").length === 2);
  expect(events.all("connected")[1]?.serverVersion).toBe("3.4");
  await until(() => older.connection.rearmed.length === 1);
  expect(older.connection.rearmed[0]).toMatchObject({ type: OpCode.setWatches, dataWatches: ["/b"] });
  await session.close();
});

it("the driver connects to a server that requires authentication, so that addAuth() can follow", async () => {
  const server = serverOf(8);
  server.onRequest = ({ operation, xid }: Received, connection: ServerConnection) => {
    if (operation?.op !== "whoAmI") return false;
    connection.fail(xid, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    setImmediate(() => connection.peer.close());
    return true;
  };
  const { session, events } = await openConnected();
  expect(events.all("connected")[0]?.serverVersion).toBe("3.7");
  expect(events.all("authFailed")).toEqual([]);
  expect(server.connections).toHaveLength(2);
  await session.close();
});
