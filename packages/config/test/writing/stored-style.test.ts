import type { Client } from "@quorate/core";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

let client: Client;
let count = 0;

zookeeperForFile(async (zookeeper) => {
  client = await zookeeper.open();
});

async function open(text: string): Promise<ConfigWatcher> {
  const path = `/${count++}`;
  await client.create(path, text);
  return ConfigWatcher.open(client, path, { codec: "yaml", default: { size: 4 } });
}

const textOf = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();

test("set() with the YAML codec writes JSON over JSON, and YAML over YAML", async () => {
  const value = { a: ["no", "x\ny", null, 1e-7, {}], 404: "long ".repeat(50) };
  await using json = await open('{"a":1}');
  await json.set(value);
  expect([JSON.parse(await textOf(json.path)), json.value]).toEqual([value, value]);
  await using yaml = await open("a: 1\n");
  await yaml.set({ a: Infinity });
  expect(await textOf(yaml.path)).toBe("a: .inf\n");
});

test.each(["set", "edit"] as const)("%s() with the YAML codec rejects Infinity in JSON", async (op) => {
  await using config = await open('{"a":1}');
  const writing = op === "set" ? config.set({ a: Infinity }) : config.edit(() => ({ a: Infinity }));
  await expect(writing).rejects.toMatchObject({ code: "CONFIG_INVALID", issues: [{ path: ["a"] }] });
  expect(await textOf(config.path)).toBe('{"a":1}');
});

test.each([
  ["# size: 8\n", { size: 4 }],
  ["%YAML 1.2\r\n--- # a\r\n...\r\n", { size: 4 }],
  ["null # a\n", null],
  ["--- ~\n", null],
])("ConfigWatcher with a default reads the YAML %j as %j", async (text, value) => {
  await using config = await open(text);
  expect(config.value).toEqual(value);
});

test("edit() of a document with only comments starts from the default, and keeps the comments", async () => {
  await using config = await open("# size: 8");
  await config.edit((draft) => ({ ...(draft as object), a: 1 }));
  expect(await textOf(config.path)).toBe("# size: 8\nsize: 4\na: 1\n");
});
