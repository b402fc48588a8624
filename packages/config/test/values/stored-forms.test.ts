import { describe, expect, test } from "vitest";
import * as z from "zod";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";
import { type Change, edited, storedAfter } from "../support/edited.ts";
import { Secret } from "../support/secret.ts";

const secret = z.string().transform((text) => new Secret(text));
const resolved = z.string().transform((text) => text.replace("PASSWORD", "hunter2"));

describe("edit() with a schema that resolves a password", () => {
  const primary = "pg://app:PASSWORD@db1/orders";
  const replica = "pg://app:PASSWORD@db2/orders";

  test.for<[string, z.ZodType, unknown, Change, unknown]>([
    [
      "an optional key",
      z.object({ primary: resolved, replica: resolved.optional() }),
      { primary },
      (d) => void (d.replica = d.primary.replace("db1", "db2")),
      { primary, replica },
    ],
    [
      "a new key of a record",
      z.record(z.string(), resolved),
      { a: primary },
      (d) => void (d.b = d.a.replace("db1", "db2")),
      { a: primary, b: replica },
    ],
    ["a new item", z.array(resolved), [primary], (d) => void d.push(d[0].replace("db1", "db2")), [primary, replica]],
  ])("stores the placeholder in %s that is derived from the draft", async ([, schema, stored, change, expected]) => {
    expect(await storedAfter(schema, stored, change)).toEqual(expected);
  });
});

describe("edit() with a schema that has defaults", () => {
  test("does not store the secret of a default list when the callback adds an item", async () => {
    const schema = z.object({ keys: z.array(z.string()).default(["hunter2"]) });
    expect(await storedAfter(schema, {}, (d) => void (d.keys ??= []).push("new"))).toEqual({ keys: ["new"] });
  });

  test("does not store the default password of an item that the callback copies and moves", async () => {
    const schema = z.array(z.object({ host: z.string(), password: z.string().default("hunter2") }));
    const stored = [{ host: "x", password: "own" }, { host: "y" }];
    const change: Change = (d) => d.toReversed().map((item: object) => ({ ...item }));
    expect(await storedAfter(schema, stored, change)).toEqual(stored.toReversed());
  });

  test("stores an assigned value that equals the default", async () => {
    const schema = z.object({ level: z.string().default("info") });
    expect(await storedAfter(schema, {}, (d) => void (d.level = "info"))).toEqual({ level: "info" });
  });

  test("stores an assigned value that equals the fallback of an invalid one", async () => {
    const schema = z.object({ mode: z.enum(["off", "on"]).catch("off") });
    expect(await storedAfter(schema, { mode: "shadow" }, (d) => void (d.mode = "off"))).toEqual({ mode: "off" });
  });
});

test.for<[string, z.ZodType, unknown, Change, unknown]>([
  [
    "a new item that equals the default of another key",
    z.object({ host: z.string().default("localhost"), upstreams: z.array(z.object({ host: z.string() })) }),
    { upstreams: [] },
    (d) => void d.upstreams.push({ host: "localhost" }),
    { upstreams: [{ host: "localhost" }] },
  ],
  [
    "a new URL in the place of one that the schema shortens",
    z.object({ url: z.string().transform((url) => url.replace(/\/$/, "")) }),
    { url: "http://a.test/" },
    (d) => void (d.url = "http://b.test"),
    { url: "http://b.test" },
  ],
  [
    "the removal of an item if the schema lowercases another",
    z.array(z.string().toLowerCase()),
    ["Ops", "old"],
    (d) => d.filter((admin: string) => admin !== "old"),
    ["Ops"],
  ],
  [
    "a new item if another has a placeholder",
    z.array(z.object({ url: resolved })),
    [{ url: "http://a.test/PASSWORD" }],
    (d) => void d.push({ url: "http://b.test" }),
    [{ url: "http://a.test/PASSWORD" }, { url: "http://b.test" }],
  ],
])("edit() stores %s", async ([, schema, stored, change, expected]) => {
  expect(await storedAfter(schema, stored, change)).toEqual(expected);
});

describe("edit() of a list whose schema strips a token", () => {
  type Item = Record<string, unknown>;
  const schema = z.array(z.object({ name: z.string() }));
  const tenants = Array.from({ length: 400 }, (_, index) => ({ name: `t${index}`, token: `of-${index}` }));

  test.for<[string, (list: Item[]) => Item[]]>([
    ["two of 400 items are removed", (list) => list.filter((_, index) => index !== 3 && index !== 397)],
    ["copies are reversed", (list) => list.map((item) => ({ ...item })).toReversed()],
    ["all copies get the same name", (list) => list.map((item) => ({ ...item, name: "same" }))],
    ["a new object without a token replaces an item", (list) => list.with(200, { name: "new" })],
  ])("stores exactly the callback's result if %s", async ([, change]) => {
    expect(await storedAfter(schema, tenants, change)).toEqual(change(tenants));
  });
});

describe("edit() with converted values", () => {
  test("writes neither a derived key, a generated default nor a redacted secret", async () => {
    const schema = z
      .object({ host: z.string(), password: secret, run: z.number().default(Math.random) })
      .transform((db) => ({ ...db, url: `db://${db.host}` }));
    const result = await storedAfter(schema, { host: "a", password: "p" }, (draft) => void (draft.host = "b"));
    expect(result).toEqual({ host: "b", password: "p" });
  });

  test("rejects an invalid change that the converted form of another key would make valid", async () => {
    const schema = z
      .object({ timeout: z.number(), retry: z.number() })
      .refine(({ retry, timeout }) => retry < timeout)
      .transform((value) => ({ ...value, timeout: value.timeout * 1_000 }));
    const editing = storedAfter(schema, { timeout: 5, retry: 1 }, (draft) => void (draft.retry = 10));
    await expect(editing).rejects.toMatchObject({ reason: "schema" });
  });

  test("omits a key that looks generated from its error", async () => {
    const tokens = z.record(z.string(), z.object({ ttl: z.number() }));
    await expect(storedAfter(tokens, {}, () => ({ tok_9f8e7d6c5b4a: { ttl: "60s" } }))).rejects.toThrow(": *.ttl: ");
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
    expect(await edited(codec, text, (draft) => void (draft.size = 8), schema)).toBe(text.replace(/\d(?=}|\n$)/, "8"));
  });

  test("keeps the stored forms of the default in its first write", async () => {
    const client = await (await zookeeperForTest()).open();
    const schema = z.object({ host: z.string(), password: secret });
    await using config = await ConfigWatcher.open(client, "/app", { schema, default: { host: "a", password: "p" } });
    await config.edit((draft) => void (draft.host = "b"));
    expect(Buffer.from((await client.get("/app")).data ?? []).toString()).toBe('{"host":"b","password":"p"}');
  });
});
