import { createSecretKey } from "node:crypto";
import { createRequire } from "node:module";
import { BlockList } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { edited } from "../support/edited.ts";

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

  test("edit() of another key preserves the stored text", async () => {
    const { config, stored } = await watcherOf(schemaOf(parse));
    await config.edit((draft) => void draft.limit++);
    use(config.value.item);
    await config.edit((draft, current) => {
      use(current.item);
      draft.limit++;
    });
    expect(await stored()).toEqual({ limit: 3, item: "1" });
  });
});

test.each([Range, Lazy, Private])("edit() and a tree call no getter of %o", async (Class) => {
  const getter = vi.spyOn(Class.prototype as { range: string }, "range", "get");
  onTestFinished(() => getter.mockRestore());
  const schema = schemaOf((text) => new Class(text));
  await reportedKeys(schema, () => {});
  await (await watcherOf(schema)).config.edit((draft) => void draft.limit++);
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

test.each([Range, Private, PartlyPrivate])("edit() rejects a %o in the place of its stored string", async (Class) => {
  const { config, stored } = await watcherOf(z.array(z.string().transform((text) => new Class(text))), ["1", "2"]);
  const editing = config.edit((draft) => void (draft[0] = new Class("3") as never));
  await expect(editing).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  expect(await stored()).toEqual(["1", "2"]);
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

  test("edit() moves and keeps the stored strings of instances", async () => {
    const [text, schema] = ['["1","2"]', z.array(item)];
    expect(await edited("json", text, () => {}, schema)).toBeUndefined();
    expect(await edited("json", text, (draft) => draft.toReversed(), schema)).toBe('["2","1"]');
    expect(await edited("json", text, (draft) => void draft.shift(), schema)).toBe('["2"]');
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
