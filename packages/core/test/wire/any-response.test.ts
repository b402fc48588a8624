import { ErrorCode, Xid } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { ScriptedServer } from "./support/scripted-server.ts";

/** Any response may carry an error that affects the whole session or connection. */
describe("errors in responses to control frames", () => {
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

  /**
   * Makes the server fail the control frames with this xid and, by default, close the connection as real servers do.
   */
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

  it("a ping that fails because SASL is required emits authFailed, without reconnecting", async () => {
    refuse(Xid.ping, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    await advance(20_000);
    expect(opened.events.names).toEqual(["connected", "authFailed"]);
    const [failure] = opened.events.all("authFailed");
    expect(failure?.cause).toMatchObject({ name: "AuthFailedError", code: "SESSION_CLOSED_REQUIRE_SASL_AUTH" });
    expect(failure?.cause.message).toContain("sessionRequireClientSASLAuth");
    expect(network.dialled).toHaveLength(1);
  });

  it("a setWatches that fails because SASL is required emits authFailed", async () => {
    refuse(Xid.setWatches, ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH);
    await reconnectWithWatch();
    await advance(20_000);
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected", "authFailed"]);
    expect(network.dialled).toHaveLength(2);
  });

  it.each(["SESSION_EXPIRED", "UNKNOWN_SESSION"] as const)(
    "a ping that fails with %s ends the session",
    async (name) => {
      refuse(Xid.ping, ErrorCode[name]);
      const { acknowledgedAt } = opened.session;
      await advance(1000);
      expect(opened.events.names).toEqual(["connected", "expired"]);
      // The failed ping does not count as an acknowledgement.
      expect(opened.session.acknowledgedAt).toBe(acknowledgedAt);
    },
  );

  it("a ping that fails with SESSION_MOVED causes a reconnect", async () => {
    refuse(Xid.ping, ErrorCode.SESSION_MOVED, false);
    await advance(1000);
    server.onRequest = () => false;
    await advance(1000);
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected"]);
  });

  it("a throttled ping still confirms the session", async () => {
    refuse(Xid.ping, ErrorCode.THROTTLED_OP, false);
    await advance(20_000);
    expect(opened.events.names).toEqual(["connected"]);
    expect(opened.session.acknowledgedAt).toBeGreaterThan(performance.now() - 2000);
  });

  it("a throttled setWatches is retried on the same connection", async () => {
    void opened.session.request({ op: "sync", path: "/" });
    await advance(0);
    const { zxid } = server.connection;
    refuse(Xid.setWatches, ErrorCode.THROTTLED_OP, false);
    await reconnectWithWatch();
    void opened.session.request({ op: "sync", path: "/" });
    await advance(600);
    const rejections = server.connection.rearmed.length;
    expect(rejections).toBeGreaterThan(1);
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected"]);
    server.onRequest = () => false;
    await advance(600);
    // The second "connected" event makes watch consumers resync.
    expect(opened.events.names).toEqual(["connected", "disconnected", "connected", "connected"]);
    expect(server.connection.rearmed).toHaveLength(rejections + 1);
    // Every retry asks for the changes since the original zxid, although newer responses have arrived.
    const since = server.connection.rearmed.map(({ relativeZxid }) => relativeZxid);
    expect(new Set(since)).toEqual(new Set([zxid + 1n]));
    expect(network.dialled).toHaveLength(2);
  });

  it("a throttled credential is sent again", async () => {
    let rejections = 2;
    server.onAuth = () => (rejections-- > 0 ? ErrorCode.THROTTLED_OP : 0);
    const added = opened.session.addCredential({ scheme: "digest", credential: Buffer.from("a:1") });
    await advance(2000);
    await added;
    expect(opened.events.names).not.toContain("authFailed");
  });
});
