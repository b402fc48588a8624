import { expect, test } from "vitest";
import { OpCode, Xid } from "../../src/codes.ts";
import { nothing, Reader, Writer } from "../../src/jute.ts";
import { operationName, operations } from "../../src/operations.ts";
import {
  AuthPacket,
  ConnectRequest,
  ConnectResponse,
  ReplyHeader,
  RequestHeader,
  SetWatches2Request,
  SetWatchesRequest,
  WatcherEvent,
} from "../../src/records.ts";
import type { AnyCodec } from "../support/codecs.ts";
import { asRead, type CapturedFrame, traffic } from "../support/golden.ts";

/** The two steps that Java's reader decodes incorrectly. */
const misreadByJava: Readonly<Record<string, (frame: CapturedFrame) => CapturedFrame>> = {
  // Java treats create2 in a multi as create.
  "multi with create2": (frame) => (frame.from === "server" ? frame : withOperation(frame, "create2")),
  // Java reads only UTF-8, but the server writes a character above U+FFFF as two surrogates.
  "getAcl, id in surrogates": (frame) => (frame.from === "client" ? frame : withAclId(frame, "\u{1f600}:x")),
};

function withOperation(frame: CapturedFrame, op: string): CapturedFrame {
  const [operation] = (frame.fields?.["operations"] ?? []) as object[];
  return { ...frame, fields: { operations: [{ ...operation, op }] } };
}

function withAclId(frame: CapturedFrame, id: string): CapturedFrame {
  return { ...frame, fields: { ...frame.fields, acl: [{ perms: 31, id: { scheme: "digest", id } }] } };
}

/** The requests that a driver sends by itself. */
const own = new Map<number, AnyCodec>([
  [OpCode.ping, nothing],
  [OpCode.auth, AuthPacket],
  [OpCode.setWatches, SetWatchesRequest],
  [OpCode.setWatches2, SetWatches2Request],
]);

function codecOf(frame: CapturedFrame, type: number): AnyCodec {
  const { from, header } = frame;
  if (header === undefined) return from === "client" ? ConnectRequest : ConnectResponse;
  if (header.xid === Xid.notification) return WatcherEvent;
  const name = operationName(type);
  if (from === "client") return name === undefined ? (own.get(type) ?? nothing) : operations[name].request;
  return header.err !== 0 || name === undefined ? nothing : operations[name].reply;
}

let types = new Map<number, number>();
const frames = traffic.map((frame, number) => {
  if (frame.header === undefined && frame.from === "client") types = new Map();
  if (frame.header !== undefined && frame.from === "client") types.set(frame.header.xid, frame.header.type);
  const known = misreadByJava[frame.step]?.(frame) ?? frame;
  const type = frame.header === undefined ? 0 : (types.get(frame.header.xid) ?? 0);
  return { ...known, number, codec: codecOf(frame, type) };
});

test.each(frames)(
  "captured frame $number ($step, from the $from) decodes and encodes as in Java",
  ({ codec, from, header, fields = {}, hex }) => {
    const headerCodec = from === "client" ? RequestHeader : ReplyHeader;
    const { isExact } = asRead(codec, fields);

    const reader = new Reader(Buffer.from(hex, "hex"));
    if (header !== undefined) expect(headerCodec.read(reader)).toEqual(header);
    expect(codec.read(reader)).toEqual(fields);
    expect(reader.remaining).toBe(0);

    const writer = new Writer();
    if (header !== undefined) headerCodec.write(writer, header);
    codec.write(writer, fields as never);
    if (isExact) expect(writer.take().toString("hex")).toBe(hex);
  },
);

test("the reply to a failed transaction has err 0 and an error for each operation", () => {
  const reply = frames.find(({ step, from }) => step === "multi that fails" && from === "server");
  expect(reply).toMatchObject({
    header: { err: 0 },
    fields: {
      results: [
        { op: "error", err: 0 },
        { op: "error", err: -101 },
        { op: "error", err: -2 },
      ],
    },
  });
});

test("in a transaction, the server returns only a path for create2, and a Stat for containers and TTL nodes", () => {
  const results = frames
    .filter(({ step, from }) => step.startsWith("multi with") || (step === "multi" && from === "server"))
    .flatMap(({ fields }) => (fields?.["results"] ?? []) as { op: string }[]);
  expect(results.map(({ op }) => op)).toEqual([
    ...["create", "create2", "create2", "setData", "check", "delete"],
    ...["create"],
  ]);
});

test("the captured traffic covers every operation and a watch event", () => {
  const seen = new Set(
    frames.map(({ header, from }) => (from === "client" ? operationName(header?.type ?? 0) : undefined)),
  );
  for (const name of Object.keys(operations)) expect(seen).toContain(name);
  expect(frames.map(({ record }) => record)).toContain("WatcherEvent");
});
