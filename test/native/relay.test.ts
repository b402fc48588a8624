import { once } from "node:events";
import { connect as connectTcp, type Socket } from "node:net";
import { connect, type Driver } from "@quorate/core";
import { native } from "@quorate/native";
import { ConnectRequest, Writer } from "@quorate/protocol";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { expect, test } from "vitest";
import { holdEventLoop } from "../support/hold-event-loop.ts";
import { addressOf } from "../support/wire.ts";
import { altered } from "./support/altered.ts";
import { OddServer } from "./support/odd-server.ts";

/** The driver, with somebody else of this machine at each port before the C client is. */
function outrun(by: (port: number) => Promise<void>): Driver {
  return altered((handle) => {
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

test("somebody else who is at the port before the C client gets neither the session nor its password", async () => {
  await using server = await EmbeddedServer.start();
  const heard: Buffer[] = [];
  const sockets: Socket[] = [];
  const driver = outrun(async (port) => {
    const socket = connectTcp(port, "127.0.0.1").on("error", () => {});
    sockets.push(socket);
    socket.on("data", (chunk: Buffer) => heard.push(chunk));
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
  expect(Buffer.concat(heard)).toHaveLength(0);
});

test("a session is resumed by a new C client: its id, its password and the last zxid are told to the server", async () => {
  await using server = await OddServer.start({
    answer: ({ type, xid, say, socket }) => {
      if (type === 3) say(xid, -101);
      else socket.destroy();
    },
  });
  await using client = await connect(server.connectString, { driver: native(), retry: false });
  await client.exists("/a");
  await client.get("/a").catch(() => {});
  await client.whenConnected();
  await expect.poll(() => server.handshakes.length).toBe(2);
  const [, resumed] = server.handshakes;
  // The answers to the question for the version, and to `exists`.
  expect(resumed).toMatchObject({ sessionId: 0x1234n, lastZxidSeen: 2n });
  expect(Buffer.from(resumed?.passwd ?? [])).toEqual(Buffer.alloc(16, 7));
});

test("a server that falls silent is given up while the session lives", async () => {
  await using server = await EmbeddedServer.start();
  await using proxy = await FaultProxy.listen({ target: addressOf(server.connectString) });
  await using client = await connect(proxy.connectString, { driver: native(), sessionTimeoutMs: 10_000 });
  const { session } = client;
  proxy.mode = "blackhole";
  await expect.poll(() => client.state, { timeout: 30_000 }).not.toBe("connected");
  expect(client.state).toBe("suspended");
  proxy.mode = "pass";
  await client.whenConnected();
  expect(client.session).toBe(session);
});

test("credentials that are no text are presented, again over each connection", async () => {
  let isFirst = true;
  const server = await OddServer.start({
    answer: ({ type, xid, say, socket }) => {
      if (type !== 3 || !isFirst) return say(xid, type === 3 ? -101 : 0);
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

test("more requests at once than the C client may fall behind with are all answered, and the session is closed behind them", async () => {
  await using server = await EmbeddedServer.start();
  const client = await connect(server.connectString, { driver: native(), sessionTimeoutMs: 40_000 });
  await client.create("/a");
  let answered = 0;
  for (let count = 0; count < 51_000; count++) void client.exists("/a").then(() => answered++);
  await client.close({ timeoutMs: 280_000 });
  expect(answered).toBe(51_000);
  // The C client takes an answer for each turn of the event loop, and a busy machine has few of them.
}, 300_000);

test("a busy process keeps its connection while the C client is far behind with the answers", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { driver: native(), sessionTimeoutMs: 40_000 });
  await client.create("/a", Buffer.alloc(2000));
  const states: string[] = [];
  const abort = new AbortController();
  const watching = (async () => {
    for await (const state of client.states({ signal: abort.signal })) states.push(state);
  })();
  // Each turn of the event loop takes a millisecond or more, and the C client one answer.
  let turn: NodeJS.Immediate;
  const work = (): void => {
    holdEventLoop(1);
    turn = setImmediate(work);
  };
  turn = setImmediate(work);
  try {
    // The answers to pings come behind these: in time, also where a machine with much else to do takes a quarter of a minute.
    await Promise.all(Array.from({ length: 15_000 }, () => client.get("/a")));
  } finally {
    clearImmediate(turn);
    abort.abort();
  }
  await watching.catch(() => {});
  expect(states).toEqual(["connected"]);
}, 300_000);
