import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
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

class Password {
  readonly #text: string;
  constructor(text: string) {
    this.#text = text;
  }
  reveal(): string {
    return this.#text;
  }
  toJSON(): string {
    return "***";
  }
}

const seconds = z.number().transform((value) => value * 1_000);
const unlimited = (limit: z.ZodType): z.ZodType => limit.transform((value) => value ?? undefined);
const password = z.string().transform((text) => new Password(text));
const url = z.string().transform((text) => new URL(text));

describe.each<[string, (path: string, schema: z.ZodType<object>) => Promise<unknown>]>([
  [
    "set() of a configuration",
    async (path, schema) => {
      await using config = await ConfigWatcher.open(client, path, { schema });
      return await config.set({ ...config.value, pool: 2 });
    },
  ],
  [
    "set() of a shared value",
    async (path, schema) => {
      const shared = new SharedValue(client, path, { schema });
      return shared.set({ ...(await shared.get()).value, pool: 2 });
    },
  ],
  [
    "compareAndSet()",
    async (path, schema) => {
      const shared = new SharedValue(client, path, { schema });
      const seen = await shared.get();
      return shared.compareAndSet(seen, { ...seen.value, pool: 2 });
    },
  ],
])("%s with the value that was read", (_, writeBack) => {
  async function run(field: z.ZodType, key: unknown): Promise<{ error: unknown; stored: unknown }> {
    const path = `/value-${count++}`;
    await client.create(path, JSON.stringify({ key, pool: 1 }));
    const error = await writeBack(path, z.object({ key: field, pool: z.number() })).then(
      () => undefined,
      ({ message }: Error) => message,
    );
    return { error, stored: JSON.parse(Buffer.from((await client.get(path)).data ?? []).toString()) };
  }

  test.each<[string, z.ZodType, unknown]>([
    ["a converted number", seconds, 5],
    [
      "a null that became undefined and would be read as the default",
      unlimited(z.number().nullable().default(5)),
      null,
    ],
    ["a converted number in a list", z.array(z.object({ ttl: seconds })), [{ ttl: 5 }]],
    ["a list whose output overlaps its stored items", z.array(seconds), [1, 1_000]],
    ["a wrapped password that is the schema's default", z.string().default("example").pipe(password), undefined],
    ["a resolved placeholder", z.string().transform((text) => text.replace("$PASSWORD", "example")), "a:$PASSWORD"],
    [
      "a resolved placeholder in a list with a number",
      z.array(z.coerce.string().transform((text) => text.replace("$PASSWORD", "example"))),
      [80, "$PASSWORD"],
    ],
  ])("rejects %s and names edit()", async (_name, field, key) => {
    expect(await run(field, key)).toEqual({ error: expect.stringMatching(/key.*edit\(\)/), stored: { key, pool: 1 } });
  });

  test.each<[string, z.ZodType, unknown, unknown]>([
    ["a wrapped password as its text", password, "example", "example"],
    [
      "a reversed list of passwords as its text",
      z.array(password).transform((list) => list.toReversed()),
      ["a", "b"],
      ["a", "b"],
    ],
    ["a normalized string", z.string().trim().toLowerCase(), " Info ", "info"],
    ["a coerced number", z.coerce.number(), "80", 80],
    ["a coerced string", z.coerce.string(), 80, "80"],
    ["a URL", url, "http://a/", "http://a/"],
    ["a sorted list", z.array(z.number()).transform((list) => list.toSorted((a, b) => a - b)), [2, 1], [1, 2]],
  ])("stores %s", async (_name, field, before, key) => {
    expect(await run(field, before)).toEqual({ error: undefined, stored: { key, pool: 2 } });
  });
});

const storedAt = async (path: string): Promise<unknown> =>
  JSON.parse(Buffer.from((await client.get(path)).data ?? []).toString());

test.each(["invalid", "deleted"])("set() rejects the last valid output if the znode is %s", async (state) => {
  const path = `/value-${count++}`;
  await client.create(path, '{"ttl":5}');
  const shared = new SharedValue(client, path, { schema: z.object({ ttl: seconds }) });
  const { value } = await shared.get();
  await (state === "deleted" ? client.delete(path) : client.set(path, "{"));
  await expect(shared.set({ ...value })).rejects.toThrow(/ttl.*edit\(\)/);
  await shared.set({ ttl: 6 });
  expect(await storedAt(path)).toEqual({ ttl: 6 });
});

test("set() drops a null that became undefined if readers get undefined again", async () => {
  await client.create("/unlimited", '{"limit":null,"pool":1}');
  const schema: z.ZodType<object> = z.object({ limit: unlimited(z.number().nullish()), pool: z.number() });
  const shared = new SharedValue(client, "/unlimited", { schema });
  await shared.set({ ...(await shared.get()).value, pool: 2 });
  expect(await storedAt("/unlimited")).toEqual({ pool: 2 });
});

test("a password in the result of a write is written as its text", async () => {
  const schema: z.ZodType<object> = z.object({ key: password, pool: z.number() });
  const shared = new SharedValue(client, "/chain", { schema });
  const first = await shared.set({ key: "example", pool: 1 });
  const { current } = await shared.compareAndSet(first, { ...first.value, pool: 2 });
  await shared.set({ ...current.value, pool: 3 });
  expect(await storedAt("/chain")).toEqual({ key: "example", pool: 3 });
});

test("set() rejects a changed list of passwords", async () => {
  await client.create("/list", '["a","b"]');
  const shared = new SharedValue<Password[], unknown>(client, "/list", { schema: z.array(password) });
  const { value } = await shared.get();
  await expect(shared.set([value[0], value[0]])).rejects.toThrow("edit()");
  expect(await storedAt("/list")).toEqual(["a", "b"]);
});

test("compareAndSet() ignores a mutation after the call", async () => {
  const shared = new SharedValue(client, "/mutated", { initial: { n: 0 } });
  const next = { n: 1 };
  const swap = shared.compareAndSet(await shared.get(), next);
  next.n = 2;
  await swap;
  expect(await storedAt("/mutated")).toEqual({ n: 1 });
});

test("each reader of a configuration gets its own URL and URLSearchParams", async () => {
  await client.create("/urls", '{"api":"http://a/","query":"a=1"}');
  const schema = z.object({ api: url, query: z.string().transform((text) => new URLSearchParams(text)) });
  await using config = await ConfigWatcher.open(client, "/urls", { schema });
  config.value.api.pathname = "/users/7";
  config.value.query.set("a", "2");
  expect([config.value.api.href, String(config.value.query)]).toEqual(["http://a/", "a=1"]);
});
