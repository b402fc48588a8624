import { ErrorCode, Xid } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { ScriptedServer } from "./support/scripted-server.ts";

/** Any answer may carry an error that is about more than what it answers. */
describe("an error in the answer", () => {
  let network: MemoryNetwork;
  let server: ScriptedServer;
  let opened: Opened;

  beforeEach(async () => {
    vi.useFakeTimers();
    network = new MemoryNetwork();
    server = new ScriptedServer(network);
    opened = open(network);
    await advance(0);
  });

  afterEach(async () => {
    server.onRequest = () => false;
    await opened.session.close();
    expect(vi.getTimerCount()).toBe(0);
    expect(network.open).toBe(0);
    vi.useRealTimers();
  });

  /** Answers the driver's own frames with this xid so, and hangs up as servers do. */
  function refuse(refused: number, errorCode: number, hangUp = true): void {
    server.onRequest = ({ xid }, connection) => {
      if (xid !== refused) return false;
      connection.fail(xid, errorCode);
      if (hangUp) connection.peer.close();
      return true;
    };
  }

  async function reconnectWithWatch(): Promise<void> {
    void opened.session.request({ op: "getData", path: "/a", watch: true });
    await advance(0);
    server.connection.peer.close();
    await advance(100);
  }

  it("to a ping tells that the servers want authentication, and the client stays away", async () => {
    refuse(Xid.ping, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    await advance(20_000);
    expect(opened.events.names).toEqual(["connected", "authFailed"]);
    const [failure] = opened.events.all("authFailed");
    expect(failure?.cause).toMatchObject({ name: "AuthFailedError", code: "SESSION_CLOSED_REQUIRE_SASL_AUTH" });
    expect(failure?.cause.message).toContain("sessionRequireClientSASLAuth");
    expect(network.dialled).toHaveLength(1);
  });

  it("to the watches of a reconnect tells the same", async () => {
    refuse(Xid.setWatches, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    await reconnectWithWatch();
    await advance(20_000);
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected", "authFailed"]);
    expect(network.dialled).toHaveLength(2);
  });

  it.each(["SESSION_EXPIRED", "UNKNOWN_SESSION"] as const)("to a ping ends the session: %s", async (name) => {
    refuse(Xid.ping, ErrorCode[name]);
    const { acknowledgedAt } = opened.session;
    await advance(1000);
    expect(opened.events.names).toEqual(["connected", "expired"]);
    // It is no sign of life.
    expect(opened.session.acknowledgedAt).toBe(acknowledgedAt);
  });

  it("to a ping makes the client connect anew where the session has moved", async () => {
    refuse(Xid.ping, ErrorCode.SESSION_MOVED, false);
    await advance(1000);
    server.onRequest = () => false;
    await advance(1000);
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected"]);
  });

  it("to a ping, from an overloaded server, is a sign of life", async () => {
    refuse(Xid.ping, ErrorCode.THROTTLED_OP, false);
    await advance(20_000);
    expect(opened.events.names).toEqual(["connected"]);
    expect(opened.session.acknowledgedAt).toBeGreaterThan(performance.now() - 2000);
  });

  it("to watches, from an overloaded server, has them sent again over the same connection", async () => {
    void opened.session.request({ op: "sync", path: "/" });
    await advance(0);
    const { zxid } = server.connection;
    refuse(Xid.setWatches, ErrorCode.THROTTLED_OP, false);
    await reconnectWithWatch();
    void opened.session.request({ op: "sync", path: "/" });
    await advance(600);
    const refusals = server.connection.rearmed.length;
    expect(refusals).toBeGreaterThan(1);
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected"]);
    server.onRequest = () => false;
    await advance(600);
    // Those who watch hear that they have to read again.
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected", "connected"]);
    expect(server.connection.rearmed).toHaveLength(refusals + 1);
    // What changed meanwhile is asked for too, though newer answers have come.
    const since = server.connection.rearmed.map(({ relativeZxid }) => relativeZxid);
    expect(new Set(since)).toEqual(new Set([zxid + 1n]));
    expect(network.dialled).toHaveLength(2);
  });

  it("to a credential, from an overloaded server, has it presented again", async () => {
    let refusals = 2;
    server.onAuth = () => (refusals-- > 0 ? ErrorCode.THROTTLED_OP : 0);
    const added = opened.session.addCredential({ scheme: "digest", credential: Buffer.from("a:1") });
    await advance(2000);
    await added;
    expect(opened.events.names).not.toContain("authFailed");
  });
});
