import { randomUUID } from "node:crypto";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import * as z from "zod";

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
type Change = (draft: any) => unknown;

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

describe.each(["ConfigWatcher", "SharedValue"])("%s.edit()", (recipe) => {
  /** Returns the stored text after the edit, without spaces. */
  async function edited(schema: z.ZodType | undefined, text: string, change: Change): Promise<string> {
    const path = `/edit-${randomUUID()}`;
    await client.create(path, text);
    const options = { schema: schema as z.ZodType };
    await using config = await ConfigWatcher.open(client, path, options);
    const value = recipe === "SharedValue" ? new SharedValue(client, path, options) : config;
    await value.edit(change);
    return String(Buffer.from((await client.get(path)).data ?? [])).replaceAll(" ", "");
  }

  test.each<[string, z.ZodType | undefined, string, Change, string]>([
    [
      "the removal of one of two ids that round alike",
      ids,
      `[${first},${second}]`,
      (d) => void d.shift(),
      `[${second}]`,
    ],
    ["reversed ids that round alike", ids, `[${first},${second},5]`, (d) => d.toReversed(), `[5,${second},${first}]`],
    [
      "a changed clone of an item with a rounded id",
      items,
      twins,
      (d) => [{ ...structuredClone(d[1]), n: 3 }],
      `[{"id":${second},"n":3}]`,
    ],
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
    expect(await edited(schema, text, change)).toBe(expected);
  });
});
