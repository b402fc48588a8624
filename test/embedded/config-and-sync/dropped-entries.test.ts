import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, describe, expect, test } from "vitest";
import * as z from "zod";

const server = await EmbeddedServer.start();
const client = await connect(server.connectString);

afterAll(async () => {
  await client.close();
  await server.close();
});

const limits = z.record(z.string(), z.number()).transform((record) => new Map(Object.entries(record)));
const schema = z
  .object({ size: z.number(), limits, ids: z.array(z.string()) })
  .transform((value) => ({ ...value, index: new Set(value.ids) }));
type Value = z.output<typeof schema>;

interface Writer {
  update(change: (draft: Value) => void): Promise<unknown>;
  set(value: never): Promise<unknown>;
}

const codec = {
  encode: (value: unknown) => JSON.stringify(value),
  decode: (data: Uint8Array) => JSON.parse(Buffer.from(data).toString()) as never,
};
let count = 0;

test("set() rejects a Map in an item that has moved to the index of an empty one", async () => {
  await client.create("/moved", '[{"limits": {}}, {"limits": {"a": 1}}]');
  const shared = new SharedValue(client, "/moved", { schema: z.array(z.object({ limits })) });
  const rest = (await shared.get()).value.slice(1);
  await expect(shared.set(rest as never)).rejects.toMatchObject({ issues: [{ path: [0, "limits"] }] });
});

test("update() rejects a changed entry of a Map that the schema has supplied", async () => {
  const withDefault = z.object({ limits: limits.prefault({ a: 1 }) });
  await using config = await ConfigWatcher.open(client, "/default", { schema: withDefault, default: {} });
  await expect(config.update((draft) => void draft.limits.set("a", 2))).rejects.toThrow("edit()");
});

describe.for<[string, (path: string) => Promise<Writer>]>([
  ["ConfigWatcher", (path) => ConfigWatcher.open(client, path, { schema })],
  ["ConfigWatcher with a custom codec", (path) => ConfigWatcher.open(client, path, { schema, codec })],
  ["SharedValue", async (path) => new SharedValue(client, path, { schema })],
])("a %s whose schema returns a Map", ([, open]) => {
  async function writerOf(stored: Record<string, number>) {
    const path = `/value-${count++}`;
    await client.create(path, JSON.stringify({ size: 1, limits: stored, ids: ["a"] }));
    return { writer: await open(path), version: async () => (await client.exists(path))?.version };
  }
  const dropped = { issues: [{ path: ["limits"], message: expect.stringContaining("without its entries") }] };

  test.for([{}, { a: 1 }])("update() rejects an entry that the callback adds to %o", async (stored) => {
    const { writer, version } = await writerOf(stored);
    await expect(writer.update((draft) => void draft.limits.set("b", 2))).rejects.toMatchObject({
      issues: [{ path: ["limits"] }],
      message: expect.stringContaining("edit()"),
    });
    expect(await version()).toBe(0);
  });

  test("set() rejects a Map that would erase stored entries", async () => {
    const { writer, version } = await writerOf({ a: 1 });
    const value = { size: 2, limits: new Map([["a", 1]]), ids: [] };
    await expect(writer.set(value as never)).rejects.toMatchObject(dropped);
    expect(await version()).toBe(0);
  });

  test("update() of another key erases no entries", async () => {
    const { writer, version } = await writerOf({ a: 1 });
    await writer.update((draft) => void draft.size++);
    expect(await version()).toBe(1);
    await writer.update((draft) => {
      expect(draft.limits).toEqual(new Map([["a", 1]]));
    });
  });

  test("update() and set() accept an emptied Map and a derived Set", async () => {
    const { writer, version } = await writerOf({ a: 1 });
    await writer.update((draft) => draft.limits.clear());
    await writer.set({ size: 2, limits: {}, ids: [], index: new Set(["a"]) } as never);
    expect(await version()).toBe(2);
  });
});
