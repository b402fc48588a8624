import { once } from "node:events";
import { connect as connectTcp, type Socket } from "node:net";
import { connect, type Driver } from "@quorate/core";
import { native } from "@quorate/native";
import { ConnectRequest, Writer } from "@quorate/protocol";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { addressOf } from "../support/network/wire.ts";
import { holdEventLoop } from "../support/process/hold-event-loop.ts";
import { ScriptedTcpServer } from "./support/scripted-tcp-server.ts";
import { withOverrides } from "./support/with-overrides.ts";

/** The native driver, with `by` connecting to each relay port before the C client does. */
function withIntruder(by: (port: number) => Promise<void>): Driver {
  return withOverrides((handle) => {
    let isStarted = false;
    return {
      get state() {
        return isStarted ? handle.state : connecting;
      },
      init: ({ connect: address, ...config }) => {
        void by(Number(address.split(":")[1])).then(() => {
          isStarted = true;
          handle.init({ connect: address, ...config });
        });
      },
    };
  });
}

/** A state of the C client. */
const connecting = 1;

test("another process that reaches the relay's port first gets neither the session nor its password", async () => {
  await using server = await EmbeddedServer.start();
  const received: Buffer[] = [];
  const sockets: Socket[] = [];
  const driver = withIntruder(async (port) => {
    const socket = connectTcp(port, "127.0.0.1").on("error", () => {});
    sockets.push(socket);
    socket.on("data", (chunk: Buffer) => received.push(chunk));
    await once(socket, "connect");
    const writer = new Writer();
    const passwd = Buffer.alloc(16);
    const request = { protocolVersion: 0, lastZxidSeen: 0n, timeOut: 6000, sessionId: 0n, passwd, readOnly: false };
    writer.frame(() => ConnectRequest.write(writer, request));
    socket.write(writer.take());
    await once(socket, "close");
  });
  await using client = await connect(server.connectString, { driver });
  await client.create("/a", "", { mode: "ephemeral" });
  expect(sockets).toHaveLength(1);
  expect(Buffer.concat(received)).toHaveLength(0);
});

test("a new C client resumes the session with its id, password and last zxid", async () => {
  await using server = await ScriptedTcpServer.start({
    respond: ({ type, xid, reply, socket }) => {
      if (type === 3) reply(xid, -101);
      else socket.destroy();
    },
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  await client.exists("/a");
  await client.get("/a").catch(() => {});
  await client.whenConnected();
  await eventually(() => expect(server.handshakes.length).toBe(2));
  const [, resumed] = server.handshakes;
  // The two zxids are those of the version probe and of `exists`.
  expect(resumed).toMatchObject({ sessionId: 0x1234n, lastZxidSeen: 2n });
  expect(Buffer.from(resumed?.passwd ?? [])).toEqual(Buffer.alloc(16, 7));
});

test("the native driver drops a silent server and keeps its session", async () => {
  await using server = await EmbeddedServer.start();
  await using proxy = await FaultProxy.listen({ target: addressOf(server.connectString) });
  await using client = await connect(proxy.connectString, { driver: native(), sessionTimeoutMs: 10_000 });
  const { session } = client;
  proxy.mode = "blackhole";
  await eventually(() => expect(client.state).not.toBe("connected"));
  expect(client.state).toBe("suspended");
  proxy.mode = "pass";
  await client.whenConnected();
  expect(client.session).toBe(session);
});

test("the native driver sends binary credentials on every connection", async () => {
  let isFirst = true;
  const server = await ScriptedTcpServer.start({
    respond: ({ type, xid, reply, socket }) => {
      if (type !== 3 || !isFirst) return reply(xid, type === 3 ? -101 : 0);
      isFirst = false;
      socket.destroy();
    },
  });
  await using _ = server;
  const auth = { scheme: "own", credential: Buffer.from("ff00fe", "hex") };
  await using client = await connect(server.connectString, { driver: native(), auth });
  await client.addAuth(auth);
  expect(await client.exists("/a")).toBeUndefined();
  expect(server.handshakes).toHaveLength(2);
});

test("51,000 concurrent requests exceed the backlog limit, and all complete before close()", async () => {
  await using server = await EmbeddedServer.start();
  const client = await connect(server.connectString, { driver: native(), sessionTimeoutMs: 40_000 });
  await client.create("/a");
  let responded = 0;
  for (let count = 0; count < 51_000; count++) void client.exists("/a").then(() => responded++);
  await client.close({ timeoutMs: 280_000 });
  expect(responded).toBe(51_000);
  // The C client processes one response per turn of the event loop, and a busy machine has few turns.
}, 300_000);

test("a busy process keeps its connection while the C client lags far behind the responses", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { driver: native(), sessionTimeoutMs: 40_000 });
  await client.create("/a", Buffer.alloc(2000));
  const states: string[] = [];
  const abort = new AbortController();
  const watching = (async () => {
    for await (const state of client.states({ signal: abort.signal })) states.push(state);
  })();
  // Each turn of the event loop now takes at least a millisecond, and the C client processes one response per turn.
  let turn: NodeJS.Immediate;
  const work = (): void => {
    holdEventLoop(1);
    turn = setImmediate(work);
  };
  turn = setImmediate(work);
  try {
    // Ping responses queue up after these, but still arrive in time, even if a loaded machine needs 15 s.
    await Promise.all(Array.from({ length: 15_000 }, () => client.get("/a")));
  } finally {
    clearImmediate(turn);
    abort.abort();
  }
  await watching.catch(() => {});
  expect(states).toEqual(["connected"]);
}, 300_000);
