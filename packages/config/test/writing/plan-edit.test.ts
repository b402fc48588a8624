import { syncBuiltinESMExports } from "node:module";
import v8 from "node:v8";
import { expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { ConfigFormat } from "../../src/config-format.ts";
import { type Change, edited } from "../support/edited.ts";

function simulateSmallHeap(): void {
  const statistics = { ...v8.getHeapStatistics(), heap_size_limit: 64_000 };
  const spy = vi.spyOn(v8, "getHeapStatistics").mockReturnValue(statistics);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

const large = JSON.stringify({ size: 1, text: "x".repeat(10_000) });

test("edit() recommends set() for a document that is too large to edit within the heap", async () => {
  simulateSmallHeap();
  await expect(edited("json", large, (draft) => void draft.size++)).rejects.toMatchObject({
    reason: "unencodable",
    message: expect.stringMatching(/set\(\).*size limit/),
  });
});

test("edit() without a change accepts a document that is too large to edit within the heap", async () => {
  simulateSmallHeap();
  expect(await edited("json", large, () => {})).toBeUndefined();
});

test("edit() counts comments toward the size that it can edit within the heap", async () => {
  simulateSmallHeap();
  const text = `# ${"x".repeat(10_000)}\nsize: 1\n`;
  await expect(edited("yaml", text, (draft) => void draft.size++)).rejects.toThrow(/set\(\).*size limit/);
});

test("edit() decodes the stored document once", async () => {
  using decode = vi.spyOn(ConfigFormat.prototype, "decode");
  expect(await edited("yaml", "size: 1\n", (draft) => void draft.size++, z.unknown())).toBe("size: 2\n");
  expect(decode.mock.calls.filter(([data]) => String(data) === "size: 1\n")).toHaveLength(1);
});

test("edit() decodes the edited document once", async () => {
  using decode = vi.spyOn(ConfigFormat.prototype, "decode");
  expect(await edited("yaml", "size: 1\n", (draft) => void draft.size++, z.unknown())).toBe("size: 2\n");
  expect(decode.mock.calls.filter(([data]) => String(data) === "size: 2\n")).toHaveLength(1);
});

test("edit() names the depth limit if the result would overflow the stack", async () => {
  let deep = {};
  for (let depth = 0; depth < 20_000; depth++) deep = { deep };
  await expect(edited("yaml", "size: 1", () => deep)).rejects.toThrow("exceeds the nesting");
});

test("edit() recommends set() for a change that only an in-place edit cannot make", async () => {
  const change: Change = (draft) => void delete draft.b.size;
  await expect(edited("yaml", "a: &a { size: 1 }\nb:\n  <<: *a\n  own: 2\n", change)).rejects.toMatchObject({
    reason: "unencodable",
    message: expect.stringContaining("set()"),
  });
});

test("edit() does not recommend set() for a value that the codec cannot encode", async () => {
  const change: Change = (draft) => {
    draft.self = draft;
  };
  await expect(edited("json", '{"size":1}', change)).rejects.toMatchObject({
    reason: "unencodable",
    message: expect.not.stringContaining("set()"),
  });
});

test("edit() rejects a Map whose entries would be lost, and recommends no other method", async () => {
  const change: Change = (draft) => {
    draft.pools = new Map([["a", 2]]);
  };
  await expect(edited("json", '{"pools":{"a":1}}', change)).rejects.toThrow("edit /a: the value is invalid");
});

test("edit() passes current with a generated Date, a circular reference and an instance", async () => {
  let ids = 0;
  const schema = z.object({ url: z.string() }).transform(({ url }) => {
    const value = { url: new URL(url), loadedAt: new Date(ids++), self: {} };
    value.self = value;
    return value;
  });
  const change = vi.fn<Change>((_draft, _current) => {});
  await edited("json", '{"url":"http://a/"}', change, schema);
  expect(change.mock.calls[0]?.[1].loadedAt).toEqual(new Date(0));
});

test("edit() passes current with the named keys of a list that the schema has made", async () => {
  const versioned = z.object({ version: z.string().transform((version) => /^(?<major>\d+)\./.exec(version)) });
  let major: unknown;
  await edited("json", '{"version":"2.1"}', (_, current) => void (major = current.version.groups?.major), versioned);
  expect(major).toBe("2");
});
