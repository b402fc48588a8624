import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { codecOf } from "../../src/value/codecs.ts";
import { Format } from "../../src/value/format.ts";
import { utf8 } from "../../src/value/utf8.ts";

const text = "Zürich ✓ 😀\r\n";
const littleEndian = Buffer.from(`\ufeff${text}`, "utf16le");
const bigEndian = Buffer.from(littleEndian).swap16();

describe("text decoding", () => {
  test.each([
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a byte order mark", Buffer.from(`\ufeff${text}`)],
    ["little-endian UTF-16 with a byte order mark", littleEndian],
    ["big-endian UTF-16 with a byte order mark", bigEndian],
  ])("utf8() and Format.read() decode %s", (encoding, data) => {
    expect(utf8(data)).toBe(text);
    const format = new Format(codecOf("text", { op: "test", path: "/" }));
    // The text codec writes UTF-8, and returns what it was given.
    const value = encoding === "UTF-8 with a byte order mark" ? `\ufeff${text}` : text;
    for (const stored of [data, gzipSync(data)]) expect(format.read(stored)).toEqual({ kind: "value", value });
  });

  test.each([
    ["Latin-1", Buffer.from("Zürich", "latin1")],
    ["a truncated character", Buffer.from("1\n✓").subarray(0, 4)],
    ["UTF-32 with a byte order mark", Buffer.from("\ufeff\u0000a\u0000", "utf16le")],
  ])("utf8() rejects %s", (_form, data) => {
    expect(() => utf8(data)).toThrow(/^is not UTF-8$/);
  });

  test("utf8() with fatal: false replaces invalid bytes, and still decodes UTF-16", () => {
    expect(utf8(Buffer.from("ü\n-", "latin1"), { fatal: false })).toBe("\ufffd\n-");
    expect(utf8(bigEndian, { fatal: false })).toBe(text);
  });

  test("utf8() rejects truncated UTF-16", () => {
    expect(() => utf8(littleEndian.subarray(0, 5))).toThrow("is not valid UTF-16");
  });

  test("Format.read() reports invalid UTF-8 for json and text", () => {
    for (const codec of ["json", "text"] as const) {
      const format = new Format(codecOf(codec, { op: "test", path: "/" }));
      expect(format.read(Buffer.from('{\n"a": "ü"}', "latin1"))).toEqual({
        kind: "invalid",
        reason: "undecodable",
        issues: [{ message: "is not UTF-8", path: [] }],
      });
    }
  });
});
