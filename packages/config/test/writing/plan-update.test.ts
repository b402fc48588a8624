import { syncBuiltinESMExports } from "node:module";
import v8 from "node:v8";
import { expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { ConfigFormat } from "../../src/config-format.ts";
import { type Change, edited, updated } from "../support/updated.ts";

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

test("update() recommends set() for a document that is too large to edit within the heap", async () => {
  simulateSmallHeap();
  await expect(updated("json", large, (draft) => void draft.size++)).rejects.toMatchObject({
    reason: "unencodable",
    message: expect.stringMatching(/set\(\).*size limit/),
  });
});

test("update() without a change accepts a document that is too large to edit within the heap", async () => {
  simulateSmallHeap();
  expect(await updated("json", large, () => {})).toBeUndefined();
});

test("update() counts comments toward the size that it can edit within the heap", async () => {
  simulateSmallHeap();
  const text = `# ${"x".repeat(10_000)}\nsize: 1\n`;
  await expect(updated("yaml", text, (draft) => void draft.size++)).rejects.toThrow(/set\(\).*size limit/);
});

test("edit() decodes the stored document once", async () => {
  using decode = vi.spyOn(ConfigFormat.prototype, "decode");
  expect(await edited("yaml", "size: 1\n", (draft) => void draft.size++, z.unknown())).toBe("size: 2\n");
  expect(decode.mock.calls.filter(([data]) => String(data) === "size: 1\n")).toHaveLength(1);
});

test("update() decodes the edited document once", async () => {
  using decode = vi.spyOn(ConfigFormat.prototype, "decode");
  expect(await updated("yaml", "size: 1\n", (draft) => void draft.size++, z.unknown())).toBe("size: 2\n");
  expect(decode.mock.calls.filter(([data]) => String(data) === "size: 2\n")).toHaveLength(1);
});

test("update() names the depth limit if the result would overflow the stack", async () => {
  let deep = {};
  for (let depth = 0; depth < 20_000; depth++) deep = { deep };
  await expect(updated("yaml", "size: 1", () => deep)).rejects.toThrow("exceeds the nesting");
});

test("update() recommends set() for a change that only an in-place edit cannot make", async () => {
  const change: Change = (draft) => void delete draft.b.size;
  await expect(updated("yaml", "a: &a { size: 1 }\nb:\n  <<: *a\n  own: 2\n", change)).rejects.toMatchObject({
    reason: "unencodable",
    message: expect.stringContaining("set()"),
  });
});

test("update() does not recommend set() for a value that the codec cannot encode", async () => {
  const change: Change = (draft) => {
    draft.self = draft;
  };
  await expect(updated("json", '{"size":1}', change)).rejects.toMatchObject({
    reason: "unencodable",
    message: expect.not.stringContaining("set()"),
  });
});

test("only update() recommends edit() if the stored form of a change is unknown", async () => {
  const change: Change = (draft) => {
    draft.pools = new Map([["a", 2]]);
  };
  const text = '{"pools":{"a":1}}';
  await expect(updated("json", text, change)).rejects.toThrow("edit()");
  await expect(edited("json", text, change, z.unknown())).rejects.toThrow("edit /a: the value is invalid");
});

test("update() stores a mutated instance in an array whose items have generated defaults", async () => {
  let ids = 0;
  const item = z.object({ id: z.number().default(() => ids++), url: z.string().transform((url) => new URL(url)) });
  const change: Change = (draft) => {
    draft[0].url.port = "81";
  };
  expect(await updated("json", '[{"url":"http://a/"}]', change, z.array(item))).toBe('[{"url":"http://a:81/"}]');
});

test("update() passes a generated Date and a circular reference to the callback together with an instance", async () => {
  let ids = 0;
  const schema = z.object({ url: z.string() }).transform(({ url }) => {
    const value = { url: new URL(url), loadedAt: new Date(ids++), self: {} };
    value.self = value;
    return value;
  });
  const change = vi.fn<Change>();
  await updated("json", '{"url":"http://a/"}', change, schema);
  expect(change.mock.calls[0]?.[0].loadedAt).toEqual(new Date(0));
});
