import { randomUUID } from "node:crypto";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import * as z from "zod";
import type { Change } from "../../../packages/config/test/support/updated.ts";

// Both ids round to the same number.
const [first, second, rounded] = ["1234567890123456789", "1234567890123456790", "1234567890123456800"];
const ids = z.array(z.number());
const items = z.array(z.object({ id: z.number(), n: z.number() }));
const twins = `[{"id":${first},"n":1},{"id":${second},"n":2}]`;
type Item = { id: number; n: number };
let client: Client;

beforeAll(async () => {
  client = await connect(inject("zookeeper").connectString);
});
afterAll(() => client.close());

describe.each(["ConfigWatcher", "SharedValue"])("%s.update()", (recipe) => {
  /** Returns the stored text after the update, without spaces, or "rejected". */
  async function updated(schema: z.ZodType | undefined, text: string, change: Change): Promise<string> {
    const path = `/update-${randomUUID()}`;
    await client.create(path, text);
    const options = { schema: schema as z.ZodType };
    await using config = await ConfigWatcher.open(client, path, options);
    const value = recipe === "SharedValue" ? new SharedValue(client, path, options) : config;
    const [result] = await Promise.allSettled([value.update(change)]);
    const { data, stat } = await client.get(path);
    if (result.status === "fulfilled") return String(Buffer.from(data ?? [])).replaceAll(" ", "");
    expect(String(result.reason)).toContain("edit()");
    expect(stat.version).toBe(0);
    return "rejected";
  }

  test.each<[string, z.ZodType, string, Change]>([
    ["removing one of two ids that round alike", ids, `[${first},${second}]`, (d) => void d.shift()],
    ["reordering ids that round alike", ids, `[${first},${second},5]`, (d) => d.toReversed()],
    ["a changed clone of an item with a rounded id", items, twins, (d) => [{ ...structuredClone(d[1]), n: 3 }]],
    [
      "a change of strings to which the schema adds as many as it filters out",
      z.array(z.string()).transform((all) => ["localhost", ...all.filter((host) => host !== "#b")]),
      '["a","#b"]',
      (d) => d.slice(0, 1),
    ],
    [
      "a change of objects to which the schema adds as many as it filters out",
      z.array(z.object({ h: z.string() })).transform((all) => [{ h: "local" }, ...all.filter(({ h }) => h !== "#b")]),
      '[{"h":"a"},{"h":"#b"}]',
      (d) => d.slice(0, 1),
    ],
  ])("rejects %s", async (_, schema, text, change) => {
    expect(await updated(schema, text, change)).toBe("rejected");
  });

  test.each<[string, z.ZodType | undefined, string, Change, string]>([
    ["a large number", undefined, '{"at": 1}', (d) => void (d.at = 1.7e18), '{"at":1700000000000000000}'],
    [
      "a large number in a list with a long id",
      ids,
      `[${first}]`,
      (d) => [...d, 1e18],
      `[${first},1000000000000000000]`,
    ],
    ["reversed large numbers", undefined, "[1500000000000000000, 5]", (d) => d.toReversed(), "[5,1500000000000000000]"],
    ["a spread of an item with a rounded id", items, twins, (d) => [{ ...d[1], n: 3 }], `[{"id":${second},"n":3}]`],
    ["the removal of a bigint", undefined, `[${first},${rounded},5]`, (d) => d.slice(1), `[${rounded},5]`],
    ["an item after ids that round alike", ids, `[${first},${second}]`, (d) => [...d, 5], `[${first},${second},5]`],
    ["the removal of an item whose id rounds like another", items, twins, (d) => [d[1]], `[{"id":${second},"n":2}]`],
    [
      "a changed copy of an item if the others are kept",
      items,
      twins,
      (d) => d.map((item: Item) => (item.n === 2 ? { ...item, n: 3 } : item)),
      twins.replace(":2}", ":3}"),
    ],
  ])("writes %s", async (_, schema, text, change, expected) => {
    expect(await updated(schema, text, change)).toBe(expected);
  });
});
