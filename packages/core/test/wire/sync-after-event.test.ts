import { ErrorCode } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { MemoryNetwork } from "./support/memory-network.ts";
import { advance, type Opened, open } from "./support/open-session.ts";
import { ScriptedServer } from "./support/scripted-server.ts";

const nodeDeleted = 2;

describe("a reconnect after a watch event", () => {
  let server: ScriptedServer;
  let opened: Opened;

  beforeEach(async () => {
    vi.useFakeTimers();
    const network = new MemoryNetwork();
    server = new ScriptedServer(network);
    opened = open(network);
    await advance(2_000);
    server.connection.notify(nodeDeleted, "/lock/predecessor");
    await advance(0);
  });

  afterEach(async () => {
    await opened.session.close();
    vi.useRealTimers();
  });

  async function reconnect(): Promise<void> {
    server.connection.peer.close();
    await advance(1_000);
  }

  async function read(): Promise<void> {
    await Promise.all([opened.session.request({ op: "getData", path: "/a", watch: false }), advance(0)]);
  }

  /** A quorum sync is a `delete`. */
  const requests = () => server.connection.received.map(({ operation }) => operation?.op);

  it("sends no quorum sync if a response has followed the event", async () => {
    await read();
    await reconnect();
    await read();
    expect(requests()).toEqual(["getData"]);
  });

  it.for([
    { code: "NO_NODE", expected: ["delete", "getData", "getData"] },
    { code: "THROTTLED_OP", expected: ["delete", "delete", "getData", "getData"] },
    { code: "BAD_ARGUMENTS", expected: ["delete", "getData", "getData"] },
  ] as const)("sends $expected if the first quorum sync fails with $code", async ({ code, expected }) => {
    server.onRequest = ({ xid }, connection) => {
      server.onRequest = () => false;
      connection.fail(xid, ErrorCode[code]);
      return true;
    };
    await reconnect();
    await read();
    await read();
    expect(requests()).toEqual(expected);
  });

  it("sends the quorum sync again if its response is lost", async () => {
    server.onRequest = ({ operation }) => operation?.op === "delete";
    await reconnect();
    server.onRequest = () => false;
    await reconnect();
    await read();
    expect(requests()).toEqual(["delete", "getData"]);
  });
});
