import type { Client } from "@quorate/core";
import { beforeEach, expect, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { edited } from "../support/edited.ts";

const id = "1234567890123456789";
let client: Client;

beforeEach(async () => {
  client = await (await zookeeperForTest()).open({ logger: false });
});

const stored = async (): Promise<string> => Buffer.from((await client.get("/app")).data ?? []).toString();

class Opaque {
  #text: string;
  constructor(text: string) {
    this.#text = text;
  }
  read(): string {
    return this.#text;
  }
  write(text: string): void {
    this.#text = text;
  }
}
class Secret extends Opaque {
  toJSON(): string {
    return this.read();
  }
}
class Table extends Map<string, string> {}
class Tags extends Set<string> {}
class Day extends Date {}
class List extends Array<string> {}
class Digest extends Uint8Array {}

test.each([
  Buffer.from("c0ffee", "hex"),
  Uint8Array.of(1),
  Float64Array.of(1),
  new URL("http://a/"),
  /a/,
  new Date(1),
  new Map([[1, 2]]),
  new Secret("a"),
  new Table([["a", "b"]]),
  new Tags(["a"]),
  new Day(1),
  new List(),
  new Digest(1),
])("a value, the current value of edit() and a tree's default keep the class of %o", async (instance) => {
  await client.create("/app", '{"item": 1}');
  const schema = z.object({ item: z.unknown().transform(() => instance) });
  await using config = await ConfigWatcher.open(client, "/app", { schema });
  await using tree = await ConfigTree.open(client, "/none", { default: { item: instance } });
  const items = [config.value.item, tree.value["item"]];
  await config.edit((_, current) => void items.push(current.item));
  expect(items).toStrictEqual([instance, instance, instance]);
});

test("a reader cannot mutate the Buffer of another reader", async () => {
  await client.create("/app", '"c0ffee"');
  const schema = z.string().transform((hex) => Buffer.from(hex, "hex"));
  await using config = await ConfigWatcher.open(client, "/app", { schema });
  config.value.fill(0);
  expect(config.value.toString("hex")).toBe("c0ffee");
});

test("edit() leaves no unhandled rejection if an instance has a getter that rejects", async () => {
  class Database extends Opaque {
    get connection(): Promise<never> {
      return Promise.reject(new Error("not connected"));
    }
  }
  const schema = z.object({ database: z.string().transform((text) => new Database(text)) });
  expect(await edited("json", '{"database": "a"}', () => {}, schema)).toBeUndefined();
});

test("edit() with a custom codec writes only if a private field has changed", async () => {
  await client.create("/app", "a");
  const codec = {
    decode: (data: Uint8Array) => new Opaque(Buffer.from(data).toString()),
    encode: (value: Opaque) => value.read(),
  };
  await using config = await ConfigWatcher.open(client, "/app", { codec });
  expect((await config.edit(() => {})).version).toBe(0);
  await config.edit((draft) => draft.write("b"));
  expect(await stored()).toBe("b");
});

test("edit() with a custom codec writes a field that the callback adds to an instance", async () => {
  class Endpoint {
    port: number | undefined;
  }
  await client.create("/app", "{}");
  const codec = {
    decode: (data: Uint8Array): Endpoint => Object.assign(new Endpoint(), JSON.parse(Buffer.from(data).toString())),
    encode: (value: Endpoint) => JSON.stringify(value),
  };
  await using config = await ConfigWatcher.open(client, "/app", { codec });
  await config.edit((draft) => void (draft.port = 80));
  expect(await stored()).toBe('{"port":80}');
});

test.each([Secret, Opaque])("a tree reports a change to a private field of %o", async (Class) => {
  await client.create("/app/key", '"a"', { parents: true });
  const schema = z.object({ key: z.string().transform((text) => new Class(text)) });
  await using tree = await ConfigTree.open(client, "/app", { schema });
  const changed: unknown[] = [];
  tree.on("change", ({ changes }) => changed.push(changes.map(({ path }) => path)));
  await client.set("/app/key", '"b"');
  await eventually(() => tree.value.key.read() === "b");
  expect(changed).toEqual([[["key"]]]);
});

test("open() rejects an integer beyond 2^53 in TOML", async () => {
  await client.create("/app", `a = ${id}`);
  await expect(ConfigWatcher.open(client, "/app", { codec: "toml" })).rejects.toMatchObject({ code: "CONFIG_INVALID" });
});
