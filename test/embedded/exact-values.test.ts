import { ConfigTree, ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { Queue, SharedValue } from "@quorate/sync";
import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { zookeeperForTest } from "../support/zookeeper.ts";

let client: Client;

beforeEach(async () => {
  client = await (await zookeeperForTest()).open({ logger: false });
});

const id = 9007199254740993n;
const stored = async (): Promise<string> => Buffer.from((await client.get("/app")).data ?? []).toString();
const instance = { name: "orders", address: "127.0.0.1", port: 1 };
type Fields = Record<string, unknown>;

describe.for(["json", "yaml"] as const)("an integer beyond 2^53 in %s", (codec) => {
  test("is a bigint without a schema, unless a number has the same digits", async () => {
    await client.create("/app", `{"s": "\\" ${id}", "ids": [-${id}], "own": ${2 ** 60}, "f": ${id}.0, "e": 1e18}`);
    const value = { s: `" ${id}`, ids: [-id], own: 2 ** 60, f: 2 ** 53, e: 1e18 };
    await using config = await ConfigWatcher.open(client, "/app", { codec });
    await using tree = await ConfigTree.open(client, "/app", { codec });
    expect([config.value, tree.value]).toEqual([value, value]);
  });

  test("reaches a schema as a bigint, and as a number where the schema rejects that", async () => {
    await client.create("/app", `{"a": ${id}, "b": ${2 ** 60}, "c": ${id}, "d": {"id": ${id}, "max": ${id}}}`);
    const d = z.union([z.null(), z.object({ id: z.coerce.string(), max: z.number() })]);
    const schema = z.object({ a: z.coerce.string(), b: z.coerce.bigint(), c: z.number(), d });
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema });
    expect(config.value).toEqual({ a: `${id}`, b: 1152921504606847000n, c: 2 ** 53, d: { id: `${id}`, max: 2 ** 53 } });
  });

  test.for([undefined, z.looseObject({})])("survives edit() and set() (case %#)", async (schema) => {
    await client.create("/app", `{"id": ${id}, "n": 0}`);
    await using config = await ConfigWatcher.open(client, "/app", {
      codec,
      schema: schema as z.ZodType<Fields, Fields>,
    });
    await config.edit((draft) => void (draft["n"] = 1));
    await config.edit((draft) => void (draft["ids"] = [draft["id"], 10 ** 18]));
    expect((await stored()).match(/\d+/g)).toEqual([`${id}`, "1", `${id}`, `${10n ** 18n}`]);
    await config.set({ ...config.value, n: 2 });
    expect((await stored()).match(/\d+/g)).toEqual([`${id}`, "2", `${id}`, `${10n ** 18n}`]);
  });

  test.for<[string, z.ZodType, unknown]>([
    ["z.unknown()", z.unknown(), 1.7e18],
    ["z.any() and a random default", z.object({ n: z.any(), r: z.number().default(Math.random) }), undefined],
    ["z.bigint()", z.bigint(), 1_700_000_000_000_000_000n],
    ["a union of bigint and number", z.union([z.bigint(), z.number()]), 1_700_000_000_000_000_000n],
    ["a union that also has string", z.union([z.string(), z.number(), z.bigint()]), 1_700_000_000_000_000_000n],
  ])("keeps its type beside an id, under %s", async ([, part, expected]) => {
    const at = expected === undefined ? '{"n": 1700000000000000000}' : 1.7e18;
    await client.create("/app", `{"id": ${2 ** 60}, "at": ${at}, "rest": {"a": ${2 ** 60}, "b": ${id}}}`);
    const rest = z.record(z.string(), z.unknown()).transform((fields) => new Map(Object.entries(fields)));
    const schema = z.object({ id: z.coerce.bigint(), at: part, rest });
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema });
    expect(config.value).toEqual({
      id: 1152921504606847000n,
      at: expected ?? { n: 1.7e18, r: expect.any(Number) },
      rest: new Map<string, unknown>([
        ["a", 2 ** 60],
        ["b", id],
      ]),
    });
  });

  test("keeps its digits if the schema turns a string or a number into a string", async () => {
    await client.create("/app", `{"id": ${id}, "max": ${id}}`);
    const text = z.union([z.string(), z.number()]).transform((given) => `user-${given}`);
    const schema = z.object({ id: text, max: z.number().transform((max) => max / 2) });
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema });
    expect(config.value).toEqual({ id: `user-${id}`, max: 2 ** 52 });
  });

  test.for<[string, z.ZodType]>([
    ["a bigint's refinement rejects it", z.coerce.bigint().refine((given) => given !== id)],
    ["a string's refinement rejects it", z.coerce.string().endsWith("2")],
    ["an open part's refinement rejects it", z.unknown().refine((given) => given !== id)],
    ["the schema would make a bigint of its rounding", z.number().transform(BigInt)],
  ])("is invalid if %s", async ([, part]) => {
    await client.create("/app", `{"id": ${id}, "max": ${id + 10n}}`);
    const opening = ConfigWatcher.open(client, "/app", { codec, schema: z.object({ id: part, max: z.number() }) });
    await expect(opening).rejects.toMatchObject({ code: "CONFIG_INVALID", issues: [{ path: ["id"] }] });
  });

  test("edit() stores the neighbour of an id that a number prints", async () => {
    await client.create("/app", '{"id": 1700000000000000300}');
    const schema = z.object({ id: z.coerce.bigint() });
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema });
    await config.edit((draft) => void (draft.id = 1700000000000000301n));
    expect(await stored()).toBe('{"id": 1700000000000000301}');
  });

  test.for([1700000000000000297n, 9007199254740990n])("edit() increments %o without a gap", async (start) => {
    await client.create("/app", `{"id": ${start}}`);
    const schema = z.object({ id: z.coerce.bigint() });
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema });
    for (let count = 0; count < 6; count++) await config.edit((draft, current) => void (draft.id = current.id + 1n));
    expect(await stored()).toBe(`{"id": ${start + 6n}}`);
  });

  test("edit() stores a bigint that rounds to the number in an open part", async () => {
    await client.create("/app", '{"id": 1700000000000000300}');
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema: z.object({ id: z.unknown() }) });
    await config.edit((draft) => void (draft.id = 1700000000000000301n));
    expect(await stored()).toBe('{"id": 1700000000000000301}');
  });

  test("edit() stores a bigint in a missing znode if the schema reads it back", async () => {
    const schema = z.object({ id: z.coerce.bigint(), max: z.coerce.bigint() });
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema, default: { id: 1, max: 10n } });
    await config.edit((draft) => void (draft.id = 2n));
    expect(config.value).toEqual({ id: 2n, max: 10n });
  });

  test("makes set() reject its rounded number", async () => {
    await client.create("/app", `{"id": ${id}}`);
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema: z.object({ id: z.number() }) });
    await expect(config.set({ ...config.value })).rejects.toThrow("id: is the rounding of a stored integer");
    expect(await stored()).toBe(`{"id": ${id}}`);
  });
});

test("a shared value, a queue item and a payload keep the digits of a bigint with a schema", async () => {
  const schema = z.looseObject({ id: z.coerce.bigint() });
  const value = { id, text: "bigint0:1" };
  const shared = new SharedValue(client, "/app", { schema });
  await shared.set(value);
  await shared.edit((draft) => void (draft["n"] = 1));
  expect((await stored()).replaceAll(" ", "")).toBe(`{"id":${id},"text":"bigint0:1","n":1}`);
  const queue = new Queue(client, "/queue", { schema });
  await queue.put(value);
  expect((await queue.take()).value).toEqual(value);
  await using registration = await new ServiceRegistry(client, { schema }).register({ ...instance, payload: value });
  expect(registration.instance.payload).toEqual(value);
  expect(Buffer.from((await client.get(registration.instance.path)).data ?? []).toString()).toContain(`"id":${id}`);
});

class Order {
  readonly id: unknown;
  constructor(given: unknown) {
    this.id = given;
  }
}

type Write = (value: Fields) => Promise<unknown>;
const texts = { json: '{"n":1}', yaml: "n: 1", toml: "n = 1", properties: "n=1" } as const;
const remedy = /id: is a bigint.*String\(\).*z\.coerce\.bigint\(\)/;

describe.for<[string, Write]>([
  ...(["json", "yaml", "toml", "properties"] as const).flatMap((codec): [string, Write][] => {
    const open = async (): Promise<ConfigWatcher> => {
      await client.create("/app", texts[codec]);
      return ConfigWatcher.open(client, "/app", { codec }) as Promise<ConfigWatcher>;
    };
    return [
      [`set() in ${codec}`, async (value) => (await open()).set(value)],
      [
        `edit() in ${codec}`,
        async (value) => (await open()).edit((draft) => void Object.assign(draft as object, value)),
      ],
      [`a default in ${codec}`, (value) => ConfigWatcher.open(client, "/app", { codec, default: value as never })],
    ];
  }),
  ["SharedValue.set()", (value) => new SharedValue(client, "/app").set(value)],
  ["SharedValue.edit()", (value) => new SharedValue<Fields>(client, "/app", { initial: {} }).edit(() => value)],
  ["an initial value", (initial) => new SharedValue(client, "/app", { initial }).get()],
  ["put()", (value) => new Queue(client, "/queue").put(value)],
  ["putMany()", (value) => new Queue(client, "/queue").putMany([1, value])],
  ["register()", (payload) => new ServiceRegistry(client).register({ ...instance, payload })],
  [
    "a registration's update()",
    async (payload) => (await new ServiceRegistry(client).register(instance)).update({ payload }),
  ],
])("without a schema, %s", ([, write]) => {
  test.for([5n, 1234567890123456800n, id])("rejects %o, and names the remedies", async (given) => {
    await expect(write({ id: given })).rejects.toThrow(remedy);
  });
});

describe("without a schema", () => {
  test.for([new Order(id), { toJSON: () => ({ id }) }])("set() and edit() reject a bigint in %o", async (order) => {
    await client.create("/app", '{ "n": 1 }');
    const shared = new SharedValue<Fields>(client, "/app");
    await expect(shared.set({ order })).rejects.toThrow(remedy);
    await expect(shared.edit((draft) => void (draft["order"] = order))).rejects.toThrow(remedy);
  });

  test.for([5n, id])("a tree delivers %o from its default, which is never encoded", async (given) => {
    await using tree = await ConfigTree.open(client, "/app", { default: { id: given } });
    expect(tree.value).toEqual({ id: given });
  });

  test("put() stores the string that toJSON() makes of a bigint", async () => {
    const queue = new Queue(client, "/queue");
    await queue.put({ id, toJSON: () => String(id) });
    expect((await queue.take()).value).toBe(String(id));
  });

  test("edit() keeps a stored integer that it moves, and rejects its successor", async () => {
    await client.create("/app", `{"id":${id}}`);
    const shared = new SharedValue<Fields>(client, "/app");
    await expect(shared.edit((draft) => void (draft["id"] = id + 2n))).rejects.toThrow(remedy);
    await shared.edit((draft) => ({ ids: [draft["id"]] }));
    expect((await shared.get()).value).toEqual({ ids: [id] });
  });

  test("set() accepts a stored integer, and rejects its successor", async () => {
    await client.create("/app", `{"id":${id}}`);
    const shared = new SharedValue<Fields>(client, "/app");
    await expect(shared.set({ id: id + 2n })).rejects.toThrow(remedy);
    await shared.set({ ...(await shared.get()).value, n: 1 });
    expect(await stored()).toBe(`{"id":${id},"n":1}`);
  });
});

class Token {
  readonly #text = "secret";
  read(): string {
    return this.#text;
  }
}

type Options = { readonly schema?: z.ZodType | undefined };

/** Each function writes a value, and returns what a reader gets. */
describe.for<[string, (value: unknown, options: Options) => Promise<unknown>]>([
  ...(["json", "yaml"] as const).map((codec): [string, (value: unknown, options: Options) => Promise<unknown>] => [
    `a configuration in ${codec}`,
    async (value, options) => {
      await client.create("/app", '{"list":[]}');
      await using config = await ConfigWatcher.open(client, "/app", { codec, ...options });
      await config.set(value);
      return config.value;
    },
  ]),
  [
    "a default",
    async (value, options) => {
      await using config = await ConfigWatcher.open(client, "/app", { default: value, ...options });
      return config.value;
    },
  ],
  ["a shared value", async (value, options) => (await new SharedValue(client, "/app", options).set(value)).value],
  [
    "a job",
    async (value, options) => {
      const queue = new Queue(client, "/queue", options);
      await queue.put(value);
      return (await queue.list())[0]?.value;
    },
  ],
  [
    "a payload",
    async (payload, options) => {
      const registry = new ServiceRegistry(client, options);
      await registry.register({ ...instance, payload });
      await using view = await registry.discover(instance.name);
      return view.pick()?.payload;
    },
  ],
])("a write of %s", ([name, write]) => {
  const around = (part: z.ZodType): Options => ({ schema: z.object({ list: z.array(z.object({ part })) }) });
  const lostInJson: [unknown, string][] = [
    [new Map([[1, 2]]), "is a Map or a Set"],
    [Object.assign(new Set([1]), { name: "ids" }), "is a Map or a Set"],
    [Number.NaN, "is NaN"],
    [-Infinity, "is -Infinity"],
    [new Date(Number.NaN), "is an invalid Date"],
  ];

  describe.for([{}, around(z.unknown())])("without a conversion (case %#)", (options) => {
    test.for<[unknown, string]>([
      ...(name.endsWith("yaml") ? [] : lostInJson),
      [Promise.resolve(1), "is a promise"],
      [/a/, "is of type RegExp"],
      [new Token(), "has only private fields"],
      [new Error("failed"), "is of type Error"],
      [Object.assign(new Error("failed"), { code: "E402" }), "is of type Error"],
      [Buffer.from("PDF"), "is binary"],
      [new Uint8Array([1]), "is binary"],
      [new ArrayBuffer(1), "is of type ArrayBuffer"],
      [5n, "is a bigint"],
      [1234567890123456800n, "is a bigint"],
    ])("rejects a nested %o, and names its path", async ([part, reason]) => {
      await expect(write({ list: [{ part }] }, options)).rejects.toThrow(`list.0.part: ${reason}`);
    });

    test.for([1.7e18, 2 ** 60])("delivers %o unchanged", async (part) => {
      expect(await write({ list: [{ part }] }, options)).toEqual({ list: [{ part }] });
    });
  });

  test("rejects a bigint that the schema would round", async () => {
    await expect(write({ list: [{ part: id }] }, around(z.number()))).rejects.toThrow("list.0.part: is a bigint");
  });

  const bytes = z.union([
    z.instanceof(Buffer),
    z.object({ data: z.array(z.number()) }).transform(({ data }) => Buffer.from(data)),
  ]);

  test.for<[unknown, unknown, z.ZodType]>([
    [5n, 5n, z.coerce.bigint()],
    [5n, 5, z.coerce.number()],
    [1234567890123456800n, 1234567890123456800n, z.union([z.bigint(), z.number()])],
    [1234567890123456800n, 1234567890123456800n, z.coerce.bigint()],
    [1234567890123456800n, "1234567890123456800", z.coerce.string()],
    [Buffer.from("PDF"), Buffer.from("PDF"), bytes],
  ])("delivers %o as %o if the schema converts it", async ([part, expected, schema]) => {
    expect(await write({ list: [{ part }] }, around(schema))).toEqual({ list: [{ part: expected }] });
  });
});

test.for([new Map([[1, 2]]), Object.assign(new Error("failed"), { code: "E402" }), Buffer.from("PDF"), Number.NaN])(
  "edit() rejects a nested %o, and names its path",
  async (part) => {
    await client.create("/app", "{}");
    const change = (draft: unknown): void => void Object.assign(draft as object, { list: [{ part }] });
    await using config = await ConfigWatcher.open(client, "/app");
    await expect(config.edit(change)).rejects.toThrow("list.0.part: ");
    await expect(new SharedValue(client, "/app").edit(change)).rejects.toThrow("list.0.part: ");
    expect(await stored()).toBe("{}");
  },
);

describe.for([undefined, z.looseObject({ max: z.number() })])("a change of one key (case %#)", (given) => {
  const schema = given as z.ZodType<Fields, Fields>;

  test("edit() rejects a bigint that a reader would get as a number", async () => {
    await client.create("/app", `{"max": ${id}}`);
    await using config = await ConfigWatcher.open(client, "/app", { schema });
    for (const writer of [config, new SharedValue(client, "/app", { schema })]) {
      await expect(writer.edit((draft) => void (draft["id"] = 1234567890123456800n))).rejects.toThrow("id: ");
      await writer.edit((draft) => void (draft["n"] = 1));
    }
    expect((await stored()).match(/\d+/g)).toEqual([`${id}`, "1"]);
  });
});

test("edit() stores a bigint that the schema reads back", async () => {
  await client.create("/app", '{"id":1}');
  const shared = new SharedValue(client, "/app", { schema: z.object({ id: z.coerce.bigint() }) });
  await shared.edit((draft) => void (draft.id = 5n));
  expect((await shared.get()).value).toEqual({ id: 5n });
});

test("set() rejects a Map that the schema would rebuild from its empty form", async () => {
  const map = z.record(z.string(), z.number()).transform((fields) => new Map(Object.entries(fields)));
  const shared = new SharedValue(client, "/app", { schema: z.object({ map }) });
  await expect(shared.set({ map: new Map([["a", 1]]) as never })).rejects.toThrow("map: is a Map or a Set");
});

test("set() accepts bytes that the schema rebuilds under another key", async () => {
  const schema = z.object({ file: z.any() }).transform(({ file }) => ({ body: Buffer.from(file) }));
  const { value } = await new SharedValue(client, "/app", { schema }).set({ file: Buffer.from("PDF") });
  expect(value).toEqual({ body: Buffer.from("PDF") });
});

test("set() accepts Infinity if the schema reads null as Infinity", async () => {
  const limit = z.nullable(z.number()).transform((given) => given ?? Infinity);
  await new SharedValue(client, "/app", { schema: z.object({ limit }) }).set({ limit: Infinity });
  expect(await stored()).toBe('{"limit":null}');
});

test("set() keeps TOML's local dates and times, and writes a URL as a string", async () => {
  const text = "a = 2024-05-01\nb = 07:30:00.500\nc = 2024-05-01T07:30:00.500\n";
  await client.create("/app", text);
  await using config = await ConfigWatcher.open(client, "/app", { codec: "toml" });
  await config.set({ ...(config.value as object), url: new URL("http://a.test/") });
  expect((await stored()).trim()).toBe(`${text}url = "http://a.test/"`);
});
