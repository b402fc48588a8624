import type { Client } from "@quorate/core";
import { expect, test } from "vitest";
import { inBatches, readSubtree } from "../../src/cli/subtree.ts";

test("readSubtree() handles a znode with 200,000 children", async () => {
  const names = Array.from({ length: 200_000 }, (_, index) => String(index));
  const reached = new Error("the walk has reached the children");
  const client = {
    get: async (path: string) =>
      path === "/" ? { data: null, stat: { numChildren: names.length } } : Promise.reject(reached),
    children: async () => names,
  } as unknown as Client;
  const { signal } = new AbortController();
  await expect(readSubtree(client, "/", { signal })).rejects.toBe(reached);
});

test("inBatches() preserves order and runs at most 64 calls concurrently", async () => {
  const items = Array.from({ length: 200 }, (_, index) => index);
  let [now, most] = [0, 0];
  const doubled = await inBatches(items, async (item) => {
    most = Math.max(most, ++now);
    await new Promise(setImmediate);
    now--;
    return 2 * item;
  });
  expect(doubled).toEqual(items.map((item) => 2 * item));
  expect(most).toBe(64);
});
