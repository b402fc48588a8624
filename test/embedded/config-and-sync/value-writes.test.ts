import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue, type SharedValueOptions } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, expectTypeOf, test } from "vitest";
import * as z from "zod";

let server: EmbeddedServer;
let client: Client;
let count = 0;
beforeAll(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString, { logger: false });
});
afterAll(async () => {
  await client.close();
  await server.close();
});

const newPath = (): string => `/value-${count++}`;

async function store(value: unknown): Promise<string> {
  const path = newPath();
  await client.create(path, JSON.stringify(value));
  return path;
}

const storedAt = async (path: string): Promise<unknown> =>
  JSON.parse(Buffer.from((await client.get(path)).data ?? []).toString());

const seconds = z.number().transform((value) => value * 1_000);

interface Writable<Value, Input> {
  edit(change: (draft: Input, current: Value) => void): Promise<unknown>;
  set(value: Input): Promise<unknown>;
}

type Open = <Value, Input>(
  path: string,
  schema: z.ZodType<Value, Input>,
  fallback?: Input,
) => Promise<Writable<Value, Input>>;

describe.each<[string, Open]>([
  ["a configuration", (path, schema, fallback) => ConfigWatcher.open(client, path, { schema, default: fallback })],
  ["a shared value", async (path, schema, initial) => new SharedValue(client, path, { schema, initial })],
])("%s", (_, open) => {
  const schema = z.object({ pool: z.number().default(4), ttl: seconds.optional() });

  test("edit() passes the parsed value as its second argument", async () => {
    const path = await store({ ttl: 5, added: true });
    const seen: unknown[] = [];
    await (await open(path, schema)).edit((draft, current) => {
      draft.pool = current.pool + 1;
      seen.push(current);
    });
    expect([seen, await storedAt(path)]).toEqual([[{ pool: 4, ttl: 5_000 }], { ttl: 5, added: true, pool: 5 }]);
  });

  test("edit() passes the parsed default while the znode is missing", async () => {
    const path = newPath();
    await (await open(path, schema, { ttl: 5 })).edit((draft, current) => void (draft.pool = current.pool + 1));
    expect(await storedAt(path)).toEqual({ ttl: 5, pool: 5 });
  });

  test("edit() passes undefined if the stored value is invalid", async () => {
    const path = await store({});
    const value = await open(path, schema);
    await client.set(path, '{"pool":"many"}');
    await value.edit((draft, current: { pool: number } | undefined) => void (draft.pool = current?.pool ?? 1));
    expect(await storedAt(path)).toEqual({ pool: 1 });
  });

  test("edit() passes a long integer as readers get it", async () => {
    const path = newPath();
    await client.create(path, '{"id":9007199254740994}');
    const seen: unknown[] = [];
    await (await open(path, z.object({ id: z.bigint() }))).edit((_draft, current) => void seen.push(current));
    expect(seen).toEqual([{ id: 9007199254740994n }]);
  });

  test("set() rejects a value that fails validation, and names the key", async () => {
    const value = await open(await store({}), schema);
    await expect(value.set({ pool: "many" as never })).rejects.toThrow(/the value is invalid.*pool/);
  });

  test("set() stores the fallback of a schema over a string that the schema does not know", async () => {
    const path = await store({ mode: "shadow", modes: ["on", "shadow"] });
    const mode = z.enum(["off", "on"]).catch("off");
    await (await open(path, z.object({ mode, modes: z.array(mode) }))).set({ mode: "off", modes: ["off"] });
    expect(await storedAt(path)).toEqual({ mode: "off", modes: ["off"] });
  });
});

describe.each<[string, (schema: z.ZodType<object>, fallback: object) => Promise<unknown>]>([
  [
    "a configuration",
    async (schema, given) => (await ConfigWatcher.open(client, newPath(), { schema, default: given })).value,
  ],
  ["a tree", async (schema, given) => (await ConfigTree.open(client, newPath(), { schema, default: given })).value],
  [
    "a shared value",
    async (schema, initial) => (await new SharedValue(client, newPath(), { schema, initial }).get()).value,
  ],
])("the default of %s", (_, read) => {
  test.each<[string, z.ZodType<object>, object]>([
    ["a key", z.object({ ttl: seconds.prefault(5) }), {}],
    ["a key next to a required one", z.object({ name: z.string(), ttl: seconds.prefault(5) }), { name: "a" }],
    ["a section", z.object({ cache: z.object({ ttl: seconds }).prefault({ ttl: 5 }) }), {}],
    ["a list", z.object({ ttl: z.array(seconds).prefault([5]) }), {}],
    ["a key with a limit", z.object({ ttl: z.number().max(9_000).pipe(seconds).prefault(5) }), {}],
  ])("is rejected if it is the schema's output for %s", async (_name, schema, input) => {
    await expect(read(schema, schema.parse(input))).rejects.toMatchObject({
      code: expect.stringMatching(/_INVALID$/),
      message: expect.stringMatching(/ttl.*converted again.*stored form/),
    });
  });

  const set = z.array(z.string()).transform((items) => new Set(items));

  test.each<[string, z.ZodType, unknown, unknown]>([
    ["lowercases it", z.string().toLowerCase().default("INFO"), "INFO", "info"],
    ["converts it to another type", set.default([] as never), [], new Set()],
    ["converts a key of it", z.object({ set }).default({ set: [] as never }), { set: [] }, { set: new Set() }],
  ])("is accepted if it repeats the default of a schema that %s", async (_name, key, given, expected) => {
    expect(await read(z.object({ key }), { key: given })).toEqual({ key: expected });
  });

  test("is accepted in the stored form, and as an output that the schema does not convert", async () => {
    const schema = z.object({ ttl: seconds.prefault(5), pool: z.number().default(4) });
    expect(await read(schema, { ttl: 5, pool: 4 })).toEqual({ ttl: 5_000, pool: 4 });
  });
});

describe("compareAndSet() with a schema that strips stored keys", () => {
  const schema = z.object({
    pool: z.number(),
    db: z.object({ host: z.string() }),
    jobs: z.array(z.object({ id: z.number() })),
  });
  const stored = { pool: 1, added: 1, db: { host: "a", added: 2 }, jobs: [{ id: 1, added: 3 }] };

  test.each([1, 2])("rejects a value without those keys, and names edit() and set() (pool: %i)", async (pool) => {
    const shared = new SharedValue(client, await store(stored), { schema });
    const seen = await shared.get();
    await expect(shared.compareAndSet(seen, { ...seen.value, pool })).rejects.toThrow(/strips.*edit\(\).*set\(\)/);
    expect(await storedAt(shared.path)).toEqual(stored);
  });

  test("rejects a value without them if the schema also converts a key", async () => {
    const shared = new SharedValue(client, await store({ ttl: 5, added: 1 }), { schema: z.object({ ttl: seconds }) });
    await expect(shared.compareAndSet(await shared.get(), { ttl: 6 })).rejects.toThrow(/strips.*edit\(\).*set\(\)/);
    expect(await storedAt(shared.path)).toEqual({ ttl: 5, added: 1 });
  });

  test("rejects a swap of two objects that have them", async () => {
    const host = z.object({ host: z.string() });
    const hosts = { primary: { host: "a", token: 1 }, standby: { host: "b", token: 2 } };
    const shared = new SharedValue(client, await store(hosts), { schema: z.object({ primary: host, standby: host }) });
    const seen = await shared.get();
    const swapped = { primary: seen.value.standby, standby: seen.value.primary };
    await expect(shared.compareAndSet(seen, swapped)).rejects.toThrow(/strips.*edit\(\)/);
    expect(await storedAt(shared.path)).toEqual(hosts);
  });

  class Pool {
    readonly size: number;
    constructor(size: number) {
      this.size = size;
    }
  }
  const sized = z.object({ size: z.number() });
  const filtered = z.array(z.string()).transform((all) => all.filter((name) => name !== "new"));

  test.each<[string, z.ZodType, unknown]>([
    ["an object that falls back to null", sized.nullable().catch(null), { size: "auto" }],
    ["a scalar that falls back to null", z.number().nullable().catch(null), "auto"],
    ["a list that falls back to an empty one", z.array(z.number()).catch([]), [1, "auto"]],
    ["a filtered list", filtered, ["a", "new"]],
    ["a stripped key of a list's item", z.array(sized), [{ size: 1, added: 1 }]],
    ["a string that falls back to a list", z.array(z.string()).catch([]), "all"],
    ["a boolean that falls back to an object", sized.catch({ size: 1 }), true],
    ["a number that falls back to a string", z.string().catch("a"), 5],
    ["a null that falls back to a number", z.number().catch(3), null],
    ["a string that falls back to a date", z.coerce.date().catch(new Date(0)), "never"],
  ])("rejects a value that would overwrite %s", async (_, part, data) => {
    const shared = new SharedValue(client, await store({ part: data, n: 1 }), {
      schema: z.object({ part, n: z.number() }),
    });
    const seen = await shared.get();
    await expect(shared.compareAndSet(seen, { ...seen.value, n: 2 })).rejects.toThrow("edit()");
    expect(await storedAt(shared.path)).toEqual({ part: data, n: 1 });
  });

  test("rejects an instance that the schema has made of an object with such keys", async () => {
    const data = { pool: { size: 1, added: 1 } };
    const pool = sized.transform(({ size }) => new Pool(size));
    const shared = new SharedValue(client, await store(data), { schema: z.object({ pool }) });
    const seen = await shared.get();
    await expect(shared.compareAndSet(seen, seen.value)).rejects.toThrow("edit()");
    expect(await storedAt(shared.path)).toEqual(data);
  });

  const map = z.record(z.string(), sized).transform((all) => new Map(Object.entries(all)));

  test.each<[string, z.ZodType, unknown, unknown]>([
    ["a filtered list", filtered, ["a", "new"], ["a", "b"]],
    ["an object that becomes a Map", map, { a: { size: 1, added: 1 } }, { a: { size: 2 } }],
  ])("rejects a change of %s", async (_, part, data, next) => {
    const shared = new SharedValue(client, await store({ part: data }), { schema: z.object({ part }) });
    await expect(shared.compareAndSet(await shared.get(), { part: next })).rejects.toThrow("edit()");
  });

  test.each<[string, z.ZodType, unknown, unknown]>([
    ["a Set", z.array(z.string()).transform((all) => new Set(all)), ["a", "b"], ["b"]],
    ["a Map", map, { a: { size: 1 } }, { b: { size: 2 } }],
  ])("replaces the stored form of %s that has all stored data", async (_, part, data, next) => {
    const shared = new SharedValue(client, await store({ part: data }), { schema: z.object({ part }) });
    await shared.compareAndSet(await shared.get(), { part: next });
    expect(await storedAt(shared.path)).toEqual({ part: next });
  });

  const sorted = z
    .array(sized.extend({ weight: z.number().default(1) }))
    .transform((all) => all.toSorted((a, b) => a.size - b.size));
  const items = [1, 2, 3].map((size) => ({ size, weight: 1 }));
  const coerced = z.object({ on: z.coerce.boolean(), at: z.coerce.date(), n: z.number() });
  const at = new Date("2027-01-01");
  class Tag {
    readonly #text: string;
    constructor(text: string) {
      this.#text = text;
    }
    toJSON(): string {
      return this.#text;
    }
  }
  const tagged = z.object({ tag: z.string().transform((text) => new Tag(text)), n: z.number() });

  test.each<[string, z.ZodType, unknown, unknown]>([
    ["a sorted list whose items have a default", sorted, [{ size: 2 }, { size: 1 }], items],
    ["an object with coerced values", coerced, { on: 1, at: "2027-01-01", n: 1 }, { on: true, at, n: 2 }],
    ["an object with a new instance for the stored text", tagged, { tag: "a", n: 1 }, { tag: new Tag("a"), n: 2 }],
    ["a list that the schema joins", z.array(z.string()).transform((all) => all.join(";")), ["a", "b"], ["c"]],
  ])("accepts a change of %s, which hides no data", async (_, part, data, next) => {
    const shared = new SharedValue(client, await store({ part: data }), { schema: z.object({ part }) });
    await shared.compareAndSet(await shared.get(), { part: next });
    expect(await storedAt(shared.path)).toEqual(JSON.parse(JSON.stringify({ part: next })));
  });

  test("replaces them if the value has them", async () => {
    const shared = new SharedValue(client, await store({ ttl: 5, added: 1 }), { schema: z.object({ ttl: seconds }) });
    const next = { ttl: 6, added: 2 };
    await shared.compareAndSet(await shared.get(), next);
    expect(await storedAt(shared.path)).toEqual(next);
  });
});

describe.each([undefined, 5])("set() with the version of the default (history: %s)", (history) => {
  test.each(["missing", "empty"])("succeeds for one of two watchers if the znode is %s", async (state) => {
    const path = newPath();
    if (state === "empty") await client.create(path, "");
    const configs = await Promise.all([0, 1].map(() => ConfigWatcher.open(client, path, { default: -1, history })));
    const results = await Promise.allSettled(configs.map((config, at) => config.set(at, { version: config.version })));
    expect(results.filter(({ status }) => status === "rejected")).toMatchObject([{ reason: { code: "BAD_VERSION" } }]);
    expect(await storedAt(path)).toBe(results.findIndex(({ status }) => status === "fulfilled"));
  });
});

test("edit() accepts a spread of the draft if the schema changes the type of another key", async () => {
  const schema = z.object({ on: z.boolean(), hosts: z.string().transform((list) => list.split(",")) });
  const path = await store({ on: false, hosts: "a,b" });
  await using config = await ConfigWatcher.open(client, path, { schema });
  await config.edit((draft) => ({ ...draft, on: true }));
  await new SharedValue(client, path, { schema }).edit((draft) => ({ ...draft, on: !draft.on }));
  expect(await storedAt(path)).toEqual({ on: false, hosts: "a,b" });
});

test("a SharedValue without a schema has the type of the value's JSON form", async () => {
  type Job = { at: Date };
  const path = newPath();
  const { value } = await new SharedValue<Job>(client, path).set({ at: new Date(0) });
  expectTypeOf(value.at).toEqualTypeOf<string>();
  expect(value.at).toBe("1970-01-01T00:00:00.000Z");
  const options: SharedValueOptions<Job> = {};
  expectTypeOf((await new SharedValue(client, path, options).get()).value.at).toEqualTypeOf<Date | string>();
  const schema = z.object({ at: z.coerce.date() });
  expectTypeOf((await new SharedValue(client, path, { schema }).get()).value.at).toEqualTypeOf<Date>();
});
