import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { type ZooKeeperFixture, zookeeperForTest } from "../../support/zookeeper.ts";

let zookeeper: ZooKeeperFixture;

beforeEach(async () => {
  zookeeper = await zookeeperForTest();
});

// oxlint-disable-next-line typescript/no-explicit-any -- the tests edit documents of any shape
type Change = (draft: any, current: any) => unknown;

const recipes = {
  ConfigWatcher: {
    code: "CONFIG_INVALID",
    open: (client: Client, path: string, schema?: z.ZodType) => ConfigWatcher.open(client, path, { schema }),
  },
  SharedValue: {
    code: "SHARED_VALUE_INVALID",
    open: (client: Client, path: string, schema?: z.ZodType) => new SharedValue(client, path, { schema }),
  },
};

const settings = z.object({
  timeout: z.number().transform((seconds) => seconds * 1_000),
  password: z.string().default("from-the-environment"),
});

const placeholder = z.string().transform((text) => text.replace("$A", "from-the-environment"));
const level = z.object({ a: z.enum(["info", "warn"]).catch("warn") });
const nested = z.object({ retry: z.object({ max: z.int().default(3), delayMs: z.int().default(100) }).prefault({}) });

describe.for(Object.entries(recipes))("edit() of a %s", ([, { code, open }]) => {
  async function setUp(client: Client, text: string, schema?: z.ZodType) {
    const { path } = await client.create("/value-", text, { mode: "persistent-sequential" });
    const recipe = await open(client, path, schema);
    return {
      path,
      edit: (change: Change): Promise<unknown> => recipe.edit(change),
      // oxlint-disable-next-line typescript/no-explicit-any -- the tests read documents of any shape
      read: async (): Promise<any> => ("get" in recipe ? await recipe.get() : recipe).value,
      stored: async () => Buffer.from((await client.get(path)).data ?? []).toString(),
    };
  }

  test.for<[string, string, z.ZodType, Change]>([
    ["a spread of current", '{"timeout":5,"next":1}', settings, (_, current) => ({ ...current, on: true })],
    ["current itself", '{"timeout":5}', settings, async (_, current) => current],
    ["a list", '[{"timeout":5}]', z.array(settings), (_, current) => [...current]],
    ["an object for null", "null", settings.nullable().transform(() => ({ timeout: 1 })), (_, current) => current],
  ])("rejects %s from a callback that declares current", async ([, text, schema, change]) => {
    const { edit, stored } = await setUp(await zookeeper.open(), text, schema);
    await expect(edit(change)).rejects.toMatchObject({
      code,
      message: expect.stringMatching(/assign to the draft.*}$/),
    });
    expect(await stored()).toBe(text);
  });

  test.for<[string, string, z.ZodType, (value: never) => unknown]>([
    ["an object", '{"timeout":5}', settings, (value: object) => ({ ...value, on: true })],
    ["a list", '[{"timeout":5}]', z.array(settings), (value: object[]) => [...value, { timeout: 1 }]],
    ["a resolved placeholder", '{"a":"$A"}', z.object({ a: placeholder }), (value: object) => ({ ...value, b: 1 })],
  ])("rejects a replacement with the schema's output, for %s", async ([, text, schema, replace]) => {
    const { edit, read, stored } = await setUp(await zookeeper.open(), text, schema);
    const value = (await read()) as never;
    await expect(edit(() => replace(value))).rejects.toMatchObject({
      code,
      message: expect.stringMatching(/is the schema's output.*assign to the draft/),
    });
    expect(await stored()).toBe(text);
  });

  test("rejects each replacement with the last valid output while the stored value is invalid", async () => {
    const client = await zookeeper.open();
    const { path, edit, read, stored } = await setUp(client, '{"timeout":5}', settings);
    const value = await read();
    await client.set(path, '{"timeout":"5"}');
    await expect(edit(() => ({ ...value }))).rejects.toThrow("would be converted again");
    await expect(edit(() => ({ ...value }))).rejects.toThrow("would be converted again");
    await expect(edit((_, current) => ({ ...current, timeout: 6 }))).rejects.toThrow('declares "current"');
    expect(await stored()).toBe('{"timeout":"5"}');
  });

  test("does not change the schema's default if the callback mutates a part of current", async () => {
    const schema = z.object({ access: z.object({ allow: z.array(z.string()) }).default({ allow: [] }) });
    const { edit, stored } = await setUp(await zookeeper.open(), "{}", schema);
    await edit((draft, current) => {
      draft.access ??= current.access;
      draft.access.allow.push("a");
    });
    expect(JSON.parse(await stored())).toEqual({ access: { allow: ["a"] } });
    expect(schema.parse({})).toEqual({ access: { allow: [] } });
  });

  test("passes a current in which two references to one object stay identical", async () => {
    const schema = z.object({ all: z.array(z.object({})) }).transform(({ all }) => ({ all, last: all.at(-1) }));
    const { edit, stored } = await setUp(await zookeeper.open(), '{"all":[{},{}]}', schema);
    await edit((draft, current) => void (draft.at = current.all.indexOf(current.last)));
    expect(JSON.parse(await stored())).toMatchObject({ at: 1 });
  });

  test.for<[string, string, z.ZodType | undefined, Change, string]>([
    ["a spread of the draft", '{"timeout":5}', settings, (draft) => ({ ...draft, a: 1 }), '{"timeout":5,"a":1}'],
    ["the draft", '{"timeout":5}', settings, (d, c) => Object.assign(d, { a: c.timeout }), '{"timeout":5,"a":5000}'],
    ["a primitive that equals the output", "5", settings.shape.timeout, (d) => d * 1_000, "5000"],
    ["an object in place of null", "null", settings.nullable(), (_, c) => c ?? { timeout: 5 }, '{"timeout":5}'],
    ["a fallback in place of an unknown text", '{"a":"inof"}', level, (d) => ({ ...d, a: "warn" }), '{"a":"warn"}'],
    [
      "an assigned value that equals the output",
      '{"timeout":5}',
      settings,
      (d) => void (d.timeout = 5_000),
      '{"timeout":5000}',
    ],
    [
      "one key of a section with a default",
      "{}",
      nested,
      (d) => void (d.retry = { ...d.retry, max: 5 }),
      '{"retry":{"max":5}}',
    ],
    ["a primitive", "1", z.number(), (_, current) => current + 1, "2"],
    ["a spread of current without a schema", '{"a":1}', undefined, (_, current) => ({ ...current, a: 2 }), '{"a":2}'],
  ])("stores %s", async ([, text, schema, change, expected]) => {
    const { edit, stored } = await setUp(await zookeeper.open(), text, schema);
    await edit(change);
    expect(await stored()).toBe(expected);
  });

  test("reports an invalid stored value if the callback throws, and still lets a callback repair it", async () => {
    const client = await zookeeper.open();
    const { path, edit, stored } = await setUp(client, '{"timeout":5}', settings);
    await client.set(path, '{"timeout":"5"}');
    await expect(edit((draft, current) => void (draft.timeout = current.timeout))).rejects.toMatchObject({
      code,
      issues: [{ path: ["timeout"] }],
      cause: expect.any(TypeError),
    });
    await edit((draft) => void (draft.timeout = 6));
    expect(await stored()).toBe('{"timeout":6}');
  });

  test("rejects with the callback's own error if the stored value is valid", async () => {
    const { edit } = await setUp(await zookeeper.open(), '{"timeout":5}', settings);
    const error = new Error("declined");
    await expect(edit(() => Promise.reject(error))).rejects.toBe(error);
  });
});

test("compareAndSet() of a SharedValue accepts a version from JSON", async () => {
  const value = new SharedValue<number>(await zookeeper.open(), "/from-json", { initial: 0 });
  for (const next of [1, 2]) {
    const seen = JSON.parse(JSON.stringify(await value.get())) as { version: number; mzxid: string };
    expect(await value.compareAndSet(seen, next)).toMatchObject({ swapped: true });
    expect(await value.compareAndSet(seen, 9)).toMatchObject({ swapped: false, current: { value: next } });
  }
});

test("edit() of a SharedValue without a schema accepts a Date and its string, as set() does", async () => {
  const at = new Date(0);
  const value = new SharedValue<{ list: { at: Date }[] }>(await zookeeper.open(), "/dates");
  await value.set({ list: [{ at }] });
  const { after } = await value.edit((draft, current) => {
    draft.list.push({ at }, ...current.list);
    // @ts-expect-error -- a stored date is a string
    expect(draft.list[0]?.at.getTime).toBeUndefined();
  });
  expect(after.value.list).toEqual(Array.from({ length: 3 }, () => ({ at: at.toISOString() })));
});
