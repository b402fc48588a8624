import { randomUUID } from "node:crypto";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import * as z from "zod";
import { Secret } from "../../../packages/config/test/support/secret.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
type Change = (draft: any) => unknown;

const seconds = z.number().transform((count) => count * 1_000);
const resolved = z.string().transform((name) => (name === "$db" ? "hunter2" : name));
const customJson = {
  decode: (data: Uint8Array): unknown => JSON.parse(Buffer.from(data).toString()),
  encode: (value: unknown) => JSON.stringify(value),
};
let client: Client;

beforeAll(async () => {
  client = await connect(inject("zookeeper").connectString);
});
afterAll(() => client.close());

async function store(text: string): Promise<string> {
  const path = `/edit-${randomUUID()}`;
  await client.create(path, text);
  return path;
}

const textAt = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();

describe.each([
  ["ConfigWatcher", "JSON"],
  ["ConfigWatcher", "a custom codec"],
  ["SharedValue", "JSON"],
  ["SharedValue", "a custom codec"],
])("%s.edit() with %s", (recipe, codecName) => {
  /** Returns the stored value after the edit. */
  async function edited(schema: z.ZodType, stored: unknown, change: Change): Promise<unknown> {
    const path = await store(JSON.stringify(stored));
    const options = { schema, codec: codecName === "JSON" ? ("json" as const) : customJson };
    await using config = await ConfigWatcher.open(client, path, options);
    const value = recipe === "SharedValue" ? new SharedValue(client, path, options) : config;
    await value.edit(change);
    return JSON.parse(await textAt(path));
  }

  test.each<[string, Change]>([
    ["a mutation", (d) => void d.pool++],
    ["a spread", (d) => ({ ...d, pool: 2 })],
  ])("keeps the stored form of untouched keys after %s", async (_, change) => {
    const password = z.string().transform((text) => new Secret(text));
    const schema = z.object({ timeout: seconds, key: resolved, password, pool: z.number() });
    const stored = { timeout: 5, key: "$db", password: "p", pool: 1, zone: "eu" };
    expect(await edited(schema, stored, change)).toEqual({ ...stored, pool: 2 });
  });

  test("copies the name of a secret that the schema resolves", async () => {
    const result = await edited(z.record(z.string(), resolved), { a: "$db" }, (d) => void (d.b = d.a));
    expect(result).toEqual({ a: "$db", b: "$db" });
  });

  test("stores an assignment that equals the default, and no other default", async () => {
    const schema = z.object({ db: z.object({ pool: z.number().default(4), level: z.string().default("info") }) });
    expect(await edited(schema, { db: {} }, (d) => void (d.db.pool = 4))).toEqual({ db: { pool: 4 } });
  });
});

test("SharedValue.edit() with a schema changes an instance that the codec decodes", async () => {
  const codec = {
    decode: (data: Uint8Array) => new Map(customJson.decode(data) as [string, number][]),
    encode: (map: Map<string, number>) => JSON.stringify([...map]),
  };
  const shared = new SharedValue(client, await store('[["a",1]]'), { codec, schema: z.map(z.string(), z.number()) });
  await shared.edit((draft) => void draft.set("a", 2));
  expect(await textAt(shared.path)).toBe('[["a",2]]');
});

test("SharedValue.edit() writes nothing if the callback only prints an instance that caches its text", async () => {
  class Host {
    readonly name: string;
    cache: string | undefined;
    constructor(name: string) {
      this.name = name;
    }
    toString(): string {
      return (this.cache ??= this.name);
    }
  }
  const codec = {
    decode: (data: Uint8Array) => ({ host: new Host(Buffer.from(data).toString().trim()) }),
    encode: ({ host }: { host: Host }) => host.name,
  };
  const shared = new SharedValue(client, await store("db\n"), { codec });
  await shared.edit((draft) => void draft.host.toString());
  expect(await textAt(shared.path)).toBe("db\n");
});

test.each(["9007199254740993", "0.1234567890123456789012", "1e400", "1.0"])(
  "SharedValue.edit() keeps the text of the untouched number %s",
  async (digits) => {
    const shared = new SharedValue<{ pool: number }>(client, await store(`{"x":${digits},"pool":1}`));
    await shared.edit((draft) => void draft.pool++);
    expect(await textAt(shared.path)).toBe(`{"x":${digits},"pool":2}`);
  },
);

test("SharedValue.edit() changes the stored form, starts from `initial`, and repairs an invalid value", async () => {
  const options = { schema: z.object({ timeout: seconds }), initial: { timeout: 5 } };
  const empty = new SharedValue(client, await store(""), options);
  const { before, after } = await empty.edit((draft) => void (draft.timeout *= 2));
  expect([before.value, after.value]).toEqual([{ timeout: 5_000 }, { timeout: 10_000 }]);
  expect(await textAt(empty.path)).toBe('{"timeout":10}');

  const broken = new SharedValue(client, await store('{"timeout":"x","zone":"eu"}'), options);
  await expect(broken.edit(() => {})).rejects.toMatchObject({ code: "SHARED_VALUE_INVALID" });
  expect(await broken.edit((draft) => void (draft.timeout = 1))).toMatchObject({ before: { kind: "invalid" } });
  expect(await textAt(broken.path)).toBe('{"timeout":1,"zone":"eu"}');
});
