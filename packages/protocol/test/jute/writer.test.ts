import fc from "fast-check";
import { expect, test } from "vitest";
import { EncodingError, ProtocolError } from "../../src/errors.ts";
import { Writer } from "../../src/jute.ts";
import { type Operation, writeRequest } from "../../src/operations.ts";

test("Writer never overwrites bytes that take() has returned", () => {
  fc.assert(
    fc.property(fc.array(fc.array(fc.uint8Array({ maxLength: 3000 }), { maxLength: 4 }), { maxLength: 6 }), (ticks) => {
      const writer = new Writer();
      const taken = ticks.map((values) => {
        for (const value of values) writer.buffer(value);
        const bytes = writer.take();
        return { bytes, hex: bytes.toString("hex") };
      });
      writer.buffer(new Uint8Array(4096).fill(0xff));
      for (const { bytes, hex } of taken) expect(bytes.toString("hex")).toBe(hex);
      const expected = ticks.flat().flatMap((value) => [lengthOf(value), value]);
      expect(Buffer.concat(taken.map(({ bytes }) => bytes))).toEqual(Buffer.concat(expected));
    }),
    { numRuns: 50 },
  );
});

function lengthOf(value: Uint8Array): Buffer {
  const prefix = Buffer.alloc(4);
  prefix.writeInt32BE(value.length);
  return prefix;
}

test("Writer grows for a long string with one to four bytes per character", () => {
  for (const character of ["a", "\u00fc", "\u20ac", "\u{1f600}"]) {
    const text = character.repeat(5000);
    const writer = new Writer(1);
    writer.string("before");
    writer.string(text);
    writer.int(7);
    const bytes = writer.take();
    expect(bytes.subarray(14, -4).toString()).toBe(text);
    expect(bytes.readInt32BE(10)).toBe(Buffer.byteLength(text));
    expect(bytes.readInt32BE(bytes.length - 4)).toBe(7);
  }
});

test("a frame that fails to encode is discarded, and the frames around it are intact", () => {
  const writer = new Writer(8);
  writeRequest(writer, 1, { op: "closeSession" });
  const acl = [{ perms: 31, id: { scheme: "world", id: undefined as unknown as string } }];
  const data = new Uint8Array(5000);
  expect(() => writeRequest(writer, 2, { op: "create", path: "/a", data, acl, flags: 0 })).toThrow(EncodingError);
  expect(writer.length).toBe(12);
  writeRequest(writer, 3, { op: "whoAmI" });
  expect(writer.take().toString("hex")).toBe("0000000800000001fffffff500000008000000030000006b");
});

test.each([
  ["undefined for a number", { op: "delete", path: "/a", version: undefined }],
  ["a number out of range", { op: "delete", path: "/a", version: 2 ** 31 }],
  ["a fraction", { op: "delete", path: "/a", version: 0.5 }],
  ["a number for a path", { op: "delete", path: 5, version: 0 }],
  ["a string for bytes", { op: "setData", path: "/a", data: "text", version: 0 }],
  ["undefined for bytes", { op: "setData", path: "/a", data: undefined, version: 0 }],
  ["a bigint out of range", { op: "createTtl", path: "/a", data: null, acl: [], flags: 5, ttl: 2n ** 63n }],
  ["a number for a long", { op: "createTtl", path: "/a", data: null, acl: [], flags: 5, ttl: 5 }],
  ["a multi without operations", { op: "multi" }],
  ["an operation that is not allowed in a multi", { op: "multi", operations: [{ op: "sync", path: "/a" }] }],
  ["an unknown operation", { op: "dance" }],
])("writeRequest() rejects %s and writes nothing", (_what, operation) => {
  const writer = new Writer();
  expect(() => writeRequest(writer, 1, operation as unknown as Operation)).toThrow(EncodingError);
  expect(writer.length).toBe(0);
});

test("a frame that outgrows the buffer after take() is intact", () => {
  const writer = new Writer();
  writeRequest(writer, 1, { op: "whoAmI" });
  const taken = writer.take();
  const data = new Uint8Array(5000).fill(7);
  expect(() => writeRequest(writer, 2, { op: "setData", path: "/a", data, version: 0.5 })).toThrow(EncodingError);
  expect(writer.length).toBe(0);
  writer.frame(() => writer.buffer(data));
  const frame = writer.take();
  expect(frame.readInt32BE()).toBe(5004);
  expect(frame.subarray(8)).toEqual(Buffer.from(data));
  expect(taken.toString("hex")).toBe("00000008000000010000006b");
});

test("frame() rethrows a QuorateError unchanged", () => {
  const error = new ProtocolError("too large");
  expect(() =>
    new Writer().frame(() => {
      throw error;
    }),
  ).toThrow(error);
});

test("take() throws inside frame()", () => {
  const writer = new Writer();
  expect(() => writer.frame(() => writer.take())).toThrow("a frame is still being written");
  writer.frame(() => writer.int(1));
  expect(writer.take()).toHaveLength(8);
});
