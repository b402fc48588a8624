import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { gunzipSync, gzipSync } from "node:zlib";
import { type Client, connect, creatorAcl } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, describe, expect, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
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

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

async function file(content: Uint8Array | string): Promise<string> {
  const path = join(directory, `file-${count++}`);
  await writeFile(path, content);
  return path;
}

async function textOf(path: string): Promise<string> {
  return Buffer.from((await client.get(path)).data ?? []).toString();
}

/** The encodings that editors, PowerShell's `>` and gzip produce. */
const saved: readonly (readonly [string, (text: string) => Uint8Array])[] = [
  ["UTF-8 with a byte order mark", (text) => Buffer.from(`\ufeff${text}`)],
  ["UTF-16, little-endian", (text) => Buffer.from(`\ufeff${text}`, "utf16le")],
  ["UTF-16, big-endian", (text) => Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
  ["gzip", (text) => gzipSync(text)],
];

const exported = (...nodes: readonly object[]): string =>
  JSON.stringify({ format: "quorate-tree-1", root: "/nowhere", nodes: [{ path: "", data: "Zürich" }, ...nodes] });

describe.each(saved)("a file in %s", (_form, as) => {
  test.each([
    ["json", '{"city": "Zürich"}\r\n'],
    ["yaml", "city: Zürich # there\r\n"],
    ["toml", 'city = "Zürich"\r\n'],
    ["properties", "city=Zürich\r\n"],
    ["text", "Zürich\r\n"],
  ])("is accepted by config set as %s and stored as UTF-8 without a byte order mark", async (format, text) => {
    const path = `/set-${count++}`;
    const args = ["config", "set", path, "--format", format, "--file", await file(as(text))];
    expect(await call(args, server)).toMatchObject({ status: 0, stderr: "" });
    expect(await textOf(path)).toBe(text);
  });

  test("is accepted by import", async () => {
    const path = `/import-${count++}`;
    expect(await call(["import", await file(as(exported())), path], server)).toMatchObject({ status: 0 });
    expect(await textOf(path)).toBe("Zürich");
  });

  test("is accepted by --auth-file", async () => {
    const path = `/closed-${count++}`;
    const auth = { scheme: "digest", username: "zoë", password: "pässword" } as const;
    await using owner = await connect(server.connectString, { auth: [auth] });
    await owner.create(path, "open", { acl: creatorAcl });
    const identities = await file(as("digest:zoë:pässword\r\n  # no more\r\n"));
    expect(await call(["get", path, "--auth-file", identities], server)).toMatchObject({ status: 0, stdout: "open" });
  });
});

test("input in an undetectable encoding is rejected, and nothing is written", async () => {
  const latin = await file(Buffer.from('{\r\n"city": "Zürich"}', "latin1"));
  const rejected = { status: 2, stdout: "", stderr: "quorate: the text is not UTF-8\n" };
  for (const format of ["json", "yaml", "properties", "text"])
    expect(await call(["config", "set", "/latin", "--format", format, "--file", latin], server)).toEqual(rejected);
  const unmarked = await file(Buffer.from("city=Bern", "utf16le"));
  expect(await call(["config", "set", "/latin", "--format", "text", "--file", unmarked], server)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("UTF-16 without a byte order mark"),
  });
  const tree = await file(Buffer.from(exported(), "latin1"));
  expect(await call(["import", tree, "/latin"], server)).toMatchObject({
    status: 2,
    stderr: `quorate: the export ${tree} is not UTF-8\n`,
  });
  expect(await client.exists("/latin")).toBeUndefined();
  const identities = await file(Buffer.from("digest:me:x\ndigest:zoe:pässword", "latin1"));
  expect(await call(["ls", "--auth-file", identities], server)).toMatchObject({
    status: 2,
    stderr: `quorate: the auth file ${identities} is not UTF-8\n`,
  });
});

test("config set stores text with a NUL after its start", async () => {
  const args = ["config", "set", "/names", "--format", "text", "--file", await file("one\0two\0")];
  expect(await call(args, server)).toMatchObject({ status: 0 });
  expect(await textOf("/names")).toBe("one\0two\0");
});

test.each([
  ["invalid base64", { path: "a", data: "hello world!", encoding: "base64" }, /node 1 .*"a".* not base64/],
  ["an invalid path", { path: "a//b", data: null }, /a\/\/b/],
  ["an invalid ACL", { path: "a", data: null, acl: ["world:anyone"] }, /scheme:id:perms/],
])("import writes nothing if the export contains %s", async (_what, node, says) => {
  const tree = await file(exported(node));
  const rejected = { status: 2, stdout: "", stderr: expect.stringMatching(says) };
  expect(await call(["import", tree, "/refused"], server)).toEqual(rejected);
  expect(await client.exists("/refused")).toBeUndefined();
});

test("config get, edit and set keep a configuration that Curator compressed in gzip", async () => {
  skipWithout("POSIX commands");
  await client.create("/zipped", gzipSync("1"));
  expect(await call(["config", "get", "/zipped"], server)).toMatchObject({ status: 0, stdout: "1" });
  vi.stubEnv("VISUAL", "printf 2 >");
  expect(await call(["config", "edit", "/zipped"], server)).toMatchObject({ status: 0 });
  expect(gunzipSync((await client.get("/zipped")).data ?? "").toString()).toBe("2");
  expect(await call(["config", "set", "/zipped", "3"], server)).toMatchObject({ status: 0 });
  expect(gunzipSync((await client.get("/zipped")).data ?? "").toString()).toBe("3");
  // Corrupt data can be replaced.
  await client.set("/zipped", gzipSync("4").subarray(0, 12));
  expect(await call(["config", "set", "/zipped", "5"], server)).toMatchObject({ status: 0 });
  expect(await textOf("/zipped")).toBe("5");
});

test.each(["a\rb\r\r", "a\rb\nc\n"])("queue put --lines finds two items in %j", async (text) => {
  const args = ["queue", "put", `/lines-${count++}`, "--lines", "--format", "text", "--file", await file(text)];
  expect((await call(args, server)).stdout).toContain("2 items");
});

function runScript(...chunks: readonly Uint8Array[]): ReturnType<typeof call> {
  const stdin = Readable.from(chunks, { objectMode: false });
  vi.spyOn(process, "stdin", "get").mockReturnValue(stdin as typeof process.stdin);
  return call(["shell"], server);
}

test.each([
  ["Latin-1", Buffer.from("create /garbled Zürich\n", "latin1")],
  ["Latin-1, even if only a comment shows it", Buffer.from("create /garbled x # Zürich\n", "latin1")],
  ["UTF-16", Buffer.from("\ufeffcreate /garbled x\n", "utf16le")],
  ["UTF-16 without a byte order mark", Buffer.from("create /garbled x\n", "utf16le")],
  ["gzip", gzipSync("create /garbled x\n")],
])("shell rejects a script in %s", async (_form, bytes) => {
  expect(await runScript(bytes)).toMatchObject({ status: 2, stderr: expect.stringContaining("line 1 is not UTF-8") });
  expect(await client.exists("/garbled")).toBeUndefined();
});

test("shell accepts a byte order mark, and a character in two chunks", async () => {
  const chunks = [...Buffer.from("\ufeffcreate /script Zürich")].map((byte) => Buffer.of(byte));
  expect(await runScript(...chunks, Buffer.from(" # Zürich\r"))).toMatchObject({ status: 0 });
  expect(await textOf("/script")).toBe("Zürich");
});

test("shell stops at a line that exceeds the size limit", async () => {
  const result = await runScript(Buffer.from("pwd\npwd\n#"), ...Array<Buffer>(70).fill(Buffer.alloc(65_536, "x")));
  expect(result).toMatchObject({ status: 2, stdout: "/\n/\n", stderr: expect.stringContaining("size limit") });
});
