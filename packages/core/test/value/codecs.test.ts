import { describe, expect, test } from "vitest";
import { type BuiltInCodecName, codecOf } from "../../src/value/codecs.ts";
import { Format } from "../../src/value/format.ts";

const context = { op: "open", path: "/a" };

function format(codec: BuiltInCodecName): Format<unknown> {
  return new Format(codecOf(codec, context));
}

describe("built-in codecs", () => {
  test.each<[BuiltInCodecName, unknown]>([
    ["json", { a: [1, "x", null, { b: true }] }],
    ["json", "text alone"],
    ["text", "ü"],
    ["text", ""],
    ["bytes", Uint8Array.of(0, 255)],
  ])("%s round-trips %o", async (codec, value) => {
    const written = await format(codec).write(value);
    expect(written).toMatchObject({ kind: "value", value });
    const { data } = written as { readonly data: Uint8Array };
    expect(await format(codec).read(data)).toEqual({ kind: "value", value });
  });

  test("bytes copies the data when it encodes and decodes", async () => {
    const mine = Uint8Array.of(1);
    const written = await format("bytes").write(mine);
    const stored = Uint8Array.of(2);
    const result = await format("bytes").read(stored);
    mine[0] = 9;
    stored[0] = 9;
    expect([written, result]).toMatchObject([
      { data: Uint8Array.of(1), value: Uint8Array.of(1) },
      { value: Uint8Array.of(2) },
    ]);
  });

  test.each([
    ["an unquoted string", '{"a": hunter2}', "line 1, column 7"],
    ["a trailing comma", '{\r\n  "a": "hunter2",\r\n}', "line 3, column 1"],
    ["an error after a byte order mark", "\uFEFF{]", "line 1, column 2"],
    ["100,000 unclosed lists", "[".repeat(100_000), "line 1, column 100001"],
    ["an unclosed string of 1 MB", `"${"a".repeat(1_000_000)}`, "line 1, column 1000002"],
  ])("json reports the position of %s without quoting the data", async (_name, text, position) => {
    expect(await format("json").read(Buffer.from(text))).toEqual({
      kind: "invalid",
      reason: "undecodable",
      issues: [{ message: `is not valid JSON (${position})`, path: [] }],
    });
  });

  test.each<BuiltInCodecName>(["json", "text"])("%s rejects invalid UTF-8", async (codec) => {
    expect(await format(codec).read(Uint8Array.of(0x61, 0xff))).toMatchObject({ kind: "invalid" });
  });

  test("json treats empty data as missing, while text and bytes decode it", async () => {
    expect(await format("json").read(null)).toEqual({ kind: "missing" });
    expect(await format("json").read(new Uint8Array())).toEqual({ kind: "missing" });
    expect(await format("text").read(null)).toEqual({ kind: "value", value: "" });
    expect(await format("bytes").read(null)).toEqual({ kind: "value", value: new Uint8Array() });
  });

  test.each<[BuiltInCodecName, unknown]>([
    ["json", Number.NaN],
    ["json", undefined],
    ["text", 5],
    ["bytes", "text"],
  ])("%s cannot encode %o", async (codec, value) => {
    expect(await format(codec).write(value)).toMatchObject({ kind: "invalid", reason: "unencodable" });
  });

  test("json decodes __proto__ as an ordinary key", async () => {
    const result = await format("json").read(Buffer.from('{"__proto__": {"polluted": true}}'));
    expect(Object.keys((result as { readonly value: object }).value)).toEqual(["__proto__"]);
    expect(({} as { polluted?: boolean }).polluted).toBeUndefined();
  });
});

test.each([["xml"], ["toString"], [{}], [null], [{ decode: () => 1 }]])(
  "codecOf() rejects the invalid codec %o",
  (codec) => {
    expect(() => codecOf(codec as never, context, ["yaml"])).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", path: "/a" }),
    );
  },
);

test("a custom codec may be asynchronous, and its errors are not exposed", async () => {
  const codec = codecOf(
    {
      decode: async (data) => {
        const text = Buffer.from(data).toString();
        if (text === "hunter2") throw new Error(`cannot read ${text}`);
        return text;
      },
      encode: async (value) => String(value),
    },
    context,
  );
  const own = new Format<unknown>(codec);
  const written = await own.write("x");
  expect(written).toEqual({ kind: "value", data: Buffer.from("x"), value: "x" });
  const result = await own.read(Buffer.from("hunter2"));
  expect(result).toEqual({
    kind: "invalid",
    reason: "undecodable",
    issues: [{ message: "is not valid custom", path: [] }],
  });
  const useless = new Format<unknown>(codecOf({ decode: () => 1, encode: () => 5 as never }, context));
  expect(await useless.write("x")).toMatchObject({ kind: "invalid", reason: "unencodable" });
});

test.each(["\ufeff", "\ufeffa", "\ufeff\ufeffa"])("the text codec keeps the byte order mark of %j", (text) => {
  expect(codecOf("text", { op: "get", path: "/" }).decode(Buffer.from(text))).toBe(text);
});

describe("a custom codec that returns its input", () => {
  const identity = codecOf({ decode: (data) => data, encode: (value) => value as Uint8Array }, context);

  test("decode() receives a Buffer with its own memory", () => {
    const stored = Buffer.from([1, 2]);
    const value = (identity.decode(stored) as Buffer).fill(0);
    expect([[...stored], Buffer.isBuffer(value), value.buffer.byteLength]).toEqual([[1, 2], true, 2]);
  });

  test("write() keeps its bytes if the caller changes the value afterwards", async () => {
    const value = Uint8Array.of(1, 2);
    const writing = new Format(identity).write(value);
    value.fill(0);
    expect(await writing).toMatchObject({ data: Uint8Array.of(1, 2) });
  });
});
