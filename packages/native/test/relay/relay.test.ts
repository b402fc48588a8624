import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { Transport } from "@quorate/core";
import type { ConnectionOptions } from "@quorate/core/driver";
import {
  AuthPacket,
  ConnectRequest,
  ConnectResponse,
  FrameDecoder,
  OpCode,
  type Operation,
  Reader,
  WatcherEvent,
  Writer,
  writeRequest,
  Xid,
} from "@quorate/protocol";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { newSessionState } from "../../../core/src/wire/session-state.ts";
import type { LoopbackEndpoint } from "../../src/relay/loopback.ts";
import { Relay } from "../../src/relay/relay.ts";

const request: ConnectRequest = {
  protocolVersion: 0,
  lastZxidSeen: 0x5_0000_0007n,
  timeOut: 6000,
  sessionId: 0x1234n,
  passwd: Buffer.alloc(16, 7),
  readOnly: false,
};
const exists: Operation = { op: "exists", path: "/a", watch: false };

let relay: Relay;
let ticket: ConnectionOptions["ticket"];
let toServer: Buffer[];
let told: string[];
let fromServer: (bytes: Uint8Array) => void;
let hangUp: () => void;
/** What is said of the server's answer to the handshake. */
let isAdmitted: boolean;
let client: Socket;
/** What the C client has been sent, by xid. */
let seen: number[];

/** The server's end in memory. */
const transport: Transport = {
  resolve: async (host) => [host],
  connect: (_target, events) => {
    const decoder = new FrameDecoder();
    fromServer = (bytes) => events.data(bytes);
    hangUp = () => events.close(new Error("the server hung up"));
    return {
      queuedBytes: 0,
      write: (bytes) => decoder.push(bytes, (frame) => toServer.push(Buffer.from(frame))),
      destroy: () => void told.push("destroyed"),
    };
  },
};

beforeEach(async () => {
  [toServer, told, seen, isAdmitted] = [[], [], [], true];
  ticket = newSessionState();
  const target = { host: "zk", address: "192.0.2.1", port: 2181, tls: undefined };
  const options = { transport, target, ticket, maxRequestBytes: 1_000_000 } as ConnectionOptions;
  relay = new Relay(options, {
    open() {},
    arrived: ({ kind }) => void told.push(kind),
    broken: ({ message }) => void told.push(message),
  });
  const door = await new Promise<LoopbackEndpoint>((listening) =>
    relay.listen(request, { listening, admit: () => isAdmitted }),
  );
  client = connect(door.port, "127.0.0.1").on("error", () => {});
  await once(client, "connect");
  expect(toServer).toEqual([]);
  const writer = new Writer();
  const own = { ...request, lastZxidSeen: 0n, sessionId: 0n, passwd: door.token };
  writer.frame(() => ConnectRequest.write(writer, own));
  client.write(writer.take());
  await expect.poll(() => toServer.length).toBe(1);
});

afterEach(() => {
  vi.useRealTimers();
  relay.destroy();
  client.destroy();
});

function handshakeAnswer(): Uint8Array {
  const response = { protocolVersion: 0, timeOut: 6000, sessionId: 0x1234n, passwd: request.passwd, readOnly: false };
  const writer = new Writer();
  writer.frame(() => ConnectResponse.write(writer, response));
  return writer.take();
}

/** The server opens the session; from then on what the C client sees is noted. */
async function open(): Promise<void> {
  const answered = once(client, "data");
  fromServer(handshakeAnswer());
  await answered;
  const decoder = new FrameDecoder();
  client.on("data", (chunk) => decoder.push(chunk, (frame) => seen.push(frame.readInt32BE(0))));
}

function answer(xid: number, errorCode = 0): void {
  const bytes = Buffer.alloc(20);
  bytes.writeInt32BE(16, 0);
  bytes.writeInt32BE(xid, 4);
  bytes.writeInt32BE(errorCode, 16);
  fromServer(bytes);
}

/** What it has been sent, but for what wakes it: up to a watch event that is sent now. */
async function seenByClient(): Promise<readonly number[]> {
  const writer = new Writer();
  writer.frame(() => {
    writer.int(Xid.notification);
    writer.long(-1n);
    writer.int(0);
    WatcherEvent.write(writer, { type: 1, state: 3, path: "/a" });
  });
  fromServer(writer.take());
  await expect.poll(() => seen).toContain(Xid.notification);
  return seen.filter((xid) => xid !== Xid.ping && xid !== Xid.notification);
}

function expectCall(operation: Operation = exists): void {
  relay.expect({ operation, resolve() {}, reject() {} });
}

/** The C client sends what it was handed. */
function send(xid: number, operation: Operation = exists): void {
  const writer = new Writer();
  writeRequest(writer, xid, operation);
  client.write(writer.take());
}

/** The numbers of what has reached the server since the handshake. */
function types(): number[] {
  return toServer.slice(1).map((frame) => frame.readInt32BE(4));
}

test("the server is asked for the session to resume, and told what it has seen: not what the C client says", () => {
  const asked = ConnectRequest.read(new Reader(toServer[0] ?? Buffer.alloc(0)));
  expect({ ...asked, passwd: Buffer.from(asked.passwd ?? []) }).toEqual(request);
});

test("an answer before the C client has come is one that nobody asked for", () => {
  const early = new Relay({ transport, ticket } as ConnectionOptions, {
    open() {},
    arrived() {},
    broken: ({ message }) => void told.push(message),
  });
  fromServer(handshakeAnswer());
  early.destroy();
  expect(told).toEqual(["received a response before the handshake was sent", "destroyed"]);
});

test("a server that hangs up on the handshake, or speaks TLS, is told for that", async () => {
  fromServer(Buffer.from([0x15, 3, 3, 0, 2]));
  hangUp();
  expect(told).toEqual([
    "the server expects TLS on this port",
    expect.stringMatching(/^the server hung up during the handshake: .*TLS/),
  ]);
});

test("an answer to the handshake that is not admitted does not reach the C client, nor count", async () => {
  isAdmitted = false;
  let bytes = 0;
  client.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  fromServer(handshakeAnswer());
  expect(ticket.acknowledgedAt).toBeUndefined();
  isAdmitted = true;
  await open();
  expect(bytes).toBe(handshakeAnswer().length);
});

test("the session's time counts from when the handshake was sent; who hangs up later has no part in it", async () => {
  const before = performance.now();
  await open();
  expect(ticket.acknowledgedAt).toBeLessThan(before);
  hangUp();
  expect(told).toEqual(["the server hung up"]);
});

test("the session is closed behind what the C client has been handed", async () => {
  await open();
  expectCall();
  expectCall();
  let isClosed = false;
  relay.closeSession(() => {
    isClosed = true;
  });
  send(5);
  await expect.poll(types).toEqual([OpCode.exists]);
  send(6);
  await expect.poll(types).toEqual([OpCode.exists, OpCode.exists, OpCode.closeSession]);
  answer(5, -101);
  answer(6, -101);
  expect(isClosed).toBe(false);
  answer(1);
  expect(isClosed).toBe(true);
  // Its answer is not the C client's, which would fail an assertion on it.
  expect(await seenByClient()).toEqual([5, 6]);
});

test("a credential goes to the server byte for byte, and its answer not to the C client", async () => {
  await open();
  const credential = Buffer.from("ff00fe", "hex");
  relay.authenticate({ scheme: "digest", credential });
  relay.authenticate({ scheme: "digest", credential });
  const packet = AuthPacket.read(new Reader((toServer[1] ?? Buffer.alloc(0)).subarray(8)));
  expect({ ...packet, auth: Buffer.from(packet.auth ?? []) }).toEqual({ type: 0, scheme: "digest", auth: credential });
  answer(Xid.auth);
  answer(Xid.auth, -115);
  expect(told).toEqual(["auth", "auth"]);
  expect(await seenByClient()).toEqual([]);
});

test("the server's answer to re-armed watches is told, and does not reach the C client", async () => {
  await open();
  const nothing = { type: OpCode.setWatches, write() {} };
  relay.rearm(nothing);
  answer(Xid.setWatches);
  relay.rearm(nothing);
  answer(Xid.setWatches, -102);
  expect(told).toEqual(["rearmed", "rearmed"]);
  expect(await seenByClient()).toEqual([]);
});

test("a C client that owes requests is woken until it has sent them", async () => {
  await open();
  expectCall();
  await expect.poll(() => seen.length).toBeGreaterThan(2);
  send(5);
  await expect.poll(types).toEqual([OpCode.exists]);
  expect(new Set(seen)).toEqual(new Set([Xid.ping]));
  // One that was under way already.
  const sofar = seen.length;
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(seen.length).toBeLessThanOrEqual(sofar + 1);
});

test("the answer to nothing breaks the relay, and does not reach the C client", async () => {
  await open();
  answer(99);
  expect(told).toEqual(["received a response with xid 99, but no such request is pending"]);
  expect(await seenByClient()).toEqual([]);
});

test("destroyed, it hangs up on both sides, and tells nothing", async () => {
  await open();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  expectCall();
  const closed = once(client, "close");
  relay.destroy();
  expect(vi.getTimerCount()).toBe(0);
  await closed;
  answer(5);
  expect(told).toEqual(["destroyed"]);
});
