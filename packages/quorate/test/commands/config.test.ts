import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;
/** The temporary directory for edited files. */
let temporary: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
  temporary = join(directory, "tmp");
  await mkdir(temporary);
});

beforeEach(async () => {
  vi.stubEnv("TMPDIR", temporary);
  vi.stubEnv("VISUAL", undefined);
  await client.create("/app", "1");
});

afterEach(async () => {
  vi.unstubAllEnvs();
  await client.delete("/app");
});

const edit = ["config", "edit", "/app"];

async function textNow(): Promise<string> {
  return Buffer.from((await client.get("/app")).data ?? []).toString("utf8");
}

test.each([
  ["the edit was written", "printf 2 >", 0],
  ["nothing was changed", "true", 0],
  ["the editor failed", "false", 8],
  ["the editor is missing", "no-such-editor 2>/dev/null", 8],
  ["the editor removed the file", "rm", 8],
])("config edit deletes its temporary file when %s", async (_when, editor, status) => {
  skipWithout("POSIX commands");
  vi.stubEnv("EDITOR", editor);
  expect(await call(edit, server)).toMatchObject({ status });
  expect(await readdir(temporary)).toEqual([]);
});

test("config edit keeps the edited file if the editor fails after saving", async () => {
  skipWithout("POSIX commands");
  vi.stubEnv("EDITOR", "f() { printf 2 > $1; return 1; }; f");
  const { status, stderr } = await call(edit, server);
  expect(status).toBe(8);
  expect(await readFile(/your edits are saved in (\S+)/.exec(stderr)?.[1] ?? "", "utf8")).toBe("2");
  expect(await textNow()).toBe("1");
});

test("config edit prefers $VISUAL to $EDITOR unless it is empty", async () => {
  skipWithout("POSIX commands");
  vi.stubEnv("EDITOR", "printf 2 >");
  vi.stubEnv("VISUAL", "printf 3 >");
  await call(edit, server);
  expect(await textNow()).toBe("3");
  vi.stubEnv("VISUAL", "");
  await call(edit, server);
  expect(await textNow()).toBe("2");
});

test("config edit ignores Ctrl-C while the editor is open", async () => {
  skipWithout("POSIX commands");
  const mayEnd = join(directory, "may-end");
  const script = `echo > ${directory}/open; until [ -e ${mayEnd} ]; do sleep 0.05; done; printf 2 >`;
  vi.stubEnv("EDITOR", script);
  const editing = new Call(edit, server);
  await eventually(() => readFile(join(directory, "open")));
  for (let time = 0; time < 2; time++) editing.interrupt("SIGINT");
  await writeFile(mayEnd, "");
  expect(await editing.result).toMatchObject({ status: 0 });
  expect(await textNow()).toBe("2");
});

test("config set and config edit reject text that is not UTF-8", async () => {
  const file = join(directory, "latin-1");
  await writeFile(file, Buffer.from('"é"', "latin1"));
  const rejected = { status: 2, stderr: "quorate: the text is not UTF-8\n" };
  expect(await call(["config", "set", "/app", "--file", file], server)).toMatchObject(rejected);
  expect(await textNow()).toBe("1");
  await client.set("/app", await readFile(file));
  vi.stubEnv("EDITOR", "printf 2 >");
  expect(await call(edit, server)).toMatchObject(rejected);
});

test("config history shows which version a rollback restored", async () => {
  for (const text of ["1", "2", "3"]) await call(["config", "set", "/restored", text, "--author", "ann"], server);
  await call(["config", "rollback", "/restored", "1", "--author", "bob"], server);
  const { stdout } = await call(["config", "history", "/restored"], server);
  const lines = stdout.split("\n").map((line) => line.replace(/ +\S+T\S+Z/, "").replace(/ +/g, " "));
  expect(lines.slice(0, 3)).toEqual(["VERSION TIME AUTHOR ROLLBACK TEXT", "3 bob as 1 2", "2 ann 3"]);
});

test("config watch skips a version that does not parse, even the first one", async () => {
  await client.set("/app", "{");
  const watching = new Call(["config", "watch", "/app"], server);
  await watching.says("warning: version 1 of /app does not parse; skipped");
  await client.set("/app", "2");
  await watching.says(/version 2 {2}2\n/);
  expect(watching.stdout.split("\n")).toHaveLength(2);
  watching.interrupt();
  expect(await watching.result).toMatchObject({ status: 130 });
});

test("config set accepts YAML merge keys as ConfigWatcher does, and rejects merging a scalar", async () => {
  const set = (text: string) => call(["config", "set", "/app", text, "--format", "yaml"], server);
  expect(await set("d: &d\n  x: 1\ne:\n  <<: *d\n")).toMatchObject({ status: 0 });
  await using watcher = await ConfigWatcher.open(client, "/app", { codec: "yaml" });
  expect(watcher.value).toEqual({ d: { x: 1 }, e: { x: 1 } });
  expect((await set("e:\n  <<: 5\n")).status).not.toBe(0);
});

test("config set treats a lone CR as a YAML line break", async () => {
  const set = (text: string) => call(["config", "set", "/app", text, "--format", "yaml"], server);
  expect(await set("a: 1 # one\rb: [\r")).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("not valid yaml"),
  });
  expect(await set("a: 1 # one\rb: 2\r")).toMatchObject({ status: 0 });
});

test.each(["json", "yaml", "toml", "properties"])("config set rejects empty text in format %s", async (format) => {
  const { status, stderr } = await call(["config", "set", "/app", "", "--format", format], server);
  expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining("the text is empty") });
  expect(Buffer.from((await client.get("/app")).data ?? []).toString()).toBe("1");
});

test("config set accepts YAML with 120 aliases, and rejects aliases that expand exponentially", async () => {
  const set = (text: string) => call(["config", "set", "/app", text, "--format", "yaml"], server);
  expect(await set(`a: &a { x: 1 }\nb: [${"*a, ".repeat(120)}]`)).toMatchObject({ status: 0 });
  const doubling = Array.from({ length: 60 }, (_, i) => `k${i + 1}: &k${i + 1} [*k${i}, *k${i}]`);
  expect(await set(["k0: &k0 [1]", ...doubling].join("\n"))).toMatchObject({
    stderr: expect.stringContaining("when its aliases are expanded"),
  });
});

const writes = [["set", "2"], ["edit"], ["rollback", "0"]];

test.each(writes)("config %s exits with 4 and writes nothing if the znode is ephemeral", async (name, ...args) => {
  vi.stubEnv("EDITOR", "printf 2 >");
  const group = `/group-${name}`;
  await client.create(`${group}/a`, "1", { mode: "ephemeral", parents: true });
  const rejected = { status: 4, stderr: expect.stringMatching(/ephemeral.*quorate set/) };
  expect(await call(["config", name, `${group}/a`, ...args], server)).toMatchObject(rejected);
  expect([await client.children(group), (await client.exists(`${group}/a`))?.version]).toEqual([["a"], 0]);
});

test.each(writes)("config %s --json prints the version without the text", async (name, ...args) => {
  skipWithout("POSIX commands");
  vi.stubEnv("EDITOR", "printf 2 >");
  const path = `/printed/${name}`;
  for (const text of ["0", "1"]) await call(["config", "set", path, text], server);
  const result: unknown = JSON.parse((await call(["config", name, path, ...args, "--json"], server)).stdout);
  expect(result).toMatchObject({ path, version: 2 });
  expect(result).not.toHaveProperty("text");
});
