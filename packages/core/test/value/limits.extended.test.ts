import { gzipSync } from "node:zlib";
import { describe, expect, it, vi } from "vitest";
import { builtInCodecs, codecOf } from "../../src/value/codecs.ts";
import { DecodedSize } from "../../src/value/decoded-size.ts";
import { Format } from "../../src/value/format.ts";
import { safeIssues } from "../../src/value/issues.ts";
import { parseJson } from "../../src/value/parse-json.ts";

const json = new Format(builtInCodecs.json);
const nested = (depth: number): string => `${'{"a":'.repeat(depth)}1${"}".repeat(depth)}`;
const list = (item: string, count: number): string => `[${`${item},`.repeat(count - 1)}${item}]`;
const invalid = (message: string): object => ({ kind: "invalid", issues: [{ message, path: [] }] });
const tooDeep = invalid("exceeds the nesting limit of 1000 levels");
const tooLarge = invalid("exceeds the decoded size limit of 33554432 bytes");

function returning(value: unknown): Format<unknown> {
  return new Format(codecOf({ decode: () => value, encode: () => "" }, { op: "test", path: "/" }));
}

describe("Format", () => {
  it("reads JSON of 1,000 levels and rejects one more", async () => {
    expect((await json.read(Buffer.from(nested(1_000)))).kind).toBe("value");
    expect(await json.read(Buffer.from(nested(1_001)))).toMatchObject(tooDeep);
  });

  it.each(["[]", "{}", "0", '""'])("rejects a gzipped list of millions of %s before it parses the text", (item) => {
    using parse = vi.spyOn(JSON, "parse");
    expect(json.read(gzipSync(list(item, 4_000_000)))).toMatchObject(tooLarge);
    expect(parse).not.toHaveBeenCalled();
  });

  it("counts the array that V8 allocates for a small integer key", () => {
    expect(json.read(Buffer.from(list('{"1023":0}', 10_000)))).toMatchObject(tooLarge);
  });

  it.each([
    ["1 MiB of empty objects", list("{}", 349_000)],
    ["100,000 records", list('{"id":123456,"name":"Ada Lovelace","active":true,"score":0.5}', 100_000)],
    ["a string of nearly 16 MiB, full of brackets and quotes", JSON.stringify('[{"\\'.repeat(2_700_000))],
    [
      "an object with 50,000 integer keys",
      JSON.stringify(Object.fromEntries(Array.from({ length: 50_000 }, (_, i) => [i, 1]))),
    ],
  ])("reads %s", async (_, text) => {
    expect((await json.read(gzipSync(text))).kind).toBe("value");
  });

  it.each([1_001, 50_000])("write() rejects a value of %i levels and names the limit", async (depth) => {
    expect(await json.write(JSON.parse(nested(depth)))).toMatchObject(tooDeep);
  });

  it("write() rejects text that readers would not decompress", async () => {
    const written = await new Format(builtInCodecs.text).write("a".repeat(16 * 1024 * 1024 + 1));
    expect(written).toMatchObject(invalid("exceeds the text limit of 16777216 bytes"));
  });

  it("applies the limits to the result of a custom codec, synchronous or not", async () => {
    const deep: unknown = JSON.parse(nested(5_000));
    expect(await returning(deep).read(null)).toMatchObject(tooDeep);
    expect(await returning(Promise.resolve(new Map([[1, deep]]))).read(null)).toMatchObject(tooDeep);
    const doubled = Array.from({ length: 40 }).reduce<unknown>((inner) => [inner, inner], 0);
    expect(await returning(doubled).read(null)).toMatchObject(tooLarge);
  });

  it("accepts a circular result of a custom codec", async () => {
    const parent = { children: [] as object[] };
    parent.children.push({ parent }, { parent });
    expect((await returning(parent).read(null)).kind).toBe("value");
  });

  it("decode() applies a shared limit to the sum of the values", () => {
    const total = new DecodedSize(1_000);
    const data = Buffer.from(list("{}", 10));
    expect(json.decode(data, total)).toMatchObject({ kind: "value" });
    expect(json.decode(data, total)).toMatchObject(invalid("exceeds the decoded size limit of 1000 bytes"));
  });
});

describe("Format with a schema and a large value", () => {
  const data = Buffer.from(list("{}", 300_000));
  const withSchema = (validate: (items: readonly unknown[]) => unknown): Format<unknown> =>
    new Format(builtInCodecs.json, { "~standard": { validate: validate as never } });

  it("rejects a value with millions of issues after a small sample", () => {
    const validate = vi.fn((items: readonly unknown[]) => ({ issues: { length: items.length * 1_000 } }));
    expect(withSchema(validate).read(data)).toMatchObject({
      reason: "schema",
      issues: [{ message: expect.stringMatching(/^exceeds the limit of \d+ schema issues/) }],
    });
    expect(validate.mock.calls.map(([items]) => items.length)).toEqual([1_172]);
  });

  it.each([
    ["has an issue", () => ({ issues: [{ message: "too short" }] })],
    ["rejects", () => Promise.reject(new Error("too short"))],
  ])("accepts a valid value although the schema %s for a sample", async (_, fail) => {
    const format = withSchema((items) => (items.length < 300_000 ? fail() : { value: items.length }));
    expect(await format.read(data)).toEqual({ kind: "value", value: 300_000 });
  });
});

it("parseJson() applies a lower size limit", () => {
  expect(() => parseJson(list("[]", 100), 1_000)).toThrow("exceeds the decoded size limit of 1000 bytes");
});

it("safeIssues() keeps the first 100 issues", () => {
  const issues = Array.from({ length: 5_000 }, (_, index) => ({ message: "expected a string", path: [index] }));
  expect(safeIssues(issues, [])).toEqual(issues.slice(0, 100));
});
