import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { Loopback, type LoopbackEndpoint } from "../../src/relay/loopback.ts";

let loopback: Loopback;
let endpoint: LoopbackEndpoint;
let eventLog: string[];
let sockets: Socket[];

beforeEach(async () => {
  eventLog = [];
  sockets = [];
  endpoint = await new Promise((resolve) => {
    const events = {
      open: () => void eventLog.push("open"),
      data: (chunk: Uint8Array) => void eventLog.push(Buffer.from(chunk).toString()),
      close: ({ message }: Error) => void eventLog.push(message),
    };
    loopback = new Loopback(events, resolve);
  });
});

afterEach(() => {
  loopback.destroy();
  for (const socket of sockets) socket.destroy();
});

/** Connects to the port like any local process. */
async function connectToPort(): Promise<Socket> {
  const socket = connect(endpoint.port, "127.0.0.1").on("error", () => {});
  sockets.push(socket);
  await once(socket, "connect");
  return socket;
}

/** The C client's handshake, with this token. */
function handshakeWith(token: Uint8Array): Buffer {
  const bytes = Buffer.alloc(49);
  bytes.writeInt32BE(45, 0);
  bytes.writeInt32BE(16, 28);
  bytes.set(token, 32);
  return bytes;
}

async function cClient(): Promise<Socket> {
  const socket = await connectToPort();
  socket.write(handshakeWith(endpoint.token));
  await eventually(() => expect(eventLog).toContain("open"));
  return socket;
}

/** Returns the data that the socket receives until it closes. */
async function readUntilClose(socket: Socket): Promise<string> {
  let received = "";
  socket.on("data", (chunk: Buffer) => {
    received += chunk.toString();
  });
  if (!socket.closed) await once(socket, "close");
  return received;
}

test("Loopback closes a connection with the wrong token and still accepts the C client", async () => {
  const stranger = await connectToPort();
  const received = readUntilClose(stranger);
  stranger.write(handshakeWith(new Uint8Array(16)));
  expect(await received).toBe("");
  expect(eventLog).toEqual([]);
  const client = await cClient();
  const responded = once(client, "data");
  loopback.write(Buffer.from("response"));
  expect(String((await responded)[0])).toBe("response");
  client.write("request");
  await eventually(() => expect(eventLog).toEqual(["open", "request"]));
});

test("Loopback accepts a handshake in several chunks, but not one with trailing bytes", async () => {
  const talker = await connectToPort();
  talker.write(Buffer.concat([handshakeWith(endpoint.token), Buffer.from("more")]));
  expect(await readUntilClose(talker)).toBe("");
  const client = await connectToPort();
  const bytes = handshakeWith(endpoint.token);
  for (const piece of [bytes.subarray(0, 4), bytes.subarray(4, 40), bytes.subarray(40)]) {
    client.write(piece);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await eventually(() => expect(eventLog).toEqual(["open"]));
});

test("Loopback closes the port and all other connections once the C client has connected", async () => {
  const early = await connectToPort();
  const received = readUntilClose(early);
  await cClient();
  expect(await received).toBe("");
  await expect(connectToPort()).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

test("Loopback keeps at most 16 silent connections and still accepts the C client", async () => {
  const silent: Socket[] = [];
  for (let count = 0; count < 40; count++) silent.push(await connectToPort());
  await eventually(() => expect(silent.filter(({ closed }) => !closed).length).toBeLessThanOrEqual(16));
  await cClient();
});

test("Loopback.destroy() closes all connections without emitting an event", async () => {
  const waiting = await connectToPort();
  const client = await cClient();
  const both = Promise.all([readUntilClose(waiting), readUntilClose(client)]);
  loopback.destroy();
  await both;
  await expect(connectToPort()).rejects.toMatchObject({ code: "ECONNREFUSED" });
  expect(eventLog).toEqual(["open"]);
});

test("Loopback reports when the C client disconnects", async () => {
  (await cClient()).destroy();
  await eventually(() => expect(eventLog).toEqual(["open", "the C client closed its connection"]));
});
