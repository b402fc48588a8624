import { describe, expect, test } from "vitest";
import * as z from "zod";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";
import { Secret } from "../support/secret.ts";
import { type Change, updated } from "../support/updated.ts";

type Item = Record<string, unknown>;
const secret = z.string().transform((text) => new Secret(text));
const namesEdit = { code: "CONFIG_INVALID", message: expect.stringContaining("edit()") };

async function after(schema: z.ZodType, stored: unknown, change: Change): Promise<unknown> {
  const text = JSON.stringify(stored);
  return JSON.parse((await updated("json", text, change, schema)) ?? text);
}

describe("update() of a list whose schema strips a token", () => {
  const schema = z.array(z.object({ url: z.string(), name: z.string() }));
  const tenant = (name: string): Item => ({ url: `http://${name}`, name, token: name });
  const [a, b, c] = ["a", "b", "c"].map(tenant) as [Item, Item, Item];
  const fresh = { url: "http://x", name: "x" };
  const many = Array.from({ length: 400 }, (_, index) => tenant(`t${index}`));
  const withoutTwo = (list: Item[]): Item[] => list.filter((_, index) => index !== 3 && index !== 397);

  test.for<[string, Item[], (list: Item[]) => Item[]]>([
    ["two of 400 items are removed", many, withoutTwo],
    ["copies are reversed", [a, b, c], (list) => list.map((item) => ({ ...item })).toReversed()],
    ["a copy keeps its name", [a, b], (list) => list.map((item, i) => ({ ...item, url: `${i}` })).toReversed()],
    ["a copy keeps its first unique string", [a, b], (list) => list.map((item) => ({ ...item, name: "same" }))],
    [
      "copies swap one unique string",
      [a, b],
      ([x, y]) => [
        { ...x, url: y?.["url"] },
        { ...y, url: x?.["url"] },
      ],
    ],
    ["an item is renamed in place", [a, b], (list) => list.map((item, i) => (i ? Object.assign(item, fresh) : item))],
  ])("keeps each token with its item if %s", async ([, stored, change]) => {
    expect(await after(schema, stored, change)).toEqual(change(structuredClone(stored)));
  });

  test.for<[string, Item[], (list: Item[]) => Item[]]>([
    ["the last item", [a, b], (list) => [...list.slice(0, -1), fresh]],
    ["an item at another index", [a, b], (list) => [...list.slice(1), fresh]],
    ["the only item", [a], () => [fresh]],
    ["one of 400 items", many, (list) => withoutTwo(list).with(200, fresh)],
  ])("rejects a new object in the place of %s", async ([, stored, change]) => {
    await expect(after(schema, stored, change)).rejects.toMatchObject(namesEdit);
  });

  test("keeps the stripped keys of spreads if the items have no identifier", async () => {
    const stored = [
      { max: 5, note: "n" },
      { max: 9, note: "m" },
    ];
    const change = (list: { max: number }[]) => list.map((item) => ({ ...item, max: item.max + 1 }));
    expect(await after(z.array(z.object({ max: z.number() })), stored, change)).toEqual(change(stored));
  });

  test("keeps the stripped keys of spreads if their unique string is no longer unique", async () => {
    const stored = ["b", "c"].map((mode, port) => ({ port, mode, token: mode }));
    const change = (list: Item[]) => list.map((item) => ({ ...item, mode: "c" }));
    const modes = z.array(z.object({ port: z.number(), mode: z.string() }));
    expect(await after(modes, stored, change)).toEqual(change(stored));
    const swapping = after(modes, stored, ([x, y]) => [
      { ...x, mode: y.mode },
      { ...y, mode: x.mode },
    ]);
    expect(await swapping).toMatchObject([
      { mode: "c", token: "b" },
      { mode: "b", token: "c" },
    ]);
  });

  test("keeps the stripped keys of a spread that has a unique string of the removed item", async () => {
    const stored = ["primary", "standby"].map((role, id) => ({ id, role, token: role }));
    const change = (list: Item[]) => list.slice(1).map((item) => ({ ...item, role: "primary" }));
    expect(await after(z.array(z.object({ id: z.number(), role: z.string() })), stored, change)).toEqual(
      change(stored),
    );
  });

  test.for<[string, Change]>([
    ["the removal of the first item", (draft) => void draft.shift()],
    ["the removal of the last item", (draft) => void draft.pop()],
    ["a change of an item", (draft) => void (draft[0].url = "x")],
  ])("rejects %s if the schema sorts the list by a renamed key", async ([, change]) => {
    const hosts = schema.transform((list) => list.map(({ name, url }) => ({ host: name, url: url.toUpperCase() })));
    const sorted = hosts.transform((list) => list.toSorted((x, y) => x.host.localeCompare(y.host)));
    await expect(after(sorted, [b, a], change)).rejects.toMatchObject(namesEdit);
  });

  test("rejects a new key in an item of a list that the schema reorders", async () => {
    const reversed = z.array(z.looseObject({})).transform((list) => list.toReversed());
    await expect(after(reversed, [a, b], (draft) => void (draft[0].on = true))).rejects.toMatchObject(namesEdit);
  });

  test("rejects if the schema omits stored items", async () => {
    const filtered = schema.transform((list) => list.slice(1));
    await expect(after(filtered, [a, b], (draft) => void draft.push(fresh))).rejects.toMatchObject(namesEdit);
  });
});

describe("update() with converted values", () => {
  const seconds = z.string().transform((text) => Number.parseInt(text, 10));

  test("rejects a new order of converted scalars", async () => {
    await expect(after(z.array(seconds), ["1s", "2s"], (draft) => draft.toReversed())).rejects.toMatchObject(namesEdit);
  });

  test("rejects if it cannot tell which of the sorted scalars was removed", async () => {
    const sorted = z.array(seconds).transform((list) => list.toSorted((a, b) => a - b));
    await expect(after(sorted, ["2s", "1s"], (draft) => void draft.shift())).rejects.toMatchObject(namesEdit);
  });

  test("keeps the stored text of a redacting instance in a renamed copy", async () => {
    const schema = z.array(z.object({ name: z.string(), password: secret }));
    const renaming = after(schema, [{ name: "a", password: "p" }], (draft) => [{ ...draft[0], name: "b" }]);
    expect(await renaming).toEqual([{ name: "b", password: "p" }]);
  });

  test("writes neither a derived key, a generated default nor a secret", async () => {
    const schema = z
      .object({ host: z.string(), password: secret, run: z.number().default(Math.random) })
      .transform((db) => ({ ...db, url: `db://${db.host}` }));
    const result = await after(schema, { host: "a", password: "p" }, (draft) => void (draft.host = "b"));
    expect(result).toEqual({ host: "b", password: "p" });
  });

  test("rejects a copy whose default would change, unless the schema generates that default", async () => {
    const database = (kind: string, port: number) =>
      z.object({ kind: z.literal(kind), port: z.number().default(port), run: z.number().default(Math.random) });
    const schema = z.union([database("pg", 5432), database("my", 3306)]);
    await expect(after(schema, { kind: "pg" }, (draft) => ({ ...draft, kind: "my" }))).rejects.toMatchObject(namesEdit);
    expect(await after(schema, { kind: "pg" }, (draft) => ({ ...draft, port: 1 }))).toEqual({ kind: "pg", port: 1 });
  });

  test("rejects an invalid change that the converted form of another key would make valid", async () => {
    const schema = z
      .object({ timeout: z.number(), retry: z.number() })
      .refine(({ retry, timeout }) => retry < timeout)
      .transform((value) => ({ ...value, timeout: value.timeout * 1_000 }));
    const updating = after(schema, { timeout: 5, retry: 1 }, (draft) => void (draft.retry = 10));
    await expect(updating).rejects.toMatchObject({ reason: "schema" });
  });

  test("rejects a moved object whose new place has another default", async () => {
    const server = (port: number) => z.object({ host: z.string(), port: z.number().default(port) });
    const schema = z.object({ main: server(80), spare: server(81).optional() });
    const moving = after(schema, { main: { host: "a" } }, (draft) => void (draft.spare = draft.main));
    await expect(moving).rejects.toMatchObject(namesEdit);
  });

  test.for([
    ["json", '{"id": "1", "url": "http://a", "size": 1}'],
    ["toml", 'id = "1"\nurl = "http://a"\nsize = 2\n'],
  ] as const)("is not blocked by an untouched bigint or URL in %s", async ([codec, text]) => {
    const schema = z.object({
      id: z.coerce.bigint(),
      url: z.string().transform((url) => new URL(url)),
      size: z.number(),
    });
    expect(await updated(codec, text, (draft) => void (draft.size = 8), schema)).toBe(text.replace(/\d(?=}|\n$)/, "8"));
  });

  test("names edit() if it rejects an instance in a cloned draft", async () => {
    const cloning = after(z.object({ password: secret, n: z.number() }), { password: "p", n: 1 }, structuredClone);
    await expect(cloning).rejects.toMatchObject(namesEdit);
  });

  test("keeps the stored forms of the default in its first write", async () => {
    const client = await (await zookeeperForTest()).open();
    const schema = z.object({ host: z.string(), password: secret });
    await using config = await ConfigWatcher.open(client, "/app", { schema, default: { host: "a", password: "p" } });
    await config.update((draft) => void (draft.host = "b"));
    expect(Buffer.from((await client.get("/app")).data ?? []).toString()).toBe('{"host":"b","password":"p"}');
  });
});
