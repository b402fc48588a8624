import { deepStrictEqual } from "node:assert";
import { once } from "node:events";
import { ConfigCollection, ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group, watchAlive } from "@quorate/liveness";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Shards } from "@quorate/shards";
import { AtomicCounter, Queue, SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { z } from "zod";
import { eventually } from "../support/eventually.ts";

async function first<T>(values: AsyncIterable<T>): Promise<T> {
  for await (const value of values) return value;
  return expect.fail("no value");
}

/** Each function returns results that contain a bigint. */
const recipes: Record<string, (client: Client) => Promise<unknown[]>> = {
  LeaderLatch: async (client) => {
    const latch = new LeaderLatch(client, "/r");
    return (await latch.run(() => Promise.all([latch.leader(), latch.participants(), first(latch.observe())]))) ?? [];
  },
  Mutex: async (client) => {
    const mutex = new Mutex(client, "/r");
    return await mutex.run(async () => [await mutex.holder(), await first(mutex.observe())]);
  },
  ReadWriteLock: async (client) => {
    const lock = new ReadWriteLock(client, "/r");
    return await lock.write.run(async () => [await lock.holders()]);
  },
  Semaphore: async (client) => {
    const semaphore = new Semaphore(client, "/r", { limit: 2 });
    return await semaphore.run(async () => [await semaphore.holders()]);
  },
  ConfigWatcher: async (client) => {
    const schema = z.object({ id: z.coerce.bigint().optional() });
    await using config = await ConfigWatcher.open(client, "/r", { schema, default: {}, history: 5, report: true });
    const written = await config.set({ id: 2n ** 60n + 1n });
    await eventually(async () => (await config.instances()).length > 0);
    const results = [written, config.version, await config.history(), await config.instances()];
    await client.set("/r", "{");
    await eventually(() => config.invalid !== undefined);
    return [...results, config.invalid];
  },
  ConfigTree: async (client) => {
    await client.create("/r", '{"a":1}');
    await using tree = await ConfigTree.open(client, "/r");
    const versions = tree.watch();
    const initial = await versions.next();
    await client.set("/r", '{"a":2}');
    return [tree.version, initial.value, await first(versions)];
  },
  ConfigCollection: async (client) => {
    await client.create("/r/a", "1", { parents: true });
    await using collection = await ConfigCollection.open(client, "/r");
    const event = new Promise((resolve) => collection.on("invalid", resolve));
    await client.set("/r/a", "{");
    return [await event, collection.invalid.get("a")];
  },
  SharedValue: async (client) => {
    const shared = new SharedValue<number>(client, "/r");
    const results = [
      await first(shared.watch()),
      await shared.set(1),
      await shared.compareAndSet(await shared.get(), 2),
    ];
    await client.set("/r", "{");
    return [...results, await first(shared.watch())];
  },
  AtomicCounter: async (client) => {
    const counter = new AtomicCounter(client, "/r");
    return [await counter.increment(), await counter.compareAndSet(1, 2)];
  },
  Queue: async (client) => {
    const queue = new Queue(client, "/r");
    await queue.put("job");
    const item = await queue.take();
    const listed = await queue.list();
    await item.ack();
    return [listed];
  },
  Group: async (client) => {
    const group = new Group(client, "/r");
    await using member = await group.join("a");
    return [member.state, await first(member.states()), await group.members(), await first(watchAlive(client, "/r/a"))];
  },
  Shards: async (client) => {
    const shards = new Shards(client, "/r", { count: 1 });
    const stop = new AbortController();
    const running = shards.run((shard) => once(shard.signal, "abort"), { signal: stop.signal }).catch(() => {});
    await eventually(async () => (await shards.owners()).length > 0);
    const owners = await shards.owners();
    stop.abort();
    await running;
    return [owners];
  },
};

test.each(Object.entries(recipes))(
  "JSON.stringify() writes the bigints in the results of %s as strings",
  async (_, read) => {
    await using server = await EmbeddedServer.start();
    await using client = await connect(server.connectString, { logger: false });
    const results = await read(client);
    expect(results).not.toEqual([]);
    for (const result of results)
      expect(JSON.stringify(result)).toMatch(/"(fencingToken|czxid|mzxid|sessionId)":"-?\d+"/);
  },
);

test("a result keeps its bigints, equals its spread, and has the exact digits of its value in JSON", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const schema = z.object({ ids: z.array(z.coerce.bigint()) });
  const result = await new SharedValue(client, "/r", { schema }).set({ ids: [2n ** 60n + 1n] });
  deepStrictEqual(result, { kind: "value", value: { ids: [2n ** 60n + 1n] }, version: 0, mzxid: result.mzxid });
  expect(result.mzxid).toBeTypeOf("bigint");
  expect({ ...result }).not.toHaveProperty("toJSON");
  expect(JSON.parse(JSON.stringify(result))).toMatchObject({ value: { ids: ["1152921504606846977"] } });
});

test("JSON.stringify() writes the bigints in a change of a ConfigCollection as strings", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  await client.create("/r/a", "1", { parents: true });
  await using collection = await ConfigCollection.open(client, "/r", { schema: z.coerce.bigint() });
  const change = new Promise((resolve) => collection.on("change", resolve));
  await client.set("/r/a", "2");
  expect(JSON.parse(JSON.stringify(await change))).toEqual({ type: "updated", key: "a", value: "2", previous: "1" });
});

test("put() rejects the bigints of a result without a schema, as it rejects any bigint", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const result = await new AtomicCounter(client, "/counter").increment();
  await expect(new Queue(client, "/r").put(result)).rejects.toThrow("is a bigint");
  expect(JSON.stringify(result)).toContain('"after":"1"');
});

test.each(["json", "yaml", "toml"] as const)(
  "set() and edit() write a result in %s as they write its spread",
  async (codec) => {
    await using server = await EmbeddedServer.start();
    await using client = await connect(server.connectString, { logger: false });
    const result = await new AtomicCounter(client, "/counter").increment();
    const change = z.object({
      before: z.coerce.bigint(),
      after: z.coerce.bigint(),
      version: z.number(),
      mzxid: z.coerce.bigint(),
    });
    const schema = z.object({ first: change.optional(), second: change.optional() });
    const stored = async (path: string, value: z.output<typeof change>): Promise<string> => {
      await using config = await ConfigWatcher.open(client, path, { codec, schema, default: {} });
      await config.set({ first: value });
      await config.edit((draft) => {
        draft.second = value;
      });
      return Buffer.from((await client.get(path)).data ?? []).toString();
    };
    expect(await stored("/result", result)).toBe(await stored("/spread", { ...result }));
  },
);

const inJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

test.each([
  ["UTF-8 as a string", Buffer.from("é:80"), "é:80", undefined],
  ["other bytes as base64", Buffer.from([0xc3]), "ww==", "base64"],
])("JSON.stringify() of a result writes %s", async (_, data, text, encoding) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const group = new Group(client, "/group");
  await group.join("a", data);
  const latch = new LeaderLatch(client, "/leader");
  const leader = await latch.run(async (term) => {
    await term.proclaim(data);
    return await latch.leader();
  });
  const queue = new Queue(client, "/queue", { codec: "bytes" });
  await queue.put(data);
  const listed = await queue.list();
  const item = await queue.take();
  await item.deadLetter({ reason: "invalid" });
  const shared = await new SharedValue(client, "/shared", { codec: "bytes" }).set(data);
  const items = [...listed, ...(await queue.failed.list())];
  const expected = { data: text, encoding };
  for (const result of [...(await group.members()), leader, ...items]) {
    const json = inJson(result) as Record<string, unknown>;
    expect({ data: json["data"], encoding: json["encoding"] }).toEqual(expected);
  }
  for (const result of [...items, item, shared]) expect(inJson(result)).toHaveProperty("value", inJson(expected));
});

test("JSON.stringify() writes bytes inside a result's value as an object, and keeps the value's own encoding", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  await client.create("/r", '{"data":"ww==","encoding":"der"}');
  const schema = z.object({ data: z.string().transform((text) => Buffer.from(text, "base64")), encoding: z.string() });
  expect(inJson(await new SharedValue(client, "/r", { schema }).get())).toMatchObject({
    value: { data: { data: "ww==", encoding: "base64" }, encoding: "der" },
  });
});

test("put() rejects the bytes of a listed or claimed item, as it rejects any bytes", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const queue = new Queue(client, "/queue", { codec: "bytes" });
  await queue.put(Buffer.from("job"));
  const listed = await queue.list();
  for (const item of [...listed, await queue.take()])
    await expect(new Queue(client, "/r").put(item)).rejects.toThrow("is binary");
});

test("JSON.stringify() writes a term without its promises", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  await new LeaderLatch(client, "/r").run((term) => {
    expect(inJson(term)).toMatchObject({ fencingToken: String(term.fencingToken) });
    expect(JSON.stringify(term)).not.toContain("{}");
  });
});

test("JSON.stringify() writes only the id and the timeout of a session, also after it has ended", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const { session } = client;
  const expected = { id: String(session.id), negotiatedTimeoutMs: session.negotiatedTimeoutMs };
  expect(inJson(session)).toEqual(expected);
  await client.close();
  expect(inJson(session)).toEqual(expected);
});

test("toJSON() of a claimed item leaves a circular value to the serializer, as a logger expects", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { logger: false });
  const queue = new Queue<{ parent?: object }>(client, "/queue");
  await queue.put({});
  await using item = await queue.take();
  item.value.parent = item.value;
  expect((item as unknown as { toJSON(): object }).toJSON()).toMatchObject({ jobId: item.jobId });
  expect(() => JSON.stringify(item)).toThrow("circular");
});
