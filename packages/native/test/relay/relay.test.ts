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
import { eventually } from "../../../../test/support/eventually.ts";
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
let sessionState: ConnectionOptions["sessionState"];
let toServer: Buffer[];
let eventLog: string[];
let fromServer: (bytes: Uint8Array) => void;
let hangUp: () => void;
/** The result of `admit` for the ConnectResponse. */
let isAdmitted: boolean;
let client: Socket;
/** The xids of the frames that the C client has received. */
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
      destroy: () => void eventLog.push("destroyed"),
    };
  },
};

beforeEach(async () => {
  [toServer, eventLog, seen, isAdmitted] = [[], [], [], true];
  sessionState = newSessionState();
  const target = { host: "zk", address: "192.0.2.1", port: 2181, tls: undefined };
  const options = { transport, target, sessionState, maxRequestBytes: 1_000_000 } as ConnectionOptions;
  relay = new Relay(options, {
    open() {},
    arrived: ({ kind }) => void eventLog.push(kind),
    broken: ({ message }) => void eventLog.push(message),
  });
  const endpoint = await new Promise<LoopbackEndpoint>((listening) =>
    relay.listen(request, { listening, admit: () => isAdmitted }),
  );
  client = connect(endpoint.port, "127.0.0.1").on("error", () => {});
  await once(client, "connect");
  expect(toServer).toEqual([]);
  const writer = new Writer();
  const own = { ...request, lastZxidSeen: 0n, sessionId: 0n, passwd: endpoint.token };
  writer.frame(() => ConnectRequest.write(writer, own));
  client.write(writer.take());
  await eventually(() => expect(toServer.length).toBe(1));
});

afterEach(() => {
  vi.useRealTimers();
  relay.destroy();
  client.destroy();
});

function connectResponse(): Uint8Array {
  const response = { protocolVersion: 0, timeOut: 6000, sessionId: 0x1234n, passwd: request.passwd, readOnly: false };
  const writer = new Writer();
  writer.frame(() => ConnectResponse.write(writer, response));
  return writer.take();
}

/** Completes the handshake, and starts recording the frames that the C client receives. */
async function open(): Promise<void> {
  const responded = once(client, "data");
  fromServer(connectResponse());
  await responded;
  const decoder = new FrameDecoder();
  client.on("data", (chunk) => decoder.push(chunk, (frame) => seen.push(frame.readInt32BE(0))));
}

function respond(xid: number, errorCode = 0): void {
  const bytes = Buffer.alloc(20);
  bytes.writeInt32BE(16, 0);
  bytes.writeInt32BE(xid, 4);
  bytes.writeInt32BE(errorCode, 16);
  fromServer(bytes);
}

/** Returns the xids that the C client has received, without wake-up pings. Sends a watch event as an end marker. */
async function seenByClient(): Promise<readonly number[]> {
  const writer = new Writer();
  writer.frame(() => {
    writer.int(Xid.notification);
    writer.long(-1n);
    writer.int(0);
    WatcherEvent.write(writer, { type: 1, state: 3, path: "/a" });
  });
  fromServer(writer.take());
  await eventually(() => expect(seen).toContain(Xid.notification));
  return seen.filter((xid) => xid !== Xid.ping && xid !== Xid.notification);
}

function expectCall(operation: Operation = exists): void {
  relay.expect({ operation, resolve() {}, reject() {} });
}

/** Sends a request as the C client. */
function send(xid: number, operation: Operation = exists): void {
  const writer = new Writer();
  writeRequest(writer, xid, operation);
  client.write(writer.take());
}

/** The opcodes that have reached the server since the handshake. */
function types(): number[] {
  return toServer.slice(1).map((frame) => frame.readInt32BE(4));
}

test("the relay sends the driver's ConnectRequest instead of the C client's", () => {
  const asked = ConnectRequest.read(new Reader(toServer[0] ?? Buffer.alloc(0)));
  expect({ ...asked, passwd: Buffer.from(asked.passwd ?? []) }).toEqual(request);
});

test("the relay breaks on a response that arrives before the handshake was sent", () => {
  const early = new Relay({ transport, sessionState } as ConnectionOptions, {
    open() {},
    arrived() {},
    broken: ({ message }) => void eventLog.push(message),
  });
  fromServer(connectResponse());
  early.destroy();
  expect(eventLog).toEqual(["received a response before the handshake was sent", "destroyed"]);
});

test("the relay explains a TLS alert and a close during the handshake", async () => {
  fromServer(Buffer.from([0x15, 3, 3, 0, 2]));
  hangUp();
  expect(eventLog).toEqual([
    "the server expects TLS on this port",
    expect.stringMatching(/^the server hung up during the handshake: .*TLS/),
  ]);
});

test("a ConnectResponse that is not admitted neither reaches the C client nor confirms the session", async () => {
  isAdmitted = false;
  let bytes = 0;
  client.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  fromServer(connectResponse());
  expect(sessionState.evidence.acknowledgedAt).toBeUndefined();
  isAdmitted = true;
  await open();
  expect(bytes).toBe(connectResponse().length);
});

test("the relay acknowledges the handshake's send time, and reports a later close without handshake hints", async () => {
  const before = performance.now();
  await open();
  expect(sessionState.evidence.acknowledgedAt).toBeLessThan(before);
  hangUp();
  expect(eventLog).toEqual(["the server hung up"]);
});

test("closeSession() waits until the C client has sent all submitted requests", async () => {
  await open();
  expectCall();
  expectCall();
  let isClosed = false;
  relay.closeSession(() => {
    isClosed = true;
  });
  send(5);
  await eventually(() => expect(types()).toEqual([OpCode.exists]));
  send(6);
  await eventually(() => expect(types()).toEqual([OpCode.exists, OpCode.exists, OpCode.closeSession]));
  respond(5, -101);
  respond(6, -101);
  expect(isClosed).toBe(false);
  respond(1);
  expect(isClosed).toBe(true);
  // The response to closeSession is withheld, because the C client would fail an assertion on it.
  expect(await seenByClient()).toEqual([5, 6]);
});

test("authenticate() sends the credential unchanged and withholds the response from the C client", async () => {
  await open();
  const credential = Buffer.from("ff00fe", "hex");
  relay.authenticate({ scheme: "digest", credential });
  relay.authenticate({ scheme: "digest", credential });
  const packet = AuthPacket.read(new Reader((toServer[1] ?? Buffer.alloc(0)).subarray(8)));
  expect({ ...packet, auth: Buffer.from(packet.auth ?? []) }).toEqual({ type: 0, scheme: "digest", auth: credential });
  respond(Xid.auth);
  respond(Xid.auth, -115);
  expect(eventLog).toEqual(["auth", "auth"]);
  expect(await seenByClient()).toEqual([]);
});

test("rearm() reports the response and withholds it from the C client", async () => {
  await open();
  const nothing = { type: OpCode.setWatches, write() {} };
  relay.rearm(nothing);
  respond(Xid.setWatches);
  relay.rearm(nothing);
  respond(Xid.setWatches, -102);
  expect(eventLog).toEqual(["rearmed", "rearmed"]);
  expect(await seenByClient()).toEqual([]);
});

test("the relay wakes the C client until it has sent all submitted requests", async () => {
  await open();
  expectCall();
  expectCall();
  await eventually(() => expect(seen.length).toBeGreaterThan(2));
  send(5);
  await eventually(() => expect(types()).toEqual([OpCode.exists]));
  const afterFirst = seen.length;
  await eventually(() => expect(seen.length).toBeGreaterThan(afterFirst + 2));
  send(6);
  await eventually(() => expect(types()).toEqual([OpCode.exists, OpCode.exists]));
  expect(new Set(seen)).toEqual(new Set([Xid.ping]));
  // One wake-up may already be in flight.
  const sofar = seen.length;
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(seen.length).toBeLessThanOrEqual(sofar + 1);
});

test("an unsolicited response breaks the relay and does not reach the C client", async () => {
  await open();
  respond(99);
  expect(eventLog).toEqual(["received a response with xid 99, but no such request is pending"]);
  expect(await seenByClient()).toEqual([]);
});

test("a write that times out in the ensemble breaks the relay and does not confirm the session", async () => {
  await open();
  const { acknowledgedAt } = sessionState.evidence;
  const write: Operation = { op: "delete", path: "/a", version: -1 };
  expectCall(write);
  send(5, write);
  await eventually(() => expect(types()).toEqual([OpCode.delete]));
  relay.ping();
  respond(Xid.ping, -7);
  respond(5, -7);
  expect(eventLog).toEqual(["pong", expect.stringContaining("timed out in the ensemble")]);
  expect(sessionState.evidence.acknowledgedAt).toBe(acknowledgedAt);
});

test("a response above 64 MiB rejects its read, and the relay continues after it", async () => {
  await open();
  const reject = vi.fn();
  relay.expect({ operation: exists, resolve() {}, reject });
  send(5);
  await eventually(() => expect(types()).toEqual([OpCode.exists]));
  const huge = Buffer.alloc(4 + 2 ** 26 + 1);
  huge.writeInt32BE(huge.length - 4, 0);
  huge.writeInt32BE(5, 4);
  fromServer(huge);
  expect(reject.mock.calls).toMatchObject([[{ code: "TOO_LARGE" }]]);
  expect(await seenByClient()).toEqual([5]);
  expect(eventLog).toEqual(["watch"]);
});

test("Relay.destroy() closes a session on Keeper", async () => {
  await open();
  sessionState.keeper = new Set();
  relay.destroy();
  expect(types()).toEqual([OpCode.closeSession]);
});

test("dismissClient() sends a stray response and leaves closing the socket to the C client", async () => {
  await open();
  relay.dismissClient(() => true);
  relay.destroy();
  await eventually(() => expect(seen).toEqual([1]));
  await new Promise((resolve) => client.write("discarded", resolve));
  expect(client.readableEnded).toBe(false);
  client.end();
  expect(await once(client, "close")).toEqual([false]);
});

test("Relay.destroy() closes both sides without emitting an event", async () => {
  await open();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  expectCall();
  const closed = once(client, "close");
  relay.destroy();
  expect(vi.getTimerCount()).toBe(0);
  await closed;
  respond(5);
  expect(eventLog).toEqual(["destroyed"]);
});

test("the relay forwards a ping response, so that an idle C client keeps its connection", async () => {
  await open();
  relay.ping();
  respond(Xid.ping);
  await seenByClient();
  expect(seen).toEqual([Xid.ping, Xid.notification]);
});

test.for(Object.values(Xid))("a request with the reserved xid %i breaks the relay and is not sent", async (xid) => {
  await open();
  expectCall();
  send(xid);
  await eventually(() => eventLog.length + types().length > 0);
  expect([eventLog, types()]).toEqual([[expect.stringContaining("reserved")], []]);
});

test("the relay keeps the send window when the C client's xids overflow", async () => {
  await open();
  const xids = Array.from({ length: 1010 }, (_, index) => (2 ** 31 - 500 + index) | 0);
  for (const xid of xids) {
    expectCall();
    send(xid);
  }
  await eventually(() => relay.queuedBytes > 0 || types().length === xids.length);
  expect(types()).toHaveLength(1000);
  for (const xid of xids.slice(0, 10)) respond(xid, -101);
  await eventually(() => types().length === xids.length);
  for (const xid of xids.slice(10)) respond(xid, -101);
  expect(await seenByClient()).toEqual(xids);
});
