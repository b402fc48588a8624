import { ErrorCode } from "@quorate/protocol";
import { beforeEach, expect, it } from "vitest";
import { credentialsOf } from "../../src/client/auth.ts";
import type { SaslMechanism, SaslTarget } from "../../src/driver/sasl-mechanism.ts";
import { MemoryNetwork } from "./support/memory-network.ts";
import { oneServer, open, openConnected, until } from "./support/open-session.ts";
import { ScriptedServer } from "./support/scripted-server.ts";

let network: MemoryNetwork;
let server: ScriptedServer;

beforeEach(() => {
  network = new MemoryNetwork();
  server = new ScriptedServer(network);
  server.onRequest = ({ operation, xid }, connection) => {
    if (operation?.op !== "sasl") return false;
    connection.reply(xid, "sasl", { token: null }, 0n);
    return true;
  };
});

function mechanism(beforeStart: (target: SaslTarget) => unknown = () => {}): SaslMechanism {
  return {
    name: "TEST",
    async start(target) {
      await beforeStart(target);
      return { identity: "ann", run: async (exchange) => void (await exchange(new Uint8Array(0))) };
    },
  };
}

it("a SASL mechanism runs on every connection, before any request", async () => {
  const servers: unknown[] = [];
  const saslMechanism = mechanism((target) => servers.push(target.server));
  const { session, events } = await openConnected(network, { saslMechanism });
  server.connection.peer.close();
  await until(() => events.all("connected").length === 2);
  await session.request({ op: "sync", path: "/" });
  expect(server.connection.log).toEqual(["sasl", "sync"]);
  expect(servers).toEqual([...oneServer, ...oneServer]);
  await session.close();
});

it("the client retries after an error of the mechanism", async () => {
  let failures = 1;
  const saslMechanism = mechanism(() => failures-- > 0 && Promise.reject(new Error("no ticket")));
  const { session, events } = await openConnected(network, { saslMechanism });
  expect(events.names).toEqual(["attemptFailed", "connected"]);
  await session.close();
});

it("a mechanism that does not start in time is aborted, and no session is requested", async () => {
  const signals: AbortSignal[] = [];
  const saslMechanism = mechanism(({ signal }) => new Promise(() => void signals.push(signal)));
  const { session, events } = open(network, { saslMechanism, attemptTimeoutMs: 200 });
  await until(() => events.all("attemptFailed").some(({ cause }) => cause.message.includes("no TEST credentials")));
  await session.close();
  expect(signals.every(({ aborted }) => aborted)).toBe(true);
  expect(server.connections.flatMap(({ peer }) => peer.writes)).toEqual([]);
});

it("a rejected token ends the session with an error that names the mechanism and the identity", async () => {
  server.onRequest = ({ xid }, connection) => {
    connection.fail(xid, ErrorCode.AUTH_FAILED, 0n);
    return true;
  };
  const { session, events } = open(network, { saslMechanism: mechanism() });
  await until(() => events.names.includes("authFailed"));
  expect(events.all("authFailed")[0]?.cause.message).toContain("rejected the TEST credentials of ann");
  await session.close();
});

it.each([null, "GSSAPI", { name: "TEST" }])("auth rejects the mechanism %j", (invalid) => {
  expect(() => credentialsOf({ scheme: "sasl", mechanism: invalid as never })).toThrow("mechanism must be an object");
});
