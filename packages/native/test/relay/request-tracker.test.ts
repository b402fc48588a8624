import { ErrorCode, OpCode, type Operation, ProtocolError, Reader, Writer, writeRequest, Xid } from "@quorate/protocol";
import { beforeEach, describe, expect, it } from "vitest";
import type { Call } from "../../src/relay/request-tracker.ts";
import { RequestTracker } from "../../src/relay/request-tracker.ts";

let tracker: RequestTracker;

beforeEach(() => {
  tracker = new RequestTracker();
});

/** The C client's frame for an operation, without the length prefix. */
function requestFrame(xid: number, operation: Operation): Buffer {
  const writer = new Writer();
  writeRequest(writer, xid, operation);
  return writer.take().subarray(4);
}

function responseFrame(xid: number, zxid = 7n, errorCode = 0, body: Buffer = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(16);
  head.writeInt32BE(xid, 0);
  head.writeBigInt64BE(zxid, 4);
  head.writeInt32BE(errorCode, 12);
  return Buffer.concat([head, body]);
}

/** Simulates submitting an operation to the C client and the C client sending it. */
function send(xid: number, operation: Operation, sentAt = 1, as: Operation = operation): Buffer {
  tracker.expect({ operation, resolve() {}, reject() {} });
  const frame = requestFrame(xid, as);
  tracker.sent(frame, sentAt);
  return frame;
}

const exists: Operation = { op: "exists", path: "/a", watch: false };
const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];

describe("RequestTracker's frame checks", () => {
  it.each([
    ["when no request is pending", 99],
    ["to a ping that was not sent", Xid.ping],
    ["to a credential that was not sent", Xid.auth],
    ["to a setWatches that was not sent", Xid.setWatches],
  ])("received() throws on a response %s", (_what, xid) => {
    expect(() => tracker.received(responseFrame(xid))).toThrow(ProtocolError);
  });

  it("received() throws on an out-of-order response", () => {
    send(5, exists);
    send(6, exists);
    expect(() => tracker.received(responseFrame(6, 7n, -101))).toThrow("xid 6, but no such request is pending");
    expect(tracker.received(responseFrame(5, 7n, -101))).toMatchObject({ kind: "response", errorCode: -101 });
  });

  it("received() throws on a malformed response and keeps its request pending", () => {
    send(5, { op: "getData", path: "/a", watch: false }, 3);
    expect(() => tracker.received(responseFrame(5, 7n, 0, Buffer.from("7fffffff", "hex")))).toThrow();
    expect(tracker.unansweredSince).toBe(3);
  });

  it("sent() throws on a request that was never submitted", () => {
    expect(() => tracker.sent(requestFrame(5, exists), 1)).toThrow(ProtocolError);
  });

  it("received() recognises the response to the relay's own closeSession", () => {
    const frame = Buffer.alloc(8);
    frame.writeInt32BE(1, 0);
    frame.writeInt32BE(OpCode.closeSession, 4);
    tracker.sent(frame, 1);
    expect(tracker.received(responseFrame(1))).toEqual({ kind: "closed" });
  });
});

describe("RequestTracker.sent()", () => {
  it("patches null data and the create2 opcode into a create", () => {
    const operation: Operation = { op: "create2", path: "/ä", data: null, acl, flags: 1 };
    const sent = send(5, operation, 1, { ...operation, op: "create", data: new Uint8Array(0) });
    expect(sent).toEqual(requestFrame(5, operation));
  });

  it("patches null data into setData", () => {
    const operation: Operation = { op: "setData", path: "/a", data: null, version: 3 };
    expect(send(5, operation, 1, { ...operation, data: new Uint8Array(0) })).toEqual(requestFrame(5, operation));
  });

  it("patches in a TTL that exceeds 32 bits", () => {
    const operation: Operation = { op: "createTtl", path: "/a", data: null, acl, flags: 5, ttl: 2n ** 39n };
    const sent = send(5, operation, 1, { ...operation, data: new Uint8Array(0), ttl: 1n });
    expect(sent).toEqual(requestFrame(5, operation));
  });

  it("leaves ordinary data unchanged", () => {
    const operation: Operation = { op: "setData", path: "/a", data: new Uint8Array([1, 2]), version: 3 };
    expect(send(5, operation)).toEqual(requestFrame(5, operation));
  });
});

describe("RequestTracker's session data", () => {
  it("a response carries its request's send time, except for an auth response", () => {
    send(5, exists, 10);
    expect(tracker.unansweredSince).toBe(10);
    expect(tracker.received(responseFrame(5, 40n, ErrorCode.NO_NODE))).toMatchObject({ sentAt: 10 });
    expect(tracker.lastZxid).toBe(40n);
    const auth = Buffer.alloc(8);
    auth.writeInt32BE(Xid.auth, 0);
    tracker.sent(auth, 20);
    expect(tracker.received(responseFrame(Xid.auth, 0n))).toEqual({ kind: "auth", errorCode: 0 });
    expect(tracker.unansweredSince).toBeUndefined();
  });

  it("zxids above 2^53 are exact", () => {
    const zxid = 2n ** 60n + 1n;
    send(5, exists);
    const writer = new Writer();
    for (const long of [zxid, zxid, 0n, 0n]) writer.long(long);
    for (const int of [0, 0, 0]) writer.int(int);
    writer.long(0n);
    for (const int of [0, 0]) writer.int(int);
    writer.long(zxid);
    const body = writer.take();
    expect(new Reader(body).long()).toBe(zxid);
    expect(tracker.received(responseFrame(5, zxid, 0, body))).toMatchObject({
      reply: { stat: { czxid: zxid, pzxid: zxid } },
    });
  });

  it("pings and requests keep their own send times, whichever response comes first", () => {
    const ping = Buffer.alloc(8);
    ping.writeInt32BE(Xid.ping, 0);
    tracker.sent(ping, 10);
    send(5, exists, 20);
    expect(tracker.unansweredSince).toBe(10);
    expect(tracker.received(responseFrame(5, 40n, ErrorCode.NO_NODE))).toMatchObject({ sentAt: 20 });
    expect(tracker.unansweredSince).toBe(10);
    expect(tracker.received(responseFrame(Xid.ping, 0n))).toMatchObject({ sentAt: 10 });
    send(6, exists, 30);
    tracker.sent(ping, 40);
    expect(tracker.unansweredSince).toBe(30);
  });

  it("lastZxid keeps the highest zxid when a failed request returns a lower one", () => {
    send(5, exists);
    send(6, exists);
    tracker.received(responseFrame(5, 40n, ErrorCode.NO_NODE));
    tracker.received(responseFrame(6, 39n, ErrorCode.NO_NODE));
    expect(tracker.lastZxid).toBe(40n);
  });

  it("forget() drops a request that the C client rejected, and keeps the others", () => {
    const callTo = (path: string): Call => ({
      operation: { op: "exists", path, watch: false },
      resolve() {},
      reject() {},
    });
    const [taken, refused] = [callTo("/taken"), callTo("/refused")];
    tracker.expect(taken);
    tracker.expect(refused);
    tracker.forget(refused);
    expect(tracker.hasUnsent).toBe(true);
    tracker.sent(requestFrame(5, taken.operation), 1);
    expect(tracker.hasUnsent).toBe(false);
    expect(tracker.received(responseFrame(5, 7n, ErrorCode.NO_NODE))).toMatchObject({ call: taken });
  });
});
