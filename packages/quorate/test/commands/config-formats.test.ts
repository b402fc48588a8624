import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { applyPatch } from "diff";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, type Called, call } from "../support/call.ts";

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
});

const config = (...args: readonly string[]): Promise<Called> => call(["config", ...args], server);

async function file(name: string, content: Uint8Array | string): Promise<string> {
  const path = join(directory, `${count++}-${name}`);
  await writeFile(path, content);
  return path;
}

async function stored(text: string, name = "app"): Promise<string> {
  const path = `/${count++}-${name}`;
  await client.create(path, text);
  return path;
}

async function textOf(path: string): Promise<string> {
  return Buffer.from((await client.get(path)).data ?? []).toString();
}

describe("format detection", () => {
  test.each([
    ["app.JSON", '{"a": 1}', '{"a": 2}'],
    ["app.yaml", "# note\na: 1\n", "---\n- 2\n"],
    ["APP.Yml", "a:\r\n  b: 1\r\n", "a: 2"],
    ["app.toml", '[db]\nhost = "a"\n', "port = 2\n"],
    ["app.properties", "host=db\nport=1\n", "port=2\n"],
  ])("config set --file %s, get and rollback need no --format", async (name, first, second) => {
    const path = `/${count++}`;
    for (const text of [first, second]) {
      expect(await config("set", path, "--file", await file(name, text))).toMatchObject({ status: 0, stderr: "" });
      expect(await config("get", path)).toMatchObject({ status: 0, stdout: text });
    }
    expect(await config("rollback", path, "0")).toMatchObject({ status: 0, stderr: "" });
    expect(await textOf(path)).toBe(first);
  });

  test("config set takes the format from the znode's name", async () => {
    expect(await config("set", "/named.YAML", "a: 1")).toMatchObject({ status: 0 });
    expect(await config("set", "/named.YAML", "a: [")).toMatchObject({ status: 2 });
    expect(await textOf("/named.YAML")).toBe("a: 1");
  });

  test.each([
    ['{"a": 1}', '{"a": 1,}'],
    ['{"a": 1}', "a: 1"],
    ["a: 1", '{"a": 1,}'],
    ["a: 1", "a=1"],
    ["a: 1", "hello"],
    ["a=b", '{"a": 1,}'],
    ["a=b", '{"a": 1}'],
    ['a = "b"', "a = b"],
    ["a = 1", "a = "],
  ])("config set does not replace %j with %j, and names --format", async (before, text) => {
    const path = await stored(before);
    expect(await config("set", path, text)).toMatchObject({ status: 2, stderr: expect.stringContaining("--format") });
    expect(await textOf(path)).toBe(before);
  });

  test.each(['{"a": 1,}', "{a: 1}", "[1, 2", '"a": 1}', '# note\n{"a": 1}', "plain words"])(
    "config get rejects %j with CONFIG_INVALID, and names --format",
    async (text) => {
      const path = await stored(text);
      const { status, stderr } = await config("get", path, "--json");
      const error = { code: "CONFIG_INVALID", path, message: expect.stringMatching(/line \d+, column \d+.*--format/) };
      expect([status, JSON.parse(stderr)]).toEqual([8, { error }]);
      expect(await config("get", path, "--format", "text")).toMatchObject({ status: 0, stdout: text });
    },
  );

  test.each([
    "retry=true\nretry.max=3\n",
    "# log.level = info\n",
    "limit/eu=3\n",
    'greeting="hi"\nhost=db\n',
    "port:8080\n",
    "server.port 8080\n",
  ])("config get and watch print the properties %j, which are neither TOML nor JSON", async (text) => {
    const path = `/${count++}`;
    expect(await config("set", path, "--file", await file("app.properties", text))).toMatchObject({ status: 0 });
    expect(await config("get", path)).toMatchObject({ status: 0, stdout: text });
    const watching = new Call(["config", "watch", path, "--json"], server);
    await watching.says('"version"');
    watching.interrupt();
    expect(JSON.parse((await watching.result).stdout)).toMatchObject({ text });
  });

  test("config set changes properties that have a key and its sub-key without --format", async () => {
    const path = await stored("retry=true\nretry.max=3\n");
    expect(await config("set", path, "retry=true\nretry.max=4\n")).toMatchObject({ status: 0 });
  });

  test("config set replaces YAML with JSON that repeats a key only with --format", async () => {
    const path = await stored("a: 1");
    const json = await file("app.json", '{"//": "a", "//": "b"}');
    const rejected = { status: 2, stderr: expect.stringMatching(/not valid yaml: duplicate key.*--format/) };
    expect(await config("set", path, "--file", json)).toMatchObject(rejected);
    expect(await textOf(path)).toBe("a: 1");
    expect(await config("set", path, "--file", json, "--format", "json")).toMatchObject({ status: 0 });
  });

  test("config set changes the format only with --format, and config rollback needs none", async () => {
    const path = await stored('{"a": 1}');
    const yaml = await file("app.yaml", "a: 2\n");
    const rejected = { status: 2, stderr: expect.stringMatching(/is yaml, but the configuration is json.*--format/) };
    expect(await config("set", path, "--file", yaml)).toMatchObject(rejected);
    expect(await config("set", path, "--file", yaml, "--format", "yaml")).toMatchObject({ status: 0 });
    for (const [version, text] of ['{"a": 1}', "a: 2\n"].entries()) {
      expect(await config("rollback", path, String(version))).toMatchObject({ status: 0, stderr: "" });
      expect(await textOf(path)).toBe(text);
    }
  });

  test("config rollback repairs a broken document, and restores one unless --format rejects it", async () => {
    const path = await stored("a: 1");
    await config("set", path, "{oops", "--format", "text");
    expect(await config("rollback", path, "0")).toMatchObject({ status: 0 });
    expect(await config("rollback", path, "1", "--format", "json")).toMatchObject({ status: 2 });
    expect(await textOf(path)).toBe("a: 1");
    expect(await config("rollback", path, "1")).toMatchObject({ status: 0 });
    expect(await textOf(path)).toBe("{oops");
  });

  test.each([
    ["app.yaml", "pool: 1", "pool = 99", 2],
    ["app.yaml", "pool: 1", "pool = {size: 1}", 2],
    ["app.yaml", "pool: 1", "pool:99", 2],
    ["app.yaml", "pool: 1", "pool size: 99", 0],
    ["app.yaml", "pool: 1", "{pool: 99}", 0],
    ["app.yaml", "10", "20", 0],
    ["app.properties", "pool=1", "pool:\n  size: 99", 2],
    ["app.properties", "pool=1", "pool: 99", 0],
  ])("config set of %s from %j to %j exits with status %i", async (name, before, text, status) => {
    const path = await stored(before, name);
    expect(await config("set", path, text)).toMatchObject({ status });
    expect(await textOf(path)).toBe(status === 0 ? text : before);
  });
});

describe("errors in input files", () => {
  test.each([
    ["a.json", '{\r\n  "password": hush\r\n}', "line 2, column 15"],
    ["a.json", '{\n  "password": "hush"', "line 2, column 21"],
    ["a.yaml", "a: 1\npassword: *hush\n", "line 2, column 11"],
    ["a.yaml", "a: 1\npassword: |hush\n", "line 2, column 12"],
    ["a.yaml", "a:\n  <<: hush\n", "line 2, column 3"],
    ["a.yaml", "hush: 1\rhush: 2\r", "line 2, column 1"],
    ["a.toml", "a = 1\npassword = hush\n", "line 2, column 12"],
    ["a.properties", "# \\users\npassword=\\uhush\n", "line 2, column 10"],
  ])("config set reports the position in %s of %j without quoting it", async (name, text, position) => {
    const { status, stderr } = await config("set", "/rejected", "--file", await file(name, text));
    expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringContaining(`at ${position};`) });
    expect(stderr).not.toContain("hush");
    expect(await client.exists("/rejected")).toBeUndefined();
  });

  test("import reports the position of a syntax error without quoting it", async () => {
    expect(await call(["import", await file("tree.json", '{\n "data": hush }')], server)).toMatchObject({
      status: 2,
      stderr: "quorate: the export is not JSON: expected a value at line 2, column 10\n",
    });
  });

  test.each([
    "ls --auth-file",
    "ls --tls-ca",
    "ls --tls-cert",
    "ls --tls-key",
    "ls --tls-passphrase-file",
    "import",
    "dev --port 0 --import",
    "config set /rejected --file",
  ])("%s reports an empty file as empty", async (line) => {
    for (const content of ["", "\r\n \n", "\ufeff", Buffer.from("\ufeff\r\n", "utf16le")]) {
      const path = await file("nothing", content);
      const rejected = { status: 2, stderr: expect.stringContaining(`${path} is empty`) };
      expect(await call([...line.split(" "), path], server)).toMatchObject(rejected);
    }
  });

  test("--auth-file rejects a file with only comments", async () => {
    expect(await call(["ls", "--auth-file", await file("auth", "# digest:a:b\n")], server)).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("is empty apart from comments"),
    });
  });
});

describe("config diff", () => {
  beforeAll(async () => {
    for (const n of [0, 1, 2]) await config("set", "/d", `a: x\nb: ${n}\n`, "--format", "yaml", "--author", "ann");
  });

  test.each([
    [[], 1, 2],
    [["0"], 0, 2],
    [["1", "0"], 1, 0],
  ])("with the versions %j prints a unified diff and exits with 1", async (versions, from, to) => {
    expect(await config("diff", "/d", ...versions)).toEqual({
      status: 1,
      stdout: `--- /d\tversion ${from}, by ann\n+++ /d\tversion ${to}, by ann\n@@ -1,2 +1,2 @@\n a: x\n-b: ${from}\n+b: ${to}\n`,
      stderr: "",
    });
  });

  test("prints nothing and exits with 0 if a file equals the current text", async () => {
    const same = await file("app.yaml", "\ufeffa: x\nb: 2\n");
    expect(await config("diff", "/d", "--file", same)).toEqual({ status: 0, stdout: "", stderr: "" });
  });

  test.each([
    ["a broken document", "a: ["],
    ["an empty document", ""],
    ["3,000 new lines", Array.from({ length: 3_000 }, (_, n) => `k${n}: 1`).join("\n")],
  ])("--json returns a patch that turns the current text into a file with %s", async (_what, text) => {
    const path = await file("app.yaml", text);
    const { status, stdout } = await config("diff", "/d", "--file", path, "--json");
    const result = JSON.parse(stdout) as { readonly diff: string };
    expect([status, result]).toMatchObject([1, { path: "/d", from: { version: 2 }, to: { file: path }, equal: false }]);
    expect(applyPatch(await textOf("/d"), result.diff)).toBe(text);
  });

  test("--format exits with 2 if the file does not parse", async () => {
    expect(await config("diff", "/d", "--format", "json", "--file", await file("a", '{"a": 1,}'))).toMatchObject({
      status: 2,
      stderr: expect.stringContaining("trailing comma before the bracket at line 1, column 9"),
    });
  });

  test("exits with 3 for a missing version or znode", async () => {
    expect(await config("diff", "/d", "9", "--json")).toMatchObject({
      status: 3,
      stderr: expect.stringContaining("VERSION_NOT_KEPT"),
    });
    expect(await config("diff", "/missing")).toMatchObject({ status: 3 });
  });
});

describe("ambiguous YAML", () => {
  const text = "user: shop\r\npassword: !hunter2\r\n";

  test.each([
    ["the znode's name", async () => [await stored("", "app.yaml"), text]],
    ["the stored text", async () => [await stored("user: shop\n"), text]],
    ["the file's name", async () => [await stored(""), "--file", await file("app.yml", text)]],
    ["--format", async () => [await stored(""), text, "--format", "yaml"]],
  ])("config set rejects a lone tag and names its line if %s indicates YAML", async (_name, prepare) => {
    const [path = "", ...rest] = await prepare();
    const { stderr } = await config("set", path, ...rest);
    expect(stderr).toMatch(/starts with "!".* line 2; quote it/);
    expect(stderr).not.toContain("hunter2");
    expect(await textOf(path)).not.toBe(text);
  });

  test.each([
    "off",
    "[No]",
    "10_000",
    "0640",
    "08",
    "12:30",
    "&word",
    "{{ name }}",
    '{ 404: a, "404": b }',
    "1e-3",
    "1e6",
    "1.5E3",
    "-.5",
    "2027-01-31",
    "2027-01-31T10:00:00Z",
    "2027-1-31 9:00:00.5 +1",
  ])("config set rejects the new value %s, but keeps and restores a stored one", async (value) => {
    const path = await stored(`a: 1\nb: ${value}\n`);
    const rejected = { status: 2, stderr: expect.stringMatching(/at line 2; /) };
    expect(await config("set", path, `b: ${value}\nc: ${value}\n`)).toMatchObject(rejected);
    expect((await client.exists(path))?.version).toBe(0);
    for (const next of [`b: ${value}\na: 2\n`, "a: 3\n"])
      expect(await config("set", path, next)).toMatchObject({ status: 0 });
    expect(await config("rollback", path, "0")).toMatchObject({ status: 0 });
  });

  test("config diff and rollback find a version that was dropped as a duplicate", async () => {
    const path = await stored("a: 0");
    for (const next of ["a: 1", "a: 1", "a: 2"]) await config("set", path, next, "--keep", "2");
    expect(await config("diff", path, "1")).toMatchObject({ stdout: expect.stringContaining("-a: 1") });
    expect(await config("rollback", path, "1")).toMatchObject({ status: 0 });
    expect(await textOf(path)).toBe("a: 1");
  });

  test.each([
    "{ on: y, off: n }",
    "'2024-05-01'",
    "[1.0e-3, 1.5E+3, .5, 2024-05, 2024-05-01-rc, 1e6a]",
    '"off"',
    "!!str off",
    "!env NAME",
    "[0, 007, 0.5, 0x1f, 1.2.3, a_1]",
  ])("config set accepts %s", async (value) => {
    expect(await config("set", await stored("a: 1"), `a: ${value}`)).toMatchObject({ status: 0 });
  });

  test.each(["properties", "text"])("config set --format %s accepts any value", async (format) => {
    expect((await config("set", await stored(""), text, "--format", format)).stderr).toBe("");
  });
});

test.each(["2027-02-30", "2027-02-29T10:00:00Z", "2100-02-29 10:00:00", "[2027-04-31]", "{ from.day = 2027-06-31 }"])(
  "config set rejects the new TOML date %s, but keeps and restores a stored one",
  async (value) => {
    const path = await stored(`[sale]\nb = ${value}\n`, "app.toml");
    const rejected = { status: 2, stderr: expect.stringContaining("a date that does not exist at line 3; ") };
    expect(await config("set", path, `[sale]\nb = ${value}\nc = ${value}\n`)).toMatchObject(rejected);
    for (const next of [`a = 2\n[sale]\nb = ${value}\n`, "a = 3\n"])
      expect(await config("set", path, next)).toMatchObject({ status: 0 });
    expect(await config("rollback", path, "0", "--format", "toml")).toMatchObject({ status: 0 });
  },
);

test.each(["a = 2028-02-29", "a = 2027-01-31T23:00:00-05:00", 'a = "2027-02-30" # 2027-02-30', "2027-02-30 = 1"])(
  "config set accepts the TOML %s",
  async (text) => {
    expect(await config("set", await stored("", "app.toml"), text)).toMatchObject({ status: 0 });
  },
);

test.each([
  ["dir=C:\\users", 2],
  ["color=\\\n  #fff\\u12", 2],
  ["color=\\\r\n#fff\\u12", 2],
  ["dir=C:\\\\users\nname=\\u00e9", 0],
  ["dir=C:\\\\\n# C:\\users", 0],
])("config set of the properties %j exits with %i", async (text, status) => {
  const stderr = status === 0 ? expect.any(String) : expect.stringContaining("malformed \\uXXXX escape");
  expect(await config("set", await stored("", "app.properties"), text)).toMatchObject({ status, stderr });
});

test("config rollback and diff reject a number that two versions have, and rollback accepts the mzxid", async () => {
  const path = `/${count++}`;
  await config("set", path, '"good"');
  const mzxid = `0x${(await client.exists(path))?.mzxid.toString(16)}`;
  await client.delete(path);
  await config("set", path, '"bad"');
  for (const name of ["rollback", "diff"])
    expect(await config(name, path, "0")).toMatchObject({ status: 2, stderr: expect.stringContaining(mzxid) });
  expect([(await config("rollback", path, mzxid)).status, await textOf(path)]).toEqual([0, '"good"']);
});
