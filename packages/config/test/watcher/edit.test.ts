import { once } from "node:events";
import type { Client } from "@quorate/core";
import { beforeEach, expect, expectTypeOf, test, vi } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher, restoreConfigVersion } from "../../src/index.ts";

const schema = z.object({ timeout: z.number().transform((seconds) => seconds * 1_000), size: z.number().default(4) });
let client: Client;

beforeEach(async () => {
  client = await (await zookeeperForTest()).open();
});

const stored = async (): Promise<string> => Buffer.from((await client.get("/app")).data ?? []).toString();

test("edit() passes the stored document with all its keys, preserves its text, and records the version", async () => {
  await client.create("/app", "timeout: 5 # seconds\nowner: ops\n");
  await using config = await ConfigWatcher.open(client, "/app", { codec: "yaml", schema, history: 5 });
  const { value } = await config.edit((draft) => {
    expect(draft).toEqual({ timeout: 5, owner: "ops" });
    draft.timeout *= 2;
  });
  expect([value, config.value]).toEqual([{ timeout: 10_000, size: 4 }, value]);
  expect(await stored()).toBe("timeout: 10 # seconds\nowner: ops\n");
  expect((await config.history()).map(({ version }) => version)).toEqual([1, 0]);
});

test("edit() writes a value that equals the cached one if the znode has changed", async () => {
  await client.create("/app", "1");
  await using config = await ConfigWatcher.open(client, "/app");
  const [, written] = await Promise.all([client.set("/app", "2"), config.edit(() => 1)]);
  expect(written).toMatchObject({ value: 1, version: 2 });
});

test("edit() writes nothing for an unchanged draft, an invalid result or an arrow without braces", async () => {
  await client.create("/app", '{"timeout": 5}');
  await using config = await ConfigWatcher.open(client, "/app", { schema });
  expect((await config.edit(() => {})).value).toEqual({ timeout: 5_000, size: 4 });
  const invalid = { code: "CONFIG_INVALID", op: "edit" };
  await expect(config.edit(() => ({ timeout: "6" }) as never)).rejects.toMatchObject({ ...invalid, reason: "schema" });
  await expect(config.edit((draft) => (draft.timeout = 6) as never)).rejects.toMatchObject(invalid);
  expect((await client.exists("/app"))?.version).toBe(0);
});

test("edit() repairs a value that fails the schema", async () => {
  await client.create("/app", '{"timeout": 5}');
  await using config = await ConfigWatcher.open(client, "/app", { schema });
  await client.set("/app", '{"timeout": "6s", "owner": "ops"}');
  await eventually(() => config.invalid !== undefined);
  await expect(config.edit(() => {})).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  await config.edit((draft) => void (draft.timeout = 6));
  expect([await stored(), config.invalid]).toEqual(['{"timeout": 6, "owner": "ops"}', undefined]);
});

test("the draft has the schema's input type, and a watcher with defaults is not assignable to one of its output", async () => {
  await using config = await ConfigWatcher.open(client, "/app", { schema, default: { timeout: 5 } });
  await config.edit((draft) => void expectTypeOf(draft).toEqualTypeOf<z.input<typeof schema>>());
  // @ts-expect-error -- the draft would have the type of the output
  const widened: ConfigWatcher<z.output<typeof schema>> = config;
  expect(widened.value.size).toBe(4);
});

test("edit() runs a callback again that throws on an outdated draft", async () => {
  await using config = await ConfigWatcher.open(client, "/app", { schema, default: { timeout: 5 } });
  await config.edit(async (draft) => {
    if (draft.size !== 7) {
      await client.create("/app", '{"timeout":5,"size":7}');
      throw new Error("unexpected size");
    }
    draft.size++;
  });
  expect(await stored()).toBe('{"timeout":5,"size":8}');
});

test.each([
  ["current", 1],
  ["always outdated", 2],
])("edit() rejects with the callback's error if the draft is %s", async (state, calls) => {
  await client.create("/app", "{}");
  await using config = await ConfigWatcher.open(client, "/app");
  const change = vi.fn(async () => {
    if (state !== "current") await client.set("/app", "{}");
    throw new Error("no such tenant");
  });
  await expect(config.edit(change)).rejects.toThrow("no such tenant");
  expect(change).toHaveBeenCalledTimes(calls);
});

test("edit() rejects with the callback's error if the check of its draft gets no response", async () => {
  await using config = await ConfigWatcher.open(client, "/app", { default: {} });
  const sync = vi.spyOn(client, "sync").mockImplementation(async (_, options) => {
    await once(options?.signal as AbortSignal, "abort");
    options?.signal?.throwIfAborted();
  });
  const fail = () => Promise.reject(new Error("no such tenant"));
  await expect(config.edit(fail)).rejects.toThrow("no such tenant");

  const controller = new AbortController();
  const get = vi.spyOn(client, "get");
  const errors: Promise<unknown>[] = [];
  for (const checks of [2, 3, 4]) {
    errors.push(config.edit(fail, { signal: controller.signal }).catch(String));
    await eventually(() => sync.mock.calls.length === checks);
  }
  controller.abort();
  expect(new Set(await Promise.all(errors))).toEqual(new Set(["Error: no such tenant"]));
  expect(get).not.toHaveBeenCalled();
});

test("edit() and the other methods reject null options with INVALID_ARGUMENT", async () => {
  await using config = await ConfigWatcher.open(client, "/app", { default: {}, history: 5 });
  const options = null as never;
  for (const call of [
    () => config.edit(() => {}, options),
    () => config.set({}, options),
    () => config.history(options),
    () => config.rollback(0, options),
    async () => config.watch(options),
    () => ConfigWatcher.open(client, "/app", options),
    () => restoreConfigVersion(client, "/app", options),
  ]) {
    await expect(call(), String(call)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  }
});

test.for([
  { codec: "json", text: '{"timeout":5}', message: "size: NaN cannot be written in this format" },
  { codec: "yaml", text: "timeout: 5\n", message: "size: Invalid input: expected number, received NaN" },
] as const)(
  "edit() reports NaN computed from a key that the $codec document lacks",
  async ({ codec, text, message }) => {
    await client.create("/app", text);
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema });
    const editing = config.edit((draft) => {
      (draft as { size: number }).size += 1;
    });
    await expect(editing).rejects.toThrow(message);
    expect(await stored()).toBe(text);
  },
);
