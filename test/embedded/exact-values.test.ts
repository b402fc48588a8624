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

  test.for([undefined, z.looseObject({})])("survives update(), edit() and set() (case %#)", async (schema) => {
    await client.create("/app", `{"id": ${id}, "n": 0}`);
    await using config = await ConfigWatcher.open(client, "/app", {
      codec,
      schema: schema as z.ZodType<Fields, Fields>,
    });
    await config.update((draft) => void (draft["n"] = 1n));
    await config.edit((draft) => void (draft["ids"] = [id + 2n, 10n ** 18n]));
    expect((await stored()).match(/\d+/g)).toEqual([`${id}`, "1", `${id + 2n}`, `${10n ** 18n}`]);
    await config.set({ ...config.value, n: 2 });
    expect((await stored()).match(/\d+/g)).toEqual([`${id}`, "2", `${id + 2n}`, `${10n ** 18n}`]);
  });

  test("makes set() reject its rounded number", async () => {
    await client.create("/app", `{"id": ${id}}`);
    await using config = await ConfigWatcher.open(client, "/app", { codec, schema: z.object({ id: z.number() }) });
    await expect(config.set({ ...config.value })).rejects.toThrow("id: is the rounding of a stored integer");
    expect(await stored()).toBe(`{"id": ${id}}`);
  });
});

test("a shared value, a queue item and a payload keep the digits of a bigint", async () => {
  const value = { id, text: "bigint0:1" };
  const shared = new SharedValue<Fields>(client, "/app");
  await shared.set(value);
  await shared.update((draft) => void (draft["n"] = 1));
  expect((await stored()).replaceAll(" ", "")).toBe(`{"id":${id},"text":"bigint0:1","n":1}`);
  const queue = new Queue(client, "/queue");
  await queue.put(value);
  expect((await queue.take()).value).toEqual(value);
  await using registration = await new ServiceRegistry(client).register({ ...instance, payload: value });
  expect(registration.instance.payload).toEqual(value);
  expect(Buffer.from((await client.get(registration.instance.path)).data ?? []).toString()).toContain(`"id":${id}`);
});

class Token {
  readonly #text = "secret";
  read(): string {
    return this.#text;
  }
}

test.for<[unknown, string]>([
  [Promise.resolve(1), "is a promise"],
  [new Map([[1, 2]]), "is a Map or a Set"],
  [/a/, "is of type RegExp"],
  [new Error("failed"), "is of type Error"],
  [new Token(), "has only private fields"],
  [Number.NaN, "is NaN"],
  [-Infinity, "is -Infinity"],
  [new Date(Number.NaN), "is an invalid Date"],
])("every write rejects a nested %o, and names its path", async ([part, reason]) => {
  await client.create("/app", "{}");
  const value = { list: [{ part }] };
  const message = `list.0.part: ${reason}`;
  await using config = await ConfigWatcher.open(client, "/app");
  await expect(config.set(value)).rejects.toThrow(message);
  await expect(config.edit((draft) => void Object.assign(draft as object, value))).rejects.toThrow("list.0.part: ");
  await expect(ConfigWatcher.open(client, "/missing", { default: value })).rejects.toThrow(message);
  await expect(new SharedValue(client, "/app").set(value)).rejects.toThrow(message);
  await expect(new Queue(client, "/queue").put(value)).rejects.toThrow(message);
  await expect(new ServiceRegistry(client).register({ ...instance, payload: value })).rejects.toThrow(message);
  expect(await stored()).toBe("{}");
});

test("set() rejects a Map that the schema would rebuild from its empty form", async () => {
  const map = z.record(z.string(), z.number()).transform((fields) => new Map(Object.entries(fields)));
  const shared = new SharedValue(client, "/app", { schema: z.object({ map }) });
  await expect(shared.set({ map: new Map([["a", 1]]) as never })).rejects.toThrow("map: is a Map or a Set");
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
