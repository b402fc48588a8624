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

interface Writer {
  edit(change: (draft: z.input<typeof schema>, current: z.output<typeof schema>) => void): Promise<unknown>;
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

  test.for([{}, { a: 1 }])("edit() rejects a Map with entries in the place of %o", async (stored) => {
    const { writer, version } = await writerOf(stored);
    const edit = writer.edit((draft, current) => void (draft.limits = new Map(current.limits).set("b", 2) as never));
    await expect(edit).rejects.toMatchObject(dropped);
    expect(await version()).toBe(0);
  });

  test("set() rejects a Map that would erase stored entries", async () => {
    const { writer, version } = await writerOf({ a: 1 });
    const value = { size: 2, limits: new Map([["a", 1]]), ids: [] };
    await expect(writer.set(value as never)).rejects.toMatchObject(dropped);
    expect(await version()).toBe(0);
  });

  test("edit() of another key erases no entries", async () => {
    const { writer, version } = await writerOf({ a: 1 });
    await writer.edit((draft) => void draft.size++);
    expect(await version()).toBe(1);
    await writer.edit((_, current) => {
      expect(current.limits).toEqual(new Map([["a", 1]]));
    });
  });

  test("edit() and set() accept an emptied Map and a derived Set", async () => {
    const { writer, version } = await writerOf({ a: 1 });
    await writer.edit((draft) => void (draft.limits = new Map() as never));
    await writer.set({ size: 2, limits: {}, ids: [], index: new Set(["a"]) } as never);
    expect(await version()).toBe(2);
  });
});
