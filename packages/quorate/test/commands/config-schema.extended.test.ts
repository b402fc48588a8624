import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Call, type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;
let schema: string;

/** Like valibot and arktype, it quotes the value. */
const validate = `(value) => typeof value.on === "boolean" ? { value } : { issues: [{ message: "got " + value.on, path: ["on"] }] }`;
const schemaWith = (check = validate): string => `{ "~standard": { version: 1, vendor: "test", validate: ${check} } }`;
const [good, bad] = ['{"on":true}', '{"on":"hunter2"}'];

async function file(name: string, text: string): Promise<string> {
  await writeFile(join(directory, name), text);
  return join(directory, name);
}

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true, checkLeaks: false });
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  client = await zookeeper.open();
  schema = await file("schema.mjs", `export default ${schemaWith()}`);
  vi.stubEnv("TMPDIR", directory);
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

const config = (...args: string[]): Promise<Called> => call(["config", ...args], server);
const stored = async (): Promise<string> => Buffer.from((await client.get("/app")).data ?? []).toString();

function expectRejected({ status, stdout, stderr }: Called, message = "is invalid: on: "): void {
  expect({ status, stdout, stderr }).toEqual({ status: 2, stdout: "", stderr: expect.stringContaining(message) });
  expect(stderr).not.toContain("hunter2");
}

test("config set --schema writes only a valid value, and names the keys of an invalid one", async () => {
  expect(await config("set", "/app", good, "--schema", schema)).toMatchObject({ status: 0 });
  expectRejected(await config("set", "/app", bad, "--schema", schema));
  expect(await stored()).toBe(good);
});

test.each([
  ["json", "is empty"],
  ["text", "the text is"],
])("config set --schema rejects an empty document as %s", async (format, message) => {
  expectRejected(await config("set", "/app", "", "--format", format, "--schema", schema), message);
  expect(await client.exists("/app")).toBeUndefined();
});

test("config edit --schema keeps the edited file if it is invalid", async () => {
  skipWithout("POSIX commands");
  await client.create("/app", good);
  vi.stubEnv("VISUAL", `cp ${await file("bad.json", bad)}`);
  const called = await config("edit", "/app", "--schema", schema);
  expectRejected(called);
  expect(await readFile(/saved in (\S+)/.exec(called.stderr)?.[1] ?? "", "utf8")).toBe(bad);
  expect(await stored()).toBe(good);
});

test.each([
  [bad, "the unchanged text is invalid: on: "],
  ["", "the unchanged text is empty"],
])("config edit --schema validates the unchanged text '%s'", async (text, message) => {
  skipWithout("POSIX commands");
  await client.create("/app", text);
  vi.stubEnv("VISUAL", "true");
  expectRejected(await config("edit", "/app", "--schema", schema), message);
});

test("config edit does not open the editor if the schema is missing", async () => {
  skipWithout("POSIX commands");
  await client.create("/app", good);
  vi.stubEnv("VISUAL", `touch ${join(directory, "opened")}`);
  expectRejected(await config("edit", "/app", "--schema", "none.mjs"), "the schema none.mjs does not exist");
  expect(existsSync(join(directory, "opened"))).toBe(false);
});

test("config rollback --schema restores only a version that it has validated", async () => {
  await using writer = await ConfigWatcher.open(client, "/app", {
    codec: "bytes",
    default: new Uint8Array(),
    history: { keep: 10 },
  });
  for (const text of [bad, '{"on":true,"a":"\xff"}', good, '{"on":false}'])
    await writer.set(Buffer.from(text, "latin1"));
  const rollback = (version: string): Promise<Called> => config("rollback", "/app", version, "--schema", schema);
  expectRejected(await rollback("0"));
  expectRejected(await rollback("1"), "version 1 is empty or is not UTF-8 text");
  expect(await rollback("9")).toMatchObject({ status: 3, stderr: expect.stringContaining("not in the history") });
  expect(await client.exists("/app")).toMatchObject({ version: 3 });
  expect(await rollback("2")).toMatchObject({ status: 0 });
  expect(await stored()).toBe(good);
});

test("config set --dry-run validates in the given format, without a server", async () => {
  const dryRun = (...args: string[]): Promise<Called> =>
    call(["config", "set", "/app", ...args, "--dry-run"], { connectString: "" });
  expect((await dryRun(good)).stdout).toBe("the text has valid syntax; nothing was written\n");
  const { stdout } = await dryRun("on = true", "--format", "toml", "--schema", schema, "--json");
  expect(JSON.parse(stdout)).toEqual({ path: "/app", valid: true });
  expectRejected(await dryRun("on = true", "--schema", schema), "is not valid json");
  expectRejected(await dryRun("--file", await file("a.yaml", "on: hunter2"), "--schema", schema));
});

test.each(["--wait", "--version=1", "--keep=1", "--author=me"])("config set --dry-run rejects %s", async (option) => {
  expectRejected(await config("set", "/app", good, "--dry-run", option), "cannot be used with");
});

test.each([
  ["throws", "throw new Error('no DB_URL')", "other.mjs: no DB_URL"],
  ["rejects", "await Promise.reject(new Error('no DB_URL'))", "other.mjs: no DB_URL"],
  ["has no default export", `export const schema = ${schemaWith()}`, "must be a Standard Schema"],
  ["exports null", "export default null", "must be a Standard Schema"],
  [
    "throws in validate()",
    `export default ${schemaWith("(value) => { throw new Error(value.on) }")}`,
    "threw an error",
  ],
  ["validates asynchronously", `export default ${schemaWith(`async ${validate}`)}`, "is invalid: on: "],
])("config set writes nothing and gives the reason if the schema %s", async (_name, code, message) => {
  expectRejected(await config("set", "/app", bad, "--schema", await file("other.mjs", code)), message);
  expect(await client.exists("/app")).toBeUndefined();
});

test.each(["timeout", "Ctrl-C"])("%s ends the wait for a schema that never finishes loading", async (end) => {
  const never = await file("never.mjs", "onSchemaStart(); await new Promise(() => {})");
  const started = new Promise((resolve) => vi.stubGlobal("onSchemaStart", resolve));
  // Sockets would keep the timers real.
  await client.close();
  await server.close();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const running = new Call(["config", "set", "/app", good, "--dry-run", "--schema", never], server);
  await started;
  vi.unstubAllGlobals();
  if (end === "Ctrl-C") running.interrupt();
  else await vi.advanceTimersByTimeAsync(30_000);
  const expected = end === "Ctrl-C" ? { status: 130 } : { status: 2, stderr: expect.stringContaining("within 30s") };
  expect(await running.result).toMatchObject(expected);
});

test("config set rejects a file name as the text, except with --format text", async () => {
  const advice = "use --file to read it, or --format text";
  for (const name of ["missing.yaml", "-", "C:\\app.yml", await file("my app.conf", "")]) {
    expectRejected(await config("set", "/app.yaml", name), advice);
    expectRejected(await config("set", "/app.yaml", name, "--dry-run"), advice);
    expect(await config("set", "/app", name, "--format", "text")).toMatchObject({ status: 0 });
  }
  expect(await client.exists("/app.yaml")).toBeUndefined();
  expect(await config("set", "/app.yaml", "include: app.yaml")).toMatchObject({ status: 0 });
});

test("config set --dry-run accepts 520 kB and rejects 530 kB, as the write does", async () => {
  const set = (length: number, ...args: string[]): Promise<Called> =>
    config("set", "/app", `"${"é".repeat(length)}"`, ...args);
  for (const args of [["--dry-run"], [], []]) expect(await set(260_000, ...args)).toMatchObject({ status: 0 });
  expect(await set(265_000)).toMatchObject({ status: 8 });
  expect(await set(265_000, "--dry-run")).toMatchObject({ status: 8, stderr: expect.stringContaining("size limit") });
});

test("config set --schema warns of ignored keys, but not of a renamed key", async () => {
  const check = "({ old, pools }) => ({ value: { renamed: old, pools: pools.map(({ size = 1 }) => ({ size })) } })";
  const lax = await file("lax.mjs", `export default ${schemaWith(check)}`);
  const { status, stderr } = await config("set", "/app", '{"old":1,"pools":[{"szie":2}]}', "--schema", lax);
  expect([status, stderr]).toEqual([0, expect.stringMatching(/ignores these keys of the text: pools\.0\.szie\n$/)]);
});

test.for([
  ["/motd.txt", "motd.txt"],
  ["/motd.txt", "-"],
  ["/app.yaml", "conf/app.yaml.tpl"],
  ["/app.yaml", "app.yaml\r"],
])("config set %s rejects the text %j as a file name", async (args) => {
  expectRejected(await config("set", ...args), "looks like a file name");
});

test("config set --schema warns of an ignored key despite a random default, and hides a token above it", async () => {
  const check = "() => ({ value: { id: Math.random(), apiKeys: { sk_live_4f9a: {} } } })";
  const random = await file("random.mjs", `export default ${schemaWith(check)}`);
  const { stderr } = await config("set", "/app", '{"apiKeys":{"sk_live_4f9a":{"note":1}}}', "--schema", random);
  expect(stderr).toMatch(/: apiKeys\.\*\.note\n$/);
});

test.for([
  ["equals its default", "({ size = 10 }) => ({ value: { poolSize: size } })"],
  ["is used in a function", "({ size }) => ({ value: { fits: (count) => count <= size } })"],
  ["is returned inside another key", "(pool) => ({ value: { pool, id: Math.random() } })"],
])("config set --schema does not warn of a renamed key that %s", async ([, check]) => {
  const renaming = await file("renaming.mjs", `export default ${schemaWith(check)}`);
  const { status, stderr } = await config("set", "/app", '{"size":10}', "--schema", renaming);
  expect([status, stderr]).toEqual([0, ""]);
});

test("config set --schema runs the schema only on the given document", async () => {
  const log = await file("inputs.txt", "");
  const check = `async (input) => {
    (await import("node:fs")).appendFileSync(${JSON.stringify(log)}, JSON.stringify(input) + "\\n");
    return { value: {} };
  }`;
  const recording = await file("recording.mjs", `export default ${schemaWith(check)}`);
  expect(await config("set", "/app", '{"a":1,"b":2}', "--schema", recording)).toMatchObject({ status: 0 });
  expect(new Set((await readFile(log, "utf8")).trim().split("\n"))).toEqual(new Set(['{"a":1,"b":2}']));
});

test("config set --schema does not warn of keys that the schema lists, and does not read a shared object repeatedly", async () => {
  const check = `({ hosts }) => {
    let reads = 0;
    const shared = new (class {})();
    Object.defineProperty(shared, "part", { enumerable: true, get: () => ++reads > 1 && process.stderr.write("again") });
    return { value: { hosts: Object.keys(hosts), both: new (class { a = shared; b = shared })() } };
  }`;
  const listing = await file("listing.mjs", `export default ${schemaWith(check)}`);
  const { stderr } = await config("set", "/app", '{"hosts":{"a":1},"typo":1}', "--schema", listing);
  expect(stderr).toBe("warning: the schema ignores these keys of the text: typo\n");
});

test.each([["set", "on=true\nn=3"], ["edit"], ["rollback", "0"]])(
  "config %s --schema requires --format if the document can be TOML or properties",
  async (name, ...args) => {
    skipWithout("POSIX commands");
    vi.stubEnv("VISUAL", "printf on=false >");
    for (const n of [1, 2]) await config("set", "/app", `on=true\nn=${n}`, "--format", "toml");
    const write = [name, "/app", ...args, "--schema", schema];
    const rejected = await config(...write);
    expectRejected(rejected, "--format toml or --format properties");
    expect(rejected.stderr).not.toContain("your edits");
    expect(await stored()).toBe("on=true\nn=2");
    expect(await config(...write, "--format", "toml")).toMatchObject({ status: 0 });
  },
);

test("config set --schema needs no --format if the file's extension tells TOML from properties", async () => {
  await client.create("/app", "on=false");
  const toml = await file("app.toml", "on=true");
  expect(await config("set", "/app", "--file", toml, "--schema", schema)).toMatchObject({ status: 0 });
});
