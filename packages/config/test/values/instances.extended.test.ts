import { createSecretKey } from "node:crypto";
import { createRequire } from "node:module";
import { BlockList } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { type Change, updated } from "../support/updated.ts";

const { Range } = createRequire(import.meta.url)("semver") as { Range: new (text: string) => object };

/** Fills a cache on first use, as luxon's DateTime does. */
class Lazy {
  readonly text: string;
  cache: string | null = null;
  constructor(text: string) {
    this.text = text;
  }
  get range(): string {
    return (this.cache ??= this.text);
  }
  toJSON(): string {
    return this.text;
  }
}
class Private {
  readonly #text: string;
  constructor(text: string) {
    this.#text = text;
  }
  get range(): string {
    return this.#text;
  }
}
class PartlyPrivate extends Private {
  readonly kind = "secret";
}
class Redacted extends Private {
  toJSON(): string {
    return "redacted";
  }
}

type Parse = (text: string) => object;
const schemaOf = (parse: Parse) => z.object({ limit: z.number(), item: z.string().transform(parse) });
const use = (item: object): void => void Reflect.get(item, "range");

async function watcherOf<Schema extends z.ZodType>(schema: Schema, document: unknown = { limit: 1, item: "1" }) {
  const client = await (await zookeeperForTest()).open();
  await client.create("/app", JSON.stringify(document));
  const config = await ConfigWatcher.open(client, "/app", { schema });
  onTestFinished(() => config.close());
  const stored = async (): Promise<unknown> =>
    JSON.parse(Buffer.from((await client.get("/app")).data ?? []).toString());
  return { config, stored };
}

/** The keys that a tree reports after a change of `limit`, and then of `item`. */
async function reportedKeys(schema: z.ZodType<object>, onItem: (item: object) => void = use): Promise<string[]> {
  const client = await (await zookeeperForTest()).open();
  await client.create("/app", '{"limit": 1, "item": "1"}');
  await using tree = await ConfigTree.open(client, "/app", { schema });
  const reported: string[] = [];
  tree.on("change", ({ changes }) => reported.push(changes.map(({ path }) => path).join()));
  for (const item of ["1", "2"]) {
    for (const value of Object.values(tree.value)) onItem(Object(value) as object);
    const { mzxid } = await client.set("/app", JSON.stringify({ limit: 2, item }));
    await eventually(() => tree.version.mzxid === mzxid);
  }
  return reported;
}

describe.each<[string, Parse]>([
  ["a semver Range", (text) => new Range(text)],
  ["a lazy instance with toJSON()", (text) => new Lazy(text)],
  ["an instance with public and private fields", (text) => new PartlyPrivate(text)],
  ["an instance with a constant toJSON()", (text) => new Redacted(text)],
  ["a URL", (text) => new URL(`http://a/${text}`)],
  ["URLSearchParams", (text) => new URLSearchParams(text)],
  ["a RegExp", (text) => new RegExp(text)],
  ["a Date", (text) => new Date(Number(text))],
  ["a Map of instances", (text) => new Map([["a", new Range(text)]])],
  ["a Set", (text) => new Set(text)],
  ["a Buffer", (text) => Buffer.from(text)],
  ["a Float64Array", (text) => Float64Array.of(Number(text))],
])("with %s that the application has used", (_, parse) => {
  test("a tree reports the key only when it changes", async () => {
    expect(await reportedKeys(schemaOf(parse))).toEqual(["limit", "item"]);
  });

  test("update() of another key preserves the stored text", async () => {
    const { config, stored } = await watcherOf(schemaOf(parse));
    await config.update((draft) => void draft.limit++);
    await config.update((draft) => {
      use(draft.item);
      draft.limit++;
    });
    use(config.value.item);
    await config.update(({ limit }) => ({ ...config.value, limit: limit + 1 }) as never);
    expect(await stored()).toEqual({ limit: 4, item: "1" });
  });
});

test.each([Range, Lazy, Private])("update() and a tree call no getter of %o", async (Class) => {
  const getter = vi.spyOn(Class.prototype as { range: string }, "range", "get");
  onTestFinished(() => getter.mockRestore());
  const schema = schemaOf((text) => new Class(text));
  await reportedKeys(schema, () => {});
  await (await watcherOf(schema)).config.update((draft) => void draft.limit++);
  expect(getter).not.toHaveBeenCalled();
});

test.each([
  [RegExp, "limit"],
  [URLSearchParams, "limit"],
  [Range, "limit,renamed"],
  [PartlyPrivate, "limit,renamed"],
])("a tree reports a change of %o under a key that the schema renames", async (Class, first) => {
  const schema = schemaOf((text) => new Class(text)).transform(({ limit, item }) => ({ limit, renamed: item }));
  expect(await reportedKeys(schema)).toEqual([first, "renamed"]);
});

test.each([Range, Private])("a tree reports a change of %o that the schema derives from another key", async (Class) => {
  const schema = z.object({ limit: z.number() }).transform(({ limit }) => ({ item: new Class(String(limit)) }));
  expect((await reportedKeys(schema))[0]).toBe("item");
});

test.each([Range, Private, PartlyPrivate])(
  "update() rejects a new %o, which has no toJSON(), and moves the stored text of an old one",
  async (Class) => {
    const { config, stored } = await watcherOf(z.array(z.string().transform((text) => new Class(text))), ["1", "2"]);
    const invalid = { code: "CONFIG_INVALID" };
    await expect(config.update((draft) => void (draft[0] = new Class("3")))).rejects.toMatchObject(invalid);
    await config.update((draft) => draft.toReversed() as never);
    expect(await stored()).toEqual(["2", "1"]);
  },
);

test("update() rejects a field that the callback adds to an instance, even if toString() omits it", async () => {
  class Endpoint {
    port: number | undefined;
    toString(): string {
      return "endpoint";
    }
  }
  const endpoint = z.object({ port: z.number().optional() }).transform((data) => Object.assign(new Endpoint(), data));
  const schema = z.object({ endpoint, range: z.string().transform((text) => new Range(text)) });
  const { config, stored } = await watcherOf(schema, { endpoint: {}, range: "1" });
  await expect(config.update((draft) => void (draft.endpoint.port = 80))).rejects.toThrow("edit()");
  expect(await stored()).toEqual({ endpoint: {}, range: "1" });
});

test("update() removes the right item from a list of instances with the same toJSON()", async () => {
  const { config, stored } = await watcherOf(z.array(z.string().transform((text) => new Redacted(text))), ["1", "2"]);
  await config.update((draft) => void draft.shift());
  expect(await stored()).toEqual(["2"]);
});

test("a tree reports a rotated KeyObject under a key that the schema renames", async () => {
  const stored = schemaOf((text) => createSecretKey(Buffer.from(text)));
  const schema = stored.transform(({ limit, item }) => ({ limit, renamed: item }));
  expect(await reportedKeys(schema)).toEqual(["limit", "renamed"]);
});

class Login {
  readonly scheme = "basic";
}
const passwords = new WeakMap<object, string>();
/** What compilers make of a private field below ES2022. */
class Compiled extends Login {
  constructor(text: string) {
    super();
    passwords.set(this, text);
  }
}
class Masked extends Compiled {
  override toString(): string {
    return "***";
  }
}
function blockListOf(text: string): BlockList {
  const list = new BlockList();
  list.addAddress(`192.0.2.${text}`);
  return list;
}

describe.each<[string, Parse]>([
  ["a private field", (text) => new PartlyPrivate(text)],
  ["a WeakMap", (text) => new Compiled(text)],
  ["a closure", (text) => Object.assign(new Login(), { read: () => text })],
  ["a non-enumerable key", (value) => Object.defineProperty(new Login(), "password", { value })],
  ["a symbol key", (value) => Object.defineProperty(new Login(), Symbol.for("password"), { value })],
  ["a native object", blockListOf],
  ["a field that toJSON() redacts", (text) => new Redacted(text)],
  ["a field that toString() redacts", (text) => new Masked(text)],
])("with state in %s", (_, parse) => {
  const stored = z.object({ limit: z.number(), item: z.string() });
  const item = z.string().transform(parse);

  test.each<[string, (instance: object) => object]>([
    ["renamed", (renamed) => ({ renamed })],
    ["outer,inner", (inner) => ({ outer: { inner } })],
    ["list", (instance) => ({ list: [instance] })],
    ["map", (instance) => ({ map: new Map([["a", instance]]) })],
    ["limit", (limit) => ({ limit })],
  ])("a tree reports an instance that the schema moves to the path %s", async (path, place) => {
    expect(await reportedKeys(stored.transform((data) => place(parse(data.item))))).toEqual([path, path]);
  });

  test("a tree reports no instance if the same data is stored again", async () => {
    const client = await (await zookeeperForTest()).open();
    await client.create("/app", '{"limit": 1, "item": "1"}');
    const schema = stored.transform((data) => ({ renamed: parse(data.item) }));
    await using tree = await ConfigTree.open(client, "/app", { schema });
    const onChange = vi.fn();
    tree.on("change", onChange);
    const { mzxid } = await client.set("/app", '{"item": "1", "limit": 1}');
    await eventually(() => tree.version.mzxid === mzxid);
    expect(onChange).not.toHaveBeenCalled();
  });

  const pair = z.object({ a: item, b: item });
  const schema = z.object({
    limit: z.number(),
    pair,
    list: z.array(item),
    map: pair.transform((both) => new Map(Object.entries(both))),
    renamed: pair.transform(({ a, b }) => ({ x: a, y: b })),
    outer: pair.transform((both) => Object.assign(new Login(), both)),
  });
  const both = { a: "1", b: "2" };
  const text = JSON.stringify({ limit: 0, pair: both, list: ["1", "2"], map: both, renamed: both, outer: both });

  test.each<[string, Change]>([
    ["assigned", (draft) => void (draft.pair.a = parse("3"))],
    ["assigned in a map", (draft) => void draft.map.set("a", parse("3"))],
    ["assigned in another instance", (draft) => void (draft.outer.a = parse("3"))],
    ["assigned to a renamed key", (draft) => void (draft.renamed.x = parse("3"))],
    ["swapped between renamed keys", (draft) => void (draft.renamed = { x: draft.renamed.y, y: draft.renamed.x })],
  ])("update() rejects an instance that it cannot store and that was %s", async (__, change) => {
    await expect(updated("json", text, change, schema)).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  });

  test("update() moves the stored text with an instance", async () => {
    const moved = await updated("json", text, (draft) => void (draft.pair.a = draft.pair.b), schema);
    expect(moved).toBe(text.replace('"a":"1"', '"a":"2"'));
    const swapped = await updated("json", text, (draft) => void (draft.list = draft.list.toReversed()), schema);
    expect(swapped).toBe(text.replace('["1","2"]', '["2","1"]'));
  });

  test("update() preserves the instances that the callback leaves alone", async () => {
    expect(await updated("json", text, () => {}, schema)).toBeUndefined();
    expect(await updated("json", text, (draft) => void draft.limit++, schema)).toBe(text.replace("0", "1"));
    expect(await updated("json", text, (draft) => void draft.list.shift(), schema)).toBe(text.replace('["1",', "["));
  });
});

test("a tree reports an instance if the schema overwrites its input", async () => {
  const schema = z
    .custom<{ item: unknown }>()
    .transform((data) => Object.assign(data, { item: new Compiled(String(data.item)) }));
  expect(await reportedKeys(schema)).toEqual(["limit", "item"]);
});

test("a tree reports a codec's instance only if its znode changes", async () => {
  const client = await (await zookeeperForTest()).open();
  for (const name of ["a", "b"]) await client.create(`/app/${name}`, "1", { parents: true });
  const codec = { decode: (data: Uint8Array) => new Compiled(data.join()), encode: String };
  await using tree = await ConfigTree.open(client, "/app", { codec });
  const paths: unknown[] = [];
  tree.on("change", ({ changes }) => paths.push(...changes.map(({ path }) => path)));
  const { mzxid } = await client.set("/app/b", "2");
  await eventually(() => tree.version.mzxid === mzxid);
  expect(paths).toEqual([["b"]]);
});

test("update() rejects a new instance, even if it looks like the one that it replaces", async () => {
  const schema = z.array(z.string().transform((text) => new Lazy(text)));
  await expect(updated("json", '["1"]', () => [new Lazy("1")], schema)).rejects.toThrow("edit()");
});

test("a tree reports a nested instance without stored data, if the schema masks its source", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/app", '{"db": {"port": 1}, "password": "1"}');
  const schema = z
    .object({ db: z.object({ port: z.number() }), password: z.string() })
    .transform(({ db, password }) => ({ db: { ...db, login: new Compiled(password) }, password: "***" }));
  await using tree = await ConfigTree.open(client, "/app", { schema });
  const paths: unknown[] = [];
  tree.on("change", ({ changes }) => paths.push(...changes.map(({ path }) => path)));
  const { mzxid } = await client.set("/app", '{"db": {"port": 1}, "password": "2"}');
  await eventually(() => tree.version.mzxid === mzxid);
  expect(paths).toEqual([["db", "login"]]);
});

test("update() rejects the stored form in place of an instance", async () => {
  const schema = z.object({ list: z.array(z.string().transform((text) => new Compiled(text))) });
  const change: Change = (draft) => void (draft.list[0] = "3");
  await expect(updated("json", '{"list":["1","2"]}', change, schema)).rejects.toThrow("edit()");
});

test("update() rejects a shorter list of new redacted instances, and does not recommend set()", async () => {
  const schema = z.array(z.string().transform((text) => new Redacted(text)));
  await expect(updated("json", '["1","2"]', () => [new Redacted("1")], schema)).rejects.toThrow(
    /change the stored form with edit\(\): .*is an instance/,
  );
});
