import { randomUUID } from "node:crypto";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import * as z from "zod";
import { randomUpdate } from "../../../packages/config/test/support/random-updates.ts";
import { Secret } from "../../../packages/config/test/support/secret.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
type Change = (draft: any) => unknown;

const seconds = z.number().transform((count) => count * 1_000);
const resolved = z.string().transform((name) => (name === "$db" ? "hunter2" : name));
const customJson = {
  decode: (data: Uint8Array): unknown => JSON.parse(Buffer.from(data).toString()),
  encode: (value: unknown) => JSON.stringify(value),
};
const login = z.object({ ref: z.string(), password: z.string().optional(), n: z.number().optional() });
const derived = login.transform((given) => ({ ...given, password: resolved.parse(given.ref) }));
const overridable = login.transform((given) => ({ ...given, password: given.password ?? resolved.parse(given.ref) }));
const nested = login.transform((given) => ({ ...given, auth: { password: resolved.parse(given.ref) } }));
class Pool {
  readonly size: number;
  readonly timeout: number;
  constructor({ size, timeout }: Pool) {
    [this.size, this.timeout] = [size, timeout];
  }
}
let client: Client;

beforeAll(async () => {
  client = await connect(inject("zookeeper").connectString);
});
afterAll(() => client.close());

async function store(text: string): Promise<string> {
  const path = `/update-${randomUUID()}`;
  await client.create(path, text);
  return path;
}

const textAt = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();

describe.each([
  ["ConfigWatcher", "JSON"],
  ["ConfigWatcher", "a custom codec"],
  ["SharedValue", "JSON"],
  ["SharedValue", "a custom codec"],
])("%s.update() with %s", (recipe, codecName) => {
  /** Returns the stored value after the update, or "rejected". */
  async function updated(schema: z.ZodType, stored: unknown, change: Change): Promise<unknown> {
    const path = await store(JSON.stringify(stored));
    const options = { schema, codec: codecName === "JSON" ? ("json" as const) : customJson };
    await using config = await ConfigWatcher.open(client, path, options);
    const value = recipe === "SharedValue" ? new SharedValue(client, path, options) : config;
    const [result] = await Promise.allSettled([value.update(change)]);
    if (result.status === "fulfilled") return JSON.parse(await textAt(path));
    expect(String(result.reason)).toContain("edit()");
    expect(String(result.reason)).not.toContain("hunter2");
    expect((await client.get(path)).stat.version).toBe(0);
    return "rejected";
  }

  test.each<[string, Change]>([
    ["a mutation", (d) => void d.pool++],
    ["a spread", (d) => ({ ...d, pool: 2 })],
    ["a literal", ({ timeout, key, password }) => ({ timeout, key, password, pool: 2 })],
  ])("keeps the stored form of untouched keys after %s", async (_, change) => {
    const password = z.string().transform((text) => new Secret(text));
    const schema = z.object({ timeout: seconds, key: resolved, password, pool: z.number() });
    const stored = { timeout: 5, key: "$db", password: "p", pool: 1, zone: "eu" };
    expect(await updated(schema, stored, change)).toEqual({ ...stored, pool: 2 });
  });

  test.each<[string, z.ZodType, unknown, Change]>([
    ["a converted number", z.object({ a: seconds }), { a: 5 }, (d) => void (d.a += 1_000)],
    ["a resolved secret", z.record(z.string(), resolved), { a: "$db" }, (d) => void (d.b = d.a)],
    ["a filtered list", z.array(z.string()).transform((all) => all.filter(Boolean)), ["a", ""], (d) => [...d, "b"]],
    [
      "a default's redacting instance",
      z.object({
        db: z
          .object({ key: z.string().transform((key) => new Secret(key)), n: z.number() })
          .prefault({ key: "k", n: 1 }),
      }),
      {},
      (d) => void d.db.n++,
    ],
    [
      "the secret of a referenced object",
      z.preprocess(
        (given) => ("$ref" in Object(given) ? { password: "hunter2", n: 1 } : given),
        z.object({ password: z.string(), n: z.number() }),
      ),
      { $ref: "db" },
      (d) => void d.n++,
    ],
    [
      "a URL's substituted password",
      z.object({ url: z.string().transform((text) => new URL(text.replace("PW", "hunter2"))) }),
      { url: "pg://u:PW@h/db" },
      (d) => void (d.url.port = "81"),
    ],
    ["the secret of a replaced name", overridable, { ref: "$db" }, (d) => ({ ...d, ref: "other" })],
    [
      "the converted keys of an instance",
      z.object({ pool: z.object({ size: z.number(), timeout: seconds }).transform((given) => new Pool(given)) }),
      { pool: { size: 1, timeout: 5 } },
      (d) => void d.pool.size++,
    ],
  ])("rejects a change that would store or lose %s", async (_, schema, stored, change) => {
    expect(await updated(schema, stored, change)).toBe("rejected");
  });

  test("omits a secret that the schema derives from the copy of an object", async () => {
    const db = z.object({ ref: z.string() }).transform(({ ref }) => ({ ref, password: resolved.parse(ref) }));
    const result = await updated(z.record(z.string(), db), { a: { ref: "$db" } }, (d) => void (d.b = { ...d.a }));
    expect(result).toEqual({ a: { ref: "$db" }, b: { ref: "$db" } });
  });

  test.each([
    ["a derived secret", derived],
    ["a nested secret", nested],
    ["a secret that a stored value could override", overridable],
  ])("omits %s from a copy and from Object.assign()", async (_, schema) => {
    const stored = { ref: "$db" };
    const assigned = await updated(schema, stored, (d) => void Object.assign(d, { ...d, n: 2 }));
    const copied = await updated(z.record(z.string(), schema), { a: stored }, (d) => void (d.b = { ...d.a }));
    expect([assigned, copied]).toEqual([
      { ref: "$db", n: 2 },
      { a: stored, b: stored },
    ]);
  });

  test.each<[string, Change]>([
    ["a mutation", (d) => void Object.assign(d, { tls: true, port: 80 })],
    ["two assignments", (d) => void ([d.port, d.tls] = [80, true])],
  ])("replaces a stored null with the default from %s", async (_, change) => {
    const schema = z
      .object({ tls: z.boolean(), port: z.number().nullish() })
      .transform(({ tls, port }) => ({ tls, port: port ?? (tls ? 443 : 80) }));
    expect(await updated(schema, { tls: false, port: null }, change)).toEqual({ tls: true, port: 80 });
  });

  test("omits a derived secret from the copy of a value that is not the draft", async () => {
    const copy = { ...overridable.parse({ ref: "$db" }), n: 2 };
    expect(await updated(overridable, { ref: "$db" }, () => copy)).toEqual({ ref: "$db", n: 2 });
  });

  test("does not store the default that the copy of an object has", async () => {
    const schema = z.object({ db: z.object({ host: z.string(), pool: z.number().default(4) }) });
    const result = await updated(schema, { db: { host: "x" } }, (d) => void (d.db = { ...d.db, host: "y" }));
    expect(result).toEqual({ db: { host: "y" } });
  });

  test("stores an assignment that equals the default, and no other default", async () => {
    const schema = z.object({ db: z.object({ pool: z.number().default(4), level: z.string().default("info") }) });
    expect(await updated(schema, { db: {} }, (d) => void (d.db.pool = 4))).toEqual({ db: { pool: 4 } });
  });

  test("stores what the same edit of the stored value would, or rejects", async () => {
    for (let seed = 1; seed <= 40; seed++) {
      const { schema, stored, change, isRight, isAmbiguous } = randomUpdate(seed);
      const result = await updated(schema, stored, change);
      expect(result === "rejected" ? isAmbiguous : isRight(result), `seed ${seed}`).toBe(true);
    }
  });
});

test("update() with a schema rejects if the codec decodes instances", async () => {
  const codec = {
    decode: (data: Uint8Array) => new Map(customJson.decode(data) as [string, number][]),
    encode: (map: Map<string, number>) => JSON.stringify([...map]),
  };
  const shared = new SharedValue(client, await store('[["a",1]]'), { codec, schema: z.map(z.string(), z.number()) });
  await expect(shared.update((draft) => void draft.set("a", 2))).rejects.toThrow("edit()");
  await shared.edit((draft) => void draft.set("a", 2));
  expect(await textAt(shared.path)).toBe('[["a",2]]');
});

test.each(["9007199254740993", "0.1234567890123456789012", "1e400", "1.0"])(
  "SharedValue.update() and edit() keep the text of the untouched number %s",
  async (digits) => {
    const shared = new SharedValue<{ pool: number }>(client, await store(`{"x":${digits},"pool":1}`));
    await shared.update((draft) => void draft.pool++);
    await shared.edit((draft) => void draft.pool++);
    expect(await textAt(shared.path)).toBe(`{"x":${digits},"pool":3}`);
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
