import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { called, calledJson, QuorateProcess } from "./support/quorate.ts";

let server: EmbeddedServer;
let directory: string;
let count = 0;
/** Each test has its own chroot. */
let options: { connect: string };

beforeAll(async () => {
  server = await EmbeddedServer.start();
  directory = await mkdtemp(join(tmpdir(), "quorate-command-"));
});

afterAll(async () => {
  await server.close();
  await rm(directory, { recursive: true, force: true });
});

beforeEach(async () => {
  const chroot = `/t${count++}`;
  await using client = await connect(server.connectString);
  await client.create(chroot);
  options = { connect: `${server.connectString}${chroot}` };
});

function bufferOf(data: Uint8Array | null): Buffer | null {
  return data && Buffer.from(data);
}

test("create, set, get, stat and delete check versions and return the documented statuses", async () => {
  expect(await called(["create", "/a/b", "one", "--parents"], options)).toMatchObject({ status: 0, stdout: "/a/b\n" });
  expect(await called(["create", "/a/b"], options)).toMatchObject({ status: 4, stdout: "" });
  expect(await called(["get", "/a/b"], options)).toMatchObject({ status: 0, stdout: "one" });
  expect(await called(["set", "/a/b", "two", "--version", "0"], options)).toMatchObject({ status: 0 });
  expect(await called(["set", "/a/b", "three", "--version", "0"], options)).toMatchObject({ status: 4 });
  expect(await calledJson(["get", "/a/b"], options)).toMatchObject({
    data: "two",
    stat: { version: 1, kind: "persistent" },
  });
  expect(await calledJson(["stat", "/a/b"], options)).toMatchObject({ version: 1, dataLength: 3 });
  expect(await called(["delete", "/a"], options)).toMatchObject({ status: 4 });
  expect(await called(["delete", "/a", "--recursive"], options)).toMatchObject({ status: 0 });
  expect(await called(["get", "/a/b"], options)).toMatchObject({ status: 3 });
  expect(await called(["stat", "/a/b"], options)).toMatchObject({ status: 3 });
  expect(await called(["delete", "/a"], options)).toMatchObject({ status: 3 });
  expect(await called(["delete", "/a", "--if-exists"], options)).toMatchObject({ status: 0 });
});

test("set reads data from an argument, a file or stdin, or stores null", async () => {
  const bytes = Buffer.from([0, 1, 2, 0xff, 0xfe]);
  const file = join(directory, "bytes");
  await writeFile(file, bytes);
  await using client = await connect(options.connect);
  await client.create("/x");
  const dataOf = async (): Promise<unknown> => bufferOf((await client.get("/x")).data);

  await called(["set", "/x", "--file", file], options);
  expect(await dataOf()).toEqual(bytes);
  await called(["set", "/x"], { ...options, input: "from stdin\n" });
  expect(await dataOf()).toEqual(Buffer.from("from stdin\n"));
  await called(["set", "/x", ""], options);
  expect(await dataOf()).toEqual(Buffer.alloc(0));
  await called(["set", "/x", "--null"], options);
  expect(await dataOf()).toBeNull();
  expect(await called(["set", "/x", "a", "--null"], options)).toMatchObject({ status: 2 });
});

test("get prints binary data as base64 in JSON and as raw bytes to a pipe", async () => {
  const bytes = Buffer.from([0x1b, 0x5b, 0x33, 0x31, 0x6d, 0xff]);
  await using client = await connect(options.connect);
  await client.create("/x", bytes);
  expect(await calledJson(["get", "/x"], options)).toMatchObject({
    data: bytes.toString("base64"),
    encoding: "base64",
  });
  const { stdout } = await called(["get", "/x"], options);
  expect(stdout.startsWith("\x1b[31m")).toBe(true);
});

test("ls and tree escape control characters in names and data", async () => {
  await using client = await connect(options.connect);
  await client.create("/x\u202egnp", "\x1b[2Jcleared");
  for (const args of [
    ["ls", "/"],
    ["ls", "-l", "/"],
    ["tree", "/", "--data"],
  ]) {
    const { stdout, status } = await called(args, options);
    expect(status).toBe(0);
    expect(stdout).toContain("x\\u202egnp");
    expect(stdout).not.toMatch(/[\u001b\u202e]/);
  }
});

test("tree draws every branch", async () => {
  await using client = await connect(options.connect);
  for (const path of ["/a", "/a/b", "/a/b/c", "/a/d", "/e"]) await client.create(path);
  await client.create("/e/f", null, { mode: "ephemeral" });
  const { stdout } = await called(["tree"], options);
  expect(stdout.trimEnd().split("\n")).toEqual([
    "/",
    "├── a",
    "│   ├── b",
    "│   │   └── c",
    "│   └── d",
    "└── e",
    "    └── f*",
  ]);
  expect((await called(["tree", "/a", "--depth", "1"], options)).stdout).toBe("/a\n├── b\n└── d\n");
});

test("ls sorts by name, regardless of the server's order", async () => {
  await using client = await connect(options.connect);
  for (const name of ["b", "p", "a"]) await client.create(`/${name}`, name);
  // The test proves nothing if the server's order is already sorted.
  expect(await client.children("/")).not.toEqual(["a", "b", "p"]);
  expect(await called(["ls"], options)).toMatchObject({ stdout: "a\nb\np\n" });
  expect(await calledJson(["ls"], options)).toEqual(["a", "b", "p"]);
  const long = await calledJson<{ name: string }[]>(["ls", "-l"], options);
  expect(long.map(({ name }) => name)).toEqual(["a", "b", "p"]);
  await client.set("/a", "four");
  await client.create("/a/below", null, { mode: "ephemeral" });
  const { stdout } = await called(["ls", "-l"], options);
  expect(stdout).toMatch(/^persistent +v1 +4 +1 +\d{4}-\d\d-\d\dT\S+ +a$/m);
  expect((await called(["ls", "-l", "/a"], options)).stdout).toMatch(/^ephemeral +v0 +0 +0 +\S+ +below$/m);
});

test("import restores an export at another path and over an existing copy", async () => {
  await using client = await connect(options.connect);
  await client.create("/from/text", "text", { parents: true });
  await client.create("/from/bytes", Buffer.from([0xff, 0]));
  await client.create("/from/none", null);
  await client.create("/from/mine", null, { mode: "ephemeral" });
  const file = join(directory, "tree.json");
  expect(await called(["export", "/from", "--acl", "-o", file], options)).toMatchObject({ status: 0 });

  const imported = await calledJson(["import", file, "/to/here"], options);
  expect(imported).toMatchObject({ created: 4, updated: 0 });
  expect((await client.children("/to/here")).sort()).toEqual(["bytes", "none", "text"]);
  expect(bufferOf((await client.get("/to/here/bytes")).data)).toEqual(Buffer.from([0xff, 0]));
  expect((await client.get("/to/here/none")).data).toBeNull();

  await client.set("/to/here/text", "changed");
  expect(await called(["import", file, "/to/here"], options)).toMatchObject({ status: 4 });
  expect(await calledJson(["import", file, "/to/here", "--skip"], options)).toMatchObject({
    skipped: 1,
    unchanged: 3,
  });
  expect(await calledJson(["import", file, "/to/here", "--overwrite", "--dry-run"], options)).toMatchObject({
    updated: 1,
  });
  expect(bufferOf((await client.get("/to/here/text")).data)).toEqual(Buffer.from("changed"));
  const content = await readFile(file);
  expect(await calledJson(["import", "-", "/to/here", "--overwrite"], { ...options, input: content })).toMatchObject({
    updated: 1,
  });
  expect(bufferOf((await client.get("/to/here/text")).data)).toEqual(Buffer.from("text"));
  expect(await called(["import", "-"], { ...options, input: "{}" })).toMatchObject({ status: 2 });
});

test("import accepts an export from the first release, including its config history", async () => {
  const file = join(import.meta.dirname, "../released/data/config.export");
  expect(await calledJson(["import", file, "/config"], options)).toMatchObject({ created: 11 });
  // The import has restored the version, so no number occurs twice.
  expect(await calledJson(["config", "history", "/config/app"], options)).toMatchObject([
    { version: 3, text: '{"poolSize":4}', author: "deploy" },
    { version: 2, text: '{"poolSize":8,"name":"größer"}' },
    { version: 1, text: '{"poolSize":8}' },
    { version: 0, text: '{"poolSize":4}' },
  ]);
});

test("import restores the counter and the version in an export of format 7, and requires an ACL for its mark", async () => {
  const file = join(import.meta.dirname, "../released/data/format-7/tree.export");
  expect(await called(["import", file], options)).toMatchObject({ status: 2 });
  expect(await calledJson(["import", file, "--default-acl", "open"], options)).toMatchObject({ created: 6 });
  await using client = await connect(options.connect);
  expect(await client.exists("/app/brokers/seqid")).toMatchObject({ version: 3 });
  const { path } = await client.create("/app/log/entry-", null, { mode: "persistent-sequential" });
  expect(path).toBe("/app/log/entry-0000000040");
});

test("import restores the emptied directory and the world-readable znode in an export of format 8", async () => {
  const file = join(import.meta.dirname, "../released/data/format-8/tree.export");
  await using client = await connect(options.connect);
  await client.create("/shop/settings", "2", { parents: true });
  await called(["acl", "/shop/settings", "--set", "world:anyone:r,ip:127.0.0.1:rw"], options);
  expect(await calledJson(["import", file, "--overwrite"], options)).toMatchObject({ created: 1, updated: 1 });
  const { path } = await client.create("/shop/ids/id-", null, { mode: "persistent-sequential" });
  expect(path).toBe("/shop/ids/id-0000000050");
});

test("watch prints one line per event and removes its watch on Ctrl-C", async () => {
  await using client = await connect(options.connect);
  await using watching = new QuorateProcess(["watch", "/a", "--data", "--json"], options);
  await watching.waitForOutput("watching /a");
  await client.create("/a", "1");
  await client.create("/a/b", "2");
  await client.set("/a", "3");
  await client.delete("/a/b");
  await eventually(() => watching.stdout.trim().split("\n").length === 4);
  const events = watching.stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  expect(events.map(({ type, path }) => [type, path])).toEqual([
    ["created", "/a"],
    ["created", "/a/b"],
    ["dataChanged", "/a"],
    ["deleted", "/a/b"],
  ]);
  expect(server.stats.watches).toBe(1);
  watching.kill("SIGINT");
  expect(await watching.result).toMatchObject({ status: 130 });
  expect(server.stats.watches).toBe(0);
});

test("create --ephemeral keeps the znode until Ctrl-C", async () => {
  await using client = await connect(options.connect);
  await using creating = new QuorateProcess(["create", "/me", "--ephemeral"], options);
  await creating.waitForOutput("kept until Ctrl-C");
  expect(await client.exists("/me")).toBeDefined();
  creating.kill("SIGINT");
  expect(await creating.result).toMatchObject({ status: 130 });
  expect(await client.exists("/me")).toBeUndefined();
});

test("watch exits quietly when stdout is closed", async () => {
  await using client = await connect(options.connect);
  await using watching = new QuorateProcess(["watch", "/a", "--quiet"], options);
  const before = server.stats.sessions;
  await eventually(() => server.stats.watches === 1);
  watching.stopReading();
  await eventually(async () => {
    await client.create("/a");
    await client.delete("/a");
    return server.stats.sessions < before || server.stats.watches === 0;
  });
  expect(await watching.result).toMatchObject({ status: 141, stderr: "" });
});

test("acl shows and replaces the ACL, and never prints credentials", async () => {
  const identities = join(directory, "me.auth");
  await writeFile(identities, "# mine\ndigest:me:hush-hush\n");
  await using client = await connect(options.connect);
  await client.create("/x", "secret");
  expect((await called(["acl", "/x"], options)).stdout).toBe("world:anyone:cdrwa\n");
  const closed = await called(["acl", "/x", "--set", "creator", "--auth-file", identities], options);
  expect(closed).toMatchObject({ status: 0, stdout: expect.stringMatching(/^digest:me:.+:cdrwa\n$/) });
  expect(closed.stdout + closed.stderr).not.toContain("hush");

  expect(await called(["get", "/x"], options)).toMatchObject({ status: 5 });
  const env = { QUORATE_AUTH: "digest:me:hush-hush" };
  expect(await called(["get", "/x"], { ...options, env })).toMatchObject({ status: 0, stdout: "secret" });
  expect(await called(["get", "/x", "--auth-file", identities], options)).toMatchObject({ status: 0 });
  const malformed = await called(["get", "/x"], { ...options, env: { QUORATE_AUTH: "digest:hush-hush" } });
  expect(malformed.status).toBe(2);
  expect(malformed.stderr).not.toContain("hush");
});
