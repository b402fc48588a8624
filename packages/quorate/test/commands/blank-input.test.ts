import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;
let count = 0;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
});

async function file(content: Uint8Array | string): Promise<string> {
  const path = join(directory, String(count++));
  await writeFile(path, content);
  return path;
}

async function stored(): Promise<string> {
  return (await client.create(`/${count++}`, "old")).path;
}

const dataOf = async (path: string): Promise<Buffer> => Buffer.from((await client.get(path)).data ?? []);

describe.each([
  ["set", ["set"]],
  ["config set", ["config", "set", "--format=text"]],
])("%s", (_name, words) => {
  test.each([
    ["no bytes", ""],
    ["only whitespace", " \t\r\n"],
    ["only a byte order mark", "\ufeff"],
    ["a blank line in UTF-16", Buffer.from("\ufeff\r\n", "utf16le")],
  ])("rejects a file with %s, and keeps the data", async (_content, content) => {
    const path = await stored();
    const called = await call([...words, path, "--file", await file(content)], server);
    expect(called).toMatchObject({ status: 2, stderr: expect.stringMatching(/is empty or blank.*pass ""/) });
    expect(String(await dataOf(path))).toBe("old");
  });

  test.each(["", " "])("stores the argument %j", async (text) => {
    const path = await stored();
    expect(await call([...words, path, text], server)).toMatchObject({ status: 0 });
    expect(String(await dataOf(path))).toBe(text);
  });
});

test("config set names a remedy for a blank file that erases a JSON document", async () => {
  const { path } = await client.create("/document", "{}");
  const { stderr } = await call(["config", "set", path, "--format=text", "--file", await file("")], server);
  expect(stderr).toContain('pass "" --format text');
  expect(await call(["config", "set", path, "", "--format", "text"], server)).toMatchObject({ status: 0 });
});

test.each(["00", "ff", "0000000a", "efbbbf300d0a"])("set stores a file with the bytes %s unchanged", async (hex) => {
  const path = await stored();
  expect(await call(["set", path, "--file", await file(Buffer.from(hex, "hex"))], server)).toMatchObject({ status: 0 });
  expect((await dataOf(path)).toString("hex")).toBe(hex);
});
