/** What the command says if its result is probably not what the operator meant. */
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { encodedPathHint, withEncodedPathHint } from "../../src/cli/encoded-path.ts";
import { Call, call, useTerminal } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
  await client.create("/flag", "on");
});

async function stderrOf(line: string, chroot = ""): Promise<string> {
  return (await call(line.split(" "), { connectString: server.connectString + chroot })).stderr;
}

test("a missing chroot is reported once, and only on a terminal", async () => {
  expect(await stderrOf("services", "/typo")).toBe("");
  useTerminal();
  for (const line of ["services", "ls /", "locks", "config get /app"])
    expect((await stderrOf(line, "/typo")).match(/chroot/g), line).toHaveLength(1);
  expect(await stderrOf("ls /", "/typo")).not.toMatch("-101");
  for (const line of ["services --quiet", "services --json"])
    expect(await stderrOf(line, "/typo")).not.toMatch("chroot");
  expect(await stderrOf("services", "/flag")).not.toMatch("chroot");
});

test("config set reports a new document, only on a terminal", async () => {
  expect(await stderrOf("config set /scripted {}")).toBe("");
  useTerminal();
  expect(await stderrOf("config set /typed {}")).toMatch("created /typed");
  for (const text of ["{}", '{"a":1}']) expect(await stderrOf(`config set /typed ${text}`)).not.toMatch("created");
});

test.each([
  ["/worker", "/worker"],
  ["/group", "/group/worker"],
])("alive %s --watch reports %s, which is missing at first", async (path, member) => {
  const watching = new Call(["alive", path, "--watch"], server);
  await eventually(() => server.leaks().watches.some((watch) => watch.path === path));
  await client.create(member, null, { mode: "ephemeral", parents: true });
  await watching.says("alive");
  await client.delete(member);
  await watching.says("dead");
  watching.interrupt();
  expect((await watching.result).stdout).toMatch(/^\S+ +alive +worker\n\S+ +dead +worker\n$/);
});

test("alive says that it does not list members with a TTL", async () => {
  await client.create("/ttl/worker", "up", { ttlMs: 600_000, parents: true });
  const result = { status: 1, stdout: "no live members\n", stderr: expect.stringContaining("TTL") };
  for (const path of ["/ttl", "/ttl/worker"]) expect(await call(["alive", path], server)).toEqual(result);
  await client.set("/ttl", "a group's own data");
  await client.delete("/ttl/worker");
  expect(await stderrOf("alive /ttl")).toBe("");
});

test.each(["locks", "unlock"])("%s explains that an idle lock has no znode", async (command) => {
  const stderr = "quorate: /idle does not exist; the servers delete idle locks\n";
  expect(await call([command, "/idle"], server)).toEqual({ status: 3, stdout: "", stderr });
  expect(JSON.parse(await stderrOf(`${command} /idle --json`)).error).toMatchObject({ code: "NO_NODE", path: "/idle" });
});

describe("a path whose key znodePath has encoded", () => {
  const [typed, encoded] = ["/app:1/ann@example.org", "/app:1/ann%40example.org"];
  const hint = `; did you mean ${encoded}? znodePath encodes keys`;

  beforeAll(async () => void (await client.create(`${encoded}/child`, "kept", { parents: true })));

  test.each([
    ["locks PATH", 3],
    ["unlock PATH", 3],
    ["get PATH", 3],
    ["get PATH --json", 3],
    ["ls PATH", 3],
    ["stat PATH", 3],
    ["set PATH new", 3],
    ["create PATH/new", 3],
    ["delete PATH --recursive", 3],
    ["delete PATH --recursive --if-exists", 0],
    ["config get PATH", 3],
    ["counter get PATH", 0],
    ["leader PATH", 1],
    ["shards PATH", 1],
    ["queue list PATH", 0],
    ["queue retry PATH --all", 0],
    ["schedule PATH", 3],
    ["schedule pause PATH", 3],
    ["doctor --path PATH", 1],
  ])("%s names the encoded path, leaves it unchanged, and exits with status %i", async (line, expected) => {
    const before = await client.exists(encoded);
    const { status, stdout, stderr } = await call(line.replace("PATH", typed).split(" "), server);
    expect([status, stdout + stderr]).toEqual([expected, expect.stringContaining(hint)]);
    expect([await client.exists(encoded), await client.exists(typed)]).toEqual([before, undefined]);
  });

  test("get --json keeps the code and the typed path", async () => {
    expect(JSON.parse(await stderrOf(`get ${typed} --json`)).error).toMatchObject({ code: "NO_NODE", path: typed });
  });

  test("get names no path if the encoded path is missing too", async () => {
    expect(await stderrOf("get /app:1/bob@example.org")).not.toMatch("did you mean");
  });

  test("the lookup sends no request if encoding changes nothing, or if the error is not about a missing znode", async () => {
    const exists = vi.spyOn(client, "exists");
    onTestFinished(() => exists.mockRestore());
    const lookup = { client, signal: new AbortController().signal };
    for (const path of ["/", "/rooms/ann"]) expect(await encodedPathHint(lookup, path)).toBe("");
    const conflict = { code: "BAD_VERSION", path: typed };
    expect(await withEncodedPathHint(lookup, conflict)).toBe(conflict);
    expect(exists).not.toHaveBeenCalled();
  });

  test("a failed lookup keeps the error", async () => {
    const missing = { code: "NO_NODE", path: typed };
    expect(await withEncodedPathHint({ client, signal: AbortSignal.abort() }, missing)).toBe(missing);
  });
});

test.each(["ls /a/", "services --base /a/"])("%s rejects the slash without advice for programs", async (line) => {
  expect(await stderrOf(line)).toMatch(/, got "\/a\/"\n$/);
});
