import { gzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { codecOf } from "../../src/value/codecs.ts";
import { Format } from "../../src/value/format.ts";
import { isGzip } from "../../src/value/gzip.ts";

const context = { op: "test", path: "/" };
const json = new Format(codecOf("json", context));
const zipped = (text: string | Uint8Array): Uint8Array => gzipSync(text);

describe("Format with gzip data", () => {
  it("read() decompresses it", () => {
    expect(json.read(zipped('{"a":1}'))).toEqual({ kind: "value", value: { a: 1 } });
    expect(new Format(codecOf("text", context)).read(zipped("Zoë"))).toEqual({ kind: "value", value: "Zoë" });
    expect(json.read(zipped(""))).toEqual({ kind: "missing" });
  });

  it("read() reports corrupted data and decompression bombs as invalid", () => {
    const reasonOf = (data: Uint8Array): unknown => json.read(data);
    const invalid = (message: string) => ({ kind: "invalid", reason: "undecodable", issues: [{ message, path: [] }] });
    expect(reasonOf(zipped('{"a":1}').subarray(0, 12))).toEqual(invalid("is not valid gzip"));
    // 100 MB in 100 kB.
    const bomb = zipped(Buffer.alloc(100 * 1024 * 1024, " "));
    expect(reasonOf(bomb)).toEqual(invalid("decompresses to more than 16777216 bytes"));
    expect(json.packedLike(bomb, Buffer.from("1"))).toEqual(zipped("1"));
    expect(reasonOf(zipped("{"))).toEqual(invalid("is not valid JSON (line 1, column 2)"));
  });

  it("packedLike() compresses new data, and returns the old bytes if the content is unchanged", () => {
    const before = gzipSync("1", { level: 1 });
    expect(json.packedLike(before, Buffer.from("1"))).toBe(before);
    const after = json.packedLike(before, Buffer.from("2"));
    expect([isGzip(after), json.read(after)]).toEqual([true, { kind: "value", value: 2 }]);
    const plain = Buffer.from("2");
    for (const other of [null, undefined, Buffer.from("1")]) expect(json.packedLike(other, plain)).toBe(plain);
  });

  it("passes it unchanged to the bytes codec and to custom codecs", () => {
    const data = zipped("x");
    expect(new Format(codecOf("bytes", context)).read(data)).toEqual({ kind: "value", value: Uint8Array.from(data) });
    const own = new Format(codecOf({ decode: (bytes) => bytes[0], encode: () => "" }, context));
    expect(own.read(data)).toEqual({ kind: "value", value: 0x1f });
    expect(own.packedLike(data, Buffer.from("y"))).toEqual(Buffer.from("y"));
  });
});
