import { describe, expect, test } from "vitest";
import * as z from "zod";
import { type Change, updated } from "../support/updated.ts";

async function after(schema: z.ZodType, stored: unknown, change: Change): Promise<unknown> {
  const text = JSON.stringify(stored);
  return JSON.parse((await updated("json", text, change, schema)) ?? text);
}

const resolved = z.string().transform((text) => text.replace("PASSWORD", "hunter2"));
const db = z.object({ host: z.string().default("a"), password: z.string().default("hunter2") });

test("a loop over the draft of update() does not see a stripped key", async () => {
  const disableAll: Change = (d) => {
    for (const name of Object.keys(d)) d[name] = false;
  };
  const result = await after(z.object({ chat: z.boolean() }), { chat: true, billing: "v2" }, disableAll);
  expect(result).toEqual({ chat: false, billing: "v2" });
});

test.each<[string, unknown, Change]>([
  ["a key is assigned its own value", { db: {} }, (d) => void Object.assign(d.db, { ...d.db, host: "b" })],
  ["the section is not stored", {}, (d) => void (d.db.host = "b")],
  ["a spread replaces a section that is not stored", {}, (d) => ({ db: { ...d.db, host: "b" } })],
])("update() does not store a default password if %s", async (_, stored, change) => {
  expect(await after(z.object({ db: db.prefault({}) }), stored, change)).toEqual({ db: { host: "b" } });
});

test("update() does not store the default password of spreads that have moved", async () => {
  const change: Change = (d) => d.toReversed().map((item: object) => ({ ...item }));
  const stored = [{ host: "x", password: "own" }, { host: "y" }];
  expect(await after(z.array(db), stored, change)).toEqual(stored.toReversed());
});

test.each<[string, z.ZodType, unknown, Change]>([
  [
    "a section whose keys have no defaults of their own",
    z.object({ db: z.object({ host: z.string(), password: z.string() }).default({ host: "a", password: "hunter2" }) }),
    {},
    (d) => void (d.db.host = "b"),
  ],
  [
    "the items of a default list",
    z.object({ dbs: z.array(z.object({ key: z.string() })).default([{ key: "a" }, { key: "hunter2" }]) }),
    {},
    (d) => ({ dbs: d.dbs.slice(1).map((item: object) => ({ ...item })) }),
  ],
  [
    "a resolved connection string",
    z.object({ dsn: resolved }),
    { dsn: "host=a password=PASSWORD" },
    (d) => void (d.dsn = d.dsn.replace("host=a", "host=b")),
  ],
  [
    "a default URL with a password",
    z.object({
      url: z
        .string()
        .default("pg://u:hunter2@a/db")
        .transform((text) => new URL(text)),
    }),
    {},
    (d) => void (d.url.port = "81"),
  ],
  [
    "a string that is the fallback of an invalid one",
    z.object({ mode: z.enum(["off", "on"]).catch("off") }),
    { mode: "shadow" },
    (d) => void (d.mode = "off"),
  ],
  [
    "a union whose new member would read a stripped key",
    z.union([z.object({ state: z.literal("idle") }), z.object({ state: z.string(), owner: z.string().optional() })]),
    { state: "idle", owner: "a" },
    () => ({ state: "failed" }),
  ],
])("update() rejects a change of %s, and names edit()", async (_, schema, stored, change) => {
  await expect(after(schema, stored, change)).rejects.toThrow("edit()");
});

test("update() stores a number that is the fallback of an invalid value", async () => {
  expect(await after(z.object({ n: z.number().catch(0) }), { n: "x" }, (d) => void (d.n = 0))).toEqual({ n: 0 });
});

test("update() keeps the stored form of a converted key that is assigned its own value", async () => {
  const schema = z.object({ dsn: resolved, n: z.number() });
  const result = await after(schema, { dsn: "PASSWORD", n: 1 }, (d) => void Object.assign(d, { ...d, n: 2 }));
  expect(result).toEqual({ dsn: "PASSWORD", n: 2 });
});

const login = z.object({ kind: z.literal("login"), password: z.string().default("hunter2") });
const auth = z.discriminatedUnion("kind", [login, z.object({ kind: z.literal("none") })]);

test.each<[string, z.ZodType, unknown, Change]>([
  [
    "another member of a union",
    z.object({ auth }),
    { auth: { kind: "login" } },
    (d) => ({ auth: { ...d.auth, kind: "none" } }),
  ],
  [
    "another member at another index",
    z.array(auth),
    [{ kind: "none" }, { kind: "login" }],
    (d) => d.slice(1).map((item: object) => ({ ...item, kind: "none" })),
  ],
  [
    "a list without that default",
    z.object({ active: z.array(db), retired: z.array(z.object({ password: z.string(), at: z.number() })) }),
    { active: [{}], retired: [] },
    (d) => void d.retired.push({ ...d.active.shift(), at: 1 }),
  ],
])("update() rejects a spread that takes a default password to %s", async (_, schema, stored, change) => {
  await expect(after(schema, stored, change)).rejects.toThrow("edit()");
});

const moved = (item: { dsn: unknown }): object => ({ ...item, dsn: String(item.dsn).replace("@a", "@b") });

describe.each([
  ["string", resolved],
  ["URL", resolved.transform((text) => new URL(text))],
])("with a password that the schema resolves into a %s", (_kind, dsn) => {
  const stored = [{ dsn: "pg://c/db" }, { dsn: "pg://u:PASSWORD@a/db" }];

  test.each<[string, Change]>([
    ["takes the index of another item", (d) => d.slice(1).map(moved)],
    ["is appended", (d) => [...d, moved(d[1])]],
    ["is made of a clone", (d) => JSON.parse(JSON.stringify(d)).slice(1).map(moved)],
  ])("update() rejects a changed copy that %s", async (_, change) => {
    await expect(after(z.array(z.object({ dsn })), stored, change)).rejects.toThrow(/edit\(\).*secret/s);
  });
});

test.each(["pg://u:hunter2@a/db", "https://a/hunter2"])(
  "update() does not store the default URL %s of a spread that has moved",
  async (secret) => {
    const url = z
      .string()
      .default(secret)
      .transform((text) => new URL(text));
    const change: Change = (d) => d.slice(1).map((item: object) => ({ ...item }));
    expect(await after(z.array(z.object({ url })), [{ url: "pg://c/db" }, {}], change)).toEqual([{}]);
  },
);

test("update() rejects a copy with a changed list of resolved strings", async () => {
  const stored = [{ dsns: ["pg://c/db"] }, { dsns: ["pg://u:PASSWORD@a/db"] }];
  const change: Change = (d) =>
    d.slice(1).map(({ dsns }: { dsns: string[] }) => ({ dsns: dsns.map((dsn) => dsn.replace("@a", "@b")) }));
  const schema = z.array(z.object({ dsns: z.array(resolved) }));
  await expect(after(schema, stored, change)).rejects.toThrow(/edit\(\).*secret/s);
});

test("update() rejects a changed copy of a resolved string that replaces a section without a placeholder", async () => {
  const schema = z.record(z.string(), z.object({ dsn: resolved }));
  const stored = { a: { dsn: "pg://c/db" }, b: { dsn: "pg://u:PASSWORD@a/db" } };
  await expect(after(schema, stored, (d) => ({ a: moved(d.b) }))).rejects.toThrow(/edit\(\).*secret/s);
});

test.each<[string, z.ZodType, unknown]>([
  ["coerces a number", z.coerce.string(), 5],
  ["removes a trailing slash", z.string().transform((text) => text.replace(/\/$/, "")), "http://a/"],
  ["replaces an unknown value with a fallback", z.enum(["off", "on"]).catch("off"), "shadow"],
])("update() accepts a new item if the schema %s in another item", async (_, key, value) => {
  const result = await after(z.array(z.object({ key })), [{ key: value }], (d) => void d.push({ key: "on" }));
  expect(result).toEqual([{ key: value }, { key: "on" }]);
});

describe.each<[string, object]>([
  ["a list that extends a default list", { host: "b", roles: ["user", "admin"] }],
  ["a required string that is the default of another key", { host: "localhost" }],
])("with a new item that has %s", (_kind, item) => {
  const schema = z.object({
    db: z.object({ host: z.string().default("localhost") }),
    users: z.array(z.object({ host: z.string(), roles: z.array(z.string()).default(["user"]) })),
  });
  const push: Change = (d) => void d.users.push(item);

  test("update() stores the item if the document has that string already", async () => {
    const users = [{ host: "a" }, { host: "localhost", roles: ["user"] }];
    expect(await after(schema, { db: {}, users }, push)).toEqual({ db: {}, users: [...users, item] });
  });

  test("update() rejects if only the schema has that string, and names the default as the cause", async () => {
    await expect(after(schema, { db: {}, users: [{ host: "a" }] }, push)).rejects.toThrow(
      /edit\(\).*users.*has a string that equals a default/s,
    );
  });
});

test("update() accepts a new item if the schema only trims and lowercases the strings of the others", async () => {
  const schema = z.array(z.object({ mail: z.string().trim().toLowerCase() }));
  expect(await after(schema, [{ mail: "A " }], (d) => [...d, { mail: "b" }])).toEqual([{ mail: "A " }, { mail: "b" }]);
});

test.each<[string, unknown[], Change]>([
  ["a clone after a removal", [{ n: 1, tokens: ["own"] }, { n: 2 }], (d) => structuredClone(d).slice(1)],
  ["reversed clones", [{ n: 1, tokens: ["own"] }, { n: 2 }], (d) => structuredClone(d).toReversed()],
  ["reversed spreads", [{ n: 1 }, { n: 2 }], (d) => d.toReversed().map((item: object) => ({ ...item }))],
])("update() does not store the default list of %s", async (_, stored, change) => {
  const schema = z.array(z.object({ n: z.number(), tokens: z.array(z.string()).default(["hunter2"]) }));
  expect(await after(schema, stored, change)).toEqual(change(stored));
});

test("update() stores an assigned string that equals the default of another key with the same name", async () => {
  const level = (fallback: string): z.ZodType => z.object({ level: z.string().default(fallback) });
  const schema = z.object({ log: level("info"), audit: level("warn") });
  const result = await after(schema, { log: {}, audit: {} }, (d) => void (d.audit.level = "info"));
  expect(result).toEqual({ log: {}, audit: { level: "info" } });
});

test("update() stores an assigned string that equals the default of another item", async () => {
  const schema = z.array(z.object({ region: z.string().default("eu") }));
  expect(await after(schema, [{}, { region: "us" }], (d) => void (d[1].region = "eu"))).toEqual([{}, { region: "eu" }]);
});

test("update() stores the literals that replace a default list", async () => {
  const schema = z.object({ list: z.array(z.object({ a: z.number() })).default([{ a: 1 }]) });
  const list = [{ a: 1 }, { a: 2 }];
  expect(await after(schema, {}, (d) => void (d.list = list))).toEqual({ list });
});

test("update() accepts a new item if other objects have the same stripped key", async () => {
  const schema = z.array(z.object({ to: z.string() }));
  const stored = ["a", "b"].map((to) => ({ to, on: true }));
  expect(await after(schema, stored, (d) => [...d, { to: "c", on: true }])).toEqual([...stored, { to: "c", on: true }]);
});
