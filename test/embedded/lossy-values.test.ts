import { ConfigTree, ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { Queue, SharedValue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { failureOf } from "../support/failures.ts";
import { zookeeperForTest } from "../support/zookeeper.ts";

let server: EmbeddedServer;
let client: Client;

// The tests compare all znodes, and a queue deletes its marker 200 ms after a put. So they cannot share a server.
beforeEach(async () => {
  const own = await zookeeperForTest();
  [server, client] = [own.server, await own.open({ logger: false })];
});

let count = 0;
const newPath = (): string => `/value-${count++}`;
const stored = async (text = '{"size":4}'): Promise<string> => (await client.create(newPath(), text)).path;
const textAt = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const register = (payload: unknown) =>
  new ServiceRegistry(client).register({ name: "orders", address: "127.0.0.1", port: 1, payload });
const jsonCodec = {
  encode: (value: unknown) => JSON.stringify(value),
  decode: (data: Uint8Array) => JSON.parse(Buffer.from(data).toString()) as unknown,
};

type Write = (value: unknown) => Promise<unknown>;

function setter(writer: { set: Write }): Write {
  return (value) => writer.set(value);
}

async function expectRejection(write: () => Promise<unknown>, reason: string): Promise<void> {
  const { znodes } = server.snapshot();
  const error = await failureOf(write);
  expect(error).toMatchObject({ code: expect.stringContaining("INVALID"), message: expect.stringContaining(reason) });
  expect(server.snapshot().znodes).toEqual(znodes);
}

describe.for<[string, () => Write | Promise<Write>]>([
  ["ConfigWatcher.set()", async () => setter(await ConfigWatcher.open(client, await stored()))],
  ["the first ConfigWatcher.set()", async () => setter(await ConfigWatcher.open(client, newPath(), { default: {} }))],
  ["SharedValue.set()", async () => setter(new SharedValue(client, await stored()))],
  ["the first SharedValue.set()", () => setter(new SharedValue(client, newPath()))],
  ["Queue.put()", () => (value) => new Queue(client, newPath()).put(value)],
  ["Queue.putMany()", () => (value) => new Queue(client, newPath()).putMany([1, value])],
  ["register()", () => register],
  [
    "Registration.update()",
    async () => {
      const registration = await register({ size: 4 });
      return (payload) => registration.update({ payload });
    },
  ],
])("%s", ([, open]) => {
  test.for<[string, unknown, string]>([
    ["a promise", Promise.resolve({ size: 8 }), "is a promise; await it first"],
    ["a promise with a field", Object.assign(Promise.resolve(8), { child: 1 }), "is a promise; await it first"],
    ["a function", () => ({ size: 8 }), "it is a function"],
    // oxlint-disable-next-line unicorn/no-thenable -- the lazy query of a database client
    ["a thenable", { then: () => {} }, "is a promise; await it first"],
    ["a Map", new Map([["size", 8]]), "is a Map or a Set"],
    ["a Set", new Set([8]), "is a Map or a Set"],
    ["a Response", new Response("8"), "is of type Response"],
    ["an Error", new Error("failed"), "is of type Error"],
    ["an iterator", new Set([8]).values(), "is of type Set Iterator"],
  ])("rejects %s, and stores nothing", async ([, value, reason]) => {
    const write = await open();
    await expectRejection(() => write(value), reason);
  });

  test.for<[string, unknown]>([
    ["an empty object", {}],
    ["an empty Map", new Map()],
    ["a module that exports keys", { [Symbol.toStringTag]: "Module", keys: ["a"] }],
    ["empty Headers", new Headers()],
    ["a Map with toJSON()", Object.assign(new Map([["size", 8]]), { toJSON: () => ({ size: 8 }) })],
    ["a promise with toJSON()", Object.assign(Promise.resolve(), { toJSON: () => ({ size: 8 }) })],
  ])("accepts %s", async ([, value]) => {
    const write = await open();
    const { znodes } = server.snapshot();
    await write(value);
    expect(server.snapshot().znodes).not.toEqual(znodes);
  });
});

test.for([
  ["yaml", "size: 4"],
  ["toml", "size = 4"],
  ["properties", "size=4"],
  ["text", "4"],
  ["bytes", "4"],
  [jsonCodec, "4"],
  [{ ...jsonCodec, decode: (data: Uint8Array) => ({ size: 1, ...(jsonCodec.decode(data) as object) }) }, "{}"],
] as const)("set() rejects a promise with the codec %s", async ([codec, text]) => {
  await using config = await ConfigWatcher.open(client, await stored(text), { codec });
  await expectRejection(() => config.set(Promise.resolve(8) as never), "is a promise");
});

test("set() stores the value of a promise that a custom codec awaits", async () => {
  const path = await stored();
  const codec = { ...jsonCodec, encode: async (value: unknown) => JSON.stringify(await value) };
  await new SharedValue(client, path, { codec }).set(Promise.resolve({ size: 8 }));
  expect(await textAt(path)).toBe('{"size":8}');
});

test.for<[unknown, string]>([
  [Promise.resolve({ size: 8 }), "is a promise"],
  [new Map([["size", 8]]), "is a Map or a Set"],
])("open() rejects the default %o", async ([fallback, reason]) => {
  await expectRejection(() => ConfigWatcher.open(client, newPath(), { default: fallback }), reason);
  await expectRejection(() => ConfigTree.open(client, newPath(), { default: fallback as never }), reason);
});

test("set() names the promise, not the field that the schema misses in its empty form", async () => {
  const shared = new SharedValue(client, await stored(), { schema: z.object({ size: z.number() }) });
  await expectRejection(() => shared.set(Promise.resolve({ size: 8 }) as never), "is a promise");
});

test("set() stores a Map with a codec that writes its entries", async () => {
  const path = await stored("size: 4");
  await using config = await ConfigWatcher.open(client, path, { codec: "yaml" });
  await config.set(new Map([["size", 8]]));
  expect(await textAt(path)).toBe("size: 8\n");
});

test("set() accepts a Map that the schema derives from an empty object", async () => {
  const schema = z.object({}).transform(() => new Map([["size", 8]]));
  const shared = new SharedValue(client, await stored("{}"), { schema });
  expect((await shared.set(new Map([["size", 8]]) as never)).value.get("size")).toBe(8);
});

interface Writer {
  set: Write;
  edit(change: (draft: Record<string, unknown>) => void): Promise<unknown>;
}

describe.for<[string, (path: string, options?: object) => Promise<unknown>]>([
  ["ConfigWatcher", (path, options) => ConfigWatcher.open(client, path, options)],
  ["a custom codec", (path, options) => ConfigWatcher.open(client, path, { codec: jsonCodec, ...options })],
  ["SharedValue", async (path, options) => new SharedValue(client, path, options)],
])("a promise inside the value of %s", ([, open]) => {
  const later = Promise.resolve(8);

  test.for<[string, unknown, string]>([
    ['{"size":4}', { size: later }, "size: is a promise"],
    ['{"db":{"port":1}}', { db: later }, "db: is a promise"],
    ['{"ids":[1,null]}', { ids: [later, null] }, "ids.0: is a promise"],
    ['{"size":4}', { size: new Set([8]) }, "size: is a Map or a Set"],
  ])("set() rejects what would replace the content of %s", async ([text, value, reason]) => {
    const writer = (await open(await stored(text))) as Writer;
    await expectRejection(() => writer.set(value), reason);
  });

  test.for(["size", "added"])("edit() rejects one that the callback assigns to the key %s", async (key) => {
    const writer = (await open(await stored())) as Writer;
    await expectRejection(() => writer.edit((draft) => void (draft[key] = later)), `${key}: is a promise`);
  });

  test("edit() accepts one that the schema derives", async () => {
    const path = await stored();
    const schema = z.object({ size: z.number() }).transform((value) => ({ ...value, ready: later }));
    await ((await open(path, { schema })) as Writer).edit((draft) => void (draft["size"] = 5));
    expect(JSON.parse(await textAt(path))).toMatchObject({ size: 5 });
  });
});
