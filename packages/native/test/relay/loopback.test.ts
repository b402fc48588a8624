import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Loopback, type LoopbackEndpoint } from "../../src/relay/loopback.ts";

let loopback: Loopback;
let door: LoopbackEndpoint;
let told: string[];
let sockets: Socket[];

beforeEach(async () => {
  told = [];
  sockets = [];
  door = await new Promise((resolve) => {
    const events = {
      open: () => void told.push("open"),
      data: (chunk: Uint8Array) => void told.push(Buffer.from(chunk).toString()),
      close: ({ message }: Error) => void told.push(message),
    };
    loopback = new Loopback(events, resolve);
  });
});

afterEach(() => {
  loopback.destroy();
  for (const socket of sockets) socket.destroy();
});

/** Somebody on this machine who connects to the port. */
async function caller(): Promise<Socket> {
  const socket = connect(door.port, "127.0.0.1").on("error", () => {});
  sockets.push(socket);
  await once(socket, "connect");
  return socket;
}

/** As a C client begins. */
function handshakeWith(pass: Uint8Array): Buffer {
  const bytes = Buffer.alloc(49);
  bytes.writeInt32BE(45, 0);
  bytes.writeInt32BE(16, 28);
  bytes.set(pass, 32);
  return bytes;
}

async function cClient(): Promise<Socket> {
  const socket = await caller();
  socket.write(handshakeWith(door.token));
  await expect.poll(() => told).toContain("open");
  return socket;
}

/** What it was sent until it was hung up on. */
async function heardBy(socket: Socket): Promise<string> {
  let heard = "";
  socket.on("data", (chunk: Buffer) => {
    heard += chunk.toString();
  });
  if (!socket.closed) await once(socket, "close");
  return heard;
}

test("whoever comes first without the pass gets nothing; the C client is served all the same", async () => {
  const stranger = await caller();
  const heard = heardBy(stranger);
  stranger.write(handshakeWith(new Uint8Array(16)));
  expect(await heard).toBe("");
  expect(told).toEqual([]);
  const client = await cClient();
  const answered = once(client, "data");
  loopback.write(Buffer.from("response"));
  expect(String((await answered)[0])).toBe("response");
  client.write("request");
  await expect.poll(() => told).toEqual(["open", "request"]);
});

test("the pass may come in pieces; with more behind it, it is not the C client's", async () => {
  const talker = await caller();
  talker.write(Buffer.concat([handshakeWith(door.token), Buffer.from("more")]));
  expect(await heardBy(talker)).toBe("");
  const client = await caller();
  const bytes = handshakeWith(door.token);
  for (const piece of [bytes.subarray(0, 4), bytes.subarray(4, 40), bytes.subarray(40)]) {
    client.write(piece);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await expect.poll(() => told).toEqual(["open"]);
});

test("once the C client is there, everyone else is hung up on, and the port is closed", async () => {
  const early = await caller();
  const heard = heardBy(early);
  await cClient();
  expect(await heard).toBe("");
  await expect(caller()).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

test("who says nothing holds nobody up, and no more than a few are kept", async () => {
  const silent: Socket[] = [];
  for (let count = 0; count < 40; count++) silent.push(await caller());
  await expect.poll(() => silent.filter(({ closed }) => !closed).length).toBeLessThanOrEqual(16);
  await cClient();
});

test("destroyed, it lets go of everyone, and tells nothing", async () => {
  const waiting = await caller();
  const client = await cClient();
  const both = Promise.all([heardBy(waiting), heardBy(client)]);
  loopback.destroy();
  await both;
  await expect(caller()).rejects.toMatchObject({ code: "ECONNREFUSED" });
  expect(told).toEqual(["open"]);
});

test("a C client that hangs up is told of", async () => {
  (await cClient()).destroy();
  await expect.poll(() => told).toEqual(["open", "the C client closed its connection"]);
});
