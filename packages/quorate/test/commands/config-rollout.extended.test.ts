import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { commandGroups } from "../../src/cli/command-table.ts";
import { Interpreter } from "../../src/commands/shell/interpreter.ts";
import { wordsOf } from "../../src/commands/shell/words.ts";
import { Call, type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;

const path = "/config/my app";
const reports = "/config/.history/my app@instances";
const config = (...args: string[]): Promise<Called> => call(["config", ...args], server);

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open();
  await config("set", path, '{"on":true}');
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  process.exitCode = undefined;
});

/** Opens a watcher that requires a boolean at `key`, and waits for its report. */
async function instance(id: string, key = "on"): Promise<ConfigWatcher> {
  const validate = (value: unknown) =>
    typeof (value as { on?: unknown }).on === "boolean" ? { value } : { issues: [{ message: "no", path: [key] }] };
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
  const watcher = await ConfigWatcher.open(client, path, { schema, report: { id } });
  await eventually(async () => (await watcher.instances()).some((one) => one.id === id));
  return watcher;
}

/** Creates the report of an instance that never reads another version. */
async function stuck(id: string): Promise<void> {
  const report = { format: 1, id, version: 0, mzxid: "1", source: "server", seen: "1" };
  await client.create(`${reports}/stuck`, JSON.stringify(report), { parents: true });
}

/** Starts a write, and resolves when it is stored. */
async function waiting(...args: string[]): Promise<Call> {
  const running = new Call(["config", "set", path, '{"on":false}', "--wait", ...args], server);
  await eventually(async () => (await client.exists(path))?.version === 1);
  return running;
}

/** Also waits until the command reads the reports, which it does after the response to its write. */
async function polling(): Promise<Call> {
  const children = vi.spyOn(Object.getPrototypeOf(client) as Client, "children");
  const running = await waiting("--json");
  await eventually(() => children.mock.calls.filter(([read]) => read === reports).length > 2);
  return running;
}

function expectOutcome({ status, stdout }: Called, expected: number, state: string, instances: object[]): void {
  const document = { path, version: 1, mzxid: expect.any(String), state, instances };
  expect([status, JSON.parse(stdout)]).toMatchObject([expected, document]);
  expect(JSON.parse(stdout)).not.toHaveProperty("text");
}

test("config status exits with 3 if no instance reports", async () => {
  const { status, stdout, stderr } = await config("status", path, "--json");
  expect([status, JSON.parse(stdout)]).toMatchObject([3, { path, instances: [] }]);
  expect(stderr).toContain("{ report: true }");
});

test("config status exits with 0 only if all instances have applied the version, and skips malformed reports", async () => {
  await using _ = await instance("a");
  await client.create(`${reports}/malformed`, "{");
  await client.create(`${reports}/huge`, "x".repeat(500_000));
  expect(await config("status", path)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/\na +0 +applied\n$/),
  });
  await stuck("b");
  expect(await config("status", path)).toMatchObject({ status: 1, stdout: expect.stringMatching(/b +0 +behind/) });
});

test("--wait --json prints the instances as config status does once all have applied the write", async () => {
  await using watcher = await instance("a");
  const called = await config("set", path, '{"on":false}', "--wait", "--json");
  const { instances } = JSON.parse((await config("status", path, "--json")).stdout) as { instances: object[] };
  expectOutcome(called, 0, "applied", instances);
  expect([instances, watcher.value, called.stderr]).toMatchObject([[{ id: "a", version: 1 }], { on: false }, ""]);
});

test("--wait exits with 3 if no instance reports", async () => {
  expectOutcome(await config("set", path, "{}", "--wait", "--json"), 3, "unreported", []);
});

test("--wait exits with 7 and names the instance that is behind", async () => {
  await stuck("slow");
  const called = await config("set", path, "{}", "--wait=1ms", "--json");
  expectOutcome(called, 7, "behind", [{ id: "slow", state: "behind" }]);
  expect(called.stderr).toContain("version 1 is stored, but not yet applied by 1 of 1 (slow)");
});

test("--wait exits with 4 if another write replaces the version", async () => {
  await stuck("slow");
  const running = await polling();
  await client.set(path, "{}");
  expectOutcome(await running.result, 4, "replaced", [{ id: "slow" }]);
});

test("--wait exits with 7 if an instance stops reporting before it has reported the version", async () => {
  await stuck("slow");
  const running = await polling();
  await client.delete(`${reports}/stuck`);
  const called = await running.result;
  expectOutcome(called, 7, "gone", []);
  expect(called.stderr).toMatch(/stopped reporting before they applied it: slow; .*--min-instances/);
});

test("--wait exits with 0 if an instance stops after it has applied the version", async () => {
  const early = await instance("early");
  await stuck("slow");
  const running = await polling();
  await eventually(async () => (await early.instances())[0]?.state === "applied");
  // Each poll starts with a sync, so the second sync follows a poll that has read the report.
  const sync = vi.spyOn(Object.getPrototypeOf(client) as Client, "sync");
  await eventually(() => sync.mock.calls.length >= 2);
  await early.close();
  await eventually(async () => (await client.children(reports)).length === 1);
  const seen = String((await client.exists(path))?.mzxid);
  const report = { format: 1, id: "slow", version: 1, mzxid: seen, source: "server", seen };
  await client.set(`${reports}/stuck`, JSON.stringify(report));
  expectOutcome(await running.result, 0, "applied", [{ id: "slow" }]);
});

test("--wait writes nothing if it cannot list the instances", async () => {
  await stuck("slow");
  await client.setAcl(reports, [{ perms: 2, id: { scheme: "world", id: "anyone" } }]);
  expect(await config("set", path, "{}", "--wait")).toMatchObject({ status: 5 });
  expect((await client.exists(path))?.version).toBe(0);
});

test.each([
  ["Ctrl-C", 130],
  ["an error", 5],
])("--wait says that the version is stored after %s", async (end, status) => {
  await stuck("slow");
  const running = await polling();
  if (end === "Ctrl-C") running.interrupt();
  else await client.setAcl(reports, [{ perms: 2, id: { scheme: "world", id: "anyone" } }]);
  const called = await running.result;
  expectOutcome(called, status, "unknown", []);
  expect(called.stderr).toContain("version 1 is stored");
});

test.each([
  ["the same format", ['{"on":"hunter2"}'], "on"],
  ["another format", ['on = "hunter2"', "--format", "toml"], "(undecodable)"],
])("--wait advises a rollback that works as printed after a rejected write in %s", async (_name, args, issue) => {
  await using _ = await instance("a");
  const elsewhere = { connectString: `${server.connectString}/other` };
  const { status, stderr } = await call(
    ["config", "set", path, ...args, "--wait", "--connect", server.connectString],
    elsewhere,
  );
  expect([status, stderr]).toEqual([1, expect.stringContaining(`is stored, but rejected by 1 of 1 (a): ${issue}; `)]);
  expect(stderr).not.toContain("hunter2");
  const words = wordsOf(/to undo it: quorate (.*)/.exec(stderr)?.[1] ?? "");
  expect(await call([...words, "--wait"], elsewhere)).toMatchObject({ status: 0 });
  expect(Buffer.from((await client.get(path)).data ?? []).toString()).toBe('{"on":true}');
});

test("config edit --wait reports a rejection and advises a rollback", async () => {
  skipWithout("POSIX commands");
  await using _ = await instance("a");
  vi.stubEnv("VISUAL", "printf {} >");
  const called = await config("edit", path, "--wait", "--json");
  expectOutcome(called, 1, "rejected", [{ id: "a", issues: ["on"] }]);
  expect(called.stderr).toContain("to undo it: quorate config rollback");
});

test("--wait in quorate shell advises a line that the shell accepts", async () => {
  await using _ = await instance("a");
  const shell = new Interpreter({ connect: server.connectString }, commandGroups);
  vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const rejected = await shell.execute(`config set '${path}' {} --wait`);
  const advice = /to undo it: (.*)/.exec(stderr.mock.calls.join("\n"))?.[1];
  const undone = await shell.execute(`${advice} --wait`);
  await shell.close();
  expect([rejected, undone, (await client.exists(path))?.version]).toEqual([1, 0, 2]);
});

test("config status and --wait escape the ids and keys of reports", async () => {
  await using _ = await instance("a\x1b[2J", "key\x1b[2J");
  const applied = await config("set", path, '{"on":false}', "--wait");
  const rejected = await config("set", path, "{}", "--wait");
  const { stdout } = await config("status", path);
  expect(applied.stderr).toContain("applied by 1 of 1 (a\\x1b[2J)");
  expect(rejected.stderr).toContain("(a\\x1b[2J): key\\x1b[2J");
  expect(stdout).toMatch(/a\\x1b\[2J +1 +rejected +key\\x1b\[2J/);
});

test.each([
  ["a history", []],
  ["a history", ["--ephemeral"]],
  ["no history", []],
  ["no history", ["--ephemeral"]],
])("export of a configuration with %s and %j is the same with reports", async (history, options) => {
  if (history === "no history") await client.delete("/config/.history", { recursive: true });
  // The directory's sequence counter counts the create of `.history`.
  const exported = async () => {
    const result = await call(["export", ...options], server);
    return { ...result, stdout: result.stdout.replaceAll(/"counter": \d+/g, '"counter": 0') };
  };
  const before = await exported();
  await using _ = await instance("a");
  await client.create(`${reports}/unreadable`, "", { acl: [{ perms: 2, id: { scheme: "world", id: "anyone" } }] });
  expect(await exported()).toEqual(before);
  expect(before.stdout.includes(".history")).toBe(history === "a history");
});

test("--wait waits for an instance whose report appears only after the write", async () => {
  await instance("lax");
  await client.delete(reports, { recursive: true });
  const running = await waiting("--json");
  await eventually(async () => (await client.exists(reports))?.numChildren === 1);
  const seen = String((await client.exists(path))?.mzxid);
  const rejected = { reason: "schema", keys: ["on"] };
  const report = { format: 1, id: "strict", version: 0, mzxid: "1", source: "server", seen, rejected };
  await client.create(`${reports}/strict`, JSON.stringify(report));
  expectOutcome(await running.result, 1, "rejected", [{ id: "lax" }, { id: "strict" }]);
});

test("export keeps the history of a configuration whose name ends with @instances", async () => {
  await config("set", "/config/a@instances", "{}");
  const { nodes } = JSON.parse((await call(["export", "/config"], server)).stdout) as { nodes: { path: string }[] };
  expect(nodes.map((node) => node.path)).toContainEqual(expect.stringMatching(/a@instances\/\d+$/));
});

test.each([
  ["gone", 7, ["set", path, '{"on":false}', "--wait"]],
  ["applied", 0, ["rollback", path, "0", "--wait"]],
  ["applied", 0, ["set", path, '{"on":false}', "--wait", "--min-instances=1"]],
  ["rejected", 1, ["set", path, "{}", "--wait"]],
  ["rejected", 1, ["set", path, "{}", "--wait", "--min-instances=2"]],
  ["behind", 7, ["set", path, '{"on":false}', "--wait=1ms", "--min-instances=2"]],
] as const)("--wait names an instance that the write ends, in the state %s (%i) of %j", async (state, status, args) => {
  // In one case, another instance has the same id, as after a restart.
  await using _ = await instance(args[0] === "rollback" ? "crashed" : "a");
  await stuck("crashed");
  const write = ConfigWatcher.prototype[args[0]];
  vi.spyOn(ConfigWatcher.prototype, args[0]).mockImplementation(async function (
    this: ConfigWatcher,
    ...given: unknown[]
  ) {
    await client.delete(`${reports}/stuck`);
    return Reflect.apply(write, this, given);
  });
  const called = await config(...args, "--json");
  expect([called.status, JSON.parse(called.stdout)]).toMatchObject([status, { state, gone: ["crashed"] }]);
  expect(called.stderr).toMatch(/stopped reporting .*: crashed/);
});

test("--min-instances waits for an instance that starts after the write", async () => {
  await using _ = await instance("a");
  const running = await waiting("--min-instances=2", "--json");
  await using _late = await instance("b");
  expectOutcome(await running.result, 0, "applied", [{ id: "a" }, { id: "b" }]);
});

test.each([["set", "{}"], ["edit"], ["rollback", "0"]])(
  "config %s rejects --min-instances without --wait",
  async (name, ...args) => {
    const { status, stderr } = await config(name, path, ...args, "--min-instances=1");
    expect([status, stderr]).toEqual([2, expect.stringContaining("--min-instances requires --wait")]);
  },
);

test.each([
  [3, []],
  [7, ["--min-instances=1"]],
])("--wait exits with %i given %j, and suspects only the path of a new znode", async (status, args) => {
  const write = (): Promise<Called> => config("set", "/config/typo", "{}", "--wait=1ms", ...args);
  expect(await write()).toMatchObject({ status, stderr: expect.stringContaining("mistyped") });
  expect(await write()).toMatchObject({ status, stderr: expect.not.stringContaining("mistyped") });
});

test("--if-changed writes a document once, and --wait then checks the stored version", async () => {
  await using _ = await instance("a");
  const write = (): Promise<Called> => config("set", path, "{}", "--if-changed", "--wait", "--json");
  expectOutcome(await write(), 1, "rejected", [{ id: "a" }]);
  expectOutcome(await write(), 1, "rejected", [{ id: "a" }]);
});

test("--if-changed writes if only a quorum sync reveals another text", async () => {
  vi.spyOn(Object.getPrototypeOf(client) as Client, "sync").mockImplementationOnce(async (_path, options) => {
    if (options?.quorum === true) await client.set(path, "{}");
  });
  expect((await config("set", path, '{"on":true}', "--if-changed")).stdout).toContain("now has version 2");
});
