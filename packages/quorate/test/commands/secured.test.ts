import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { Client, connect, creatorAcl, openAcl, Permission } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { commandGroups } from "../../src/cli/command-table.ts";
import { Output } from "../../src/cli/output.ts";
import { Interpreter } from "../../src/commands/shell/interpreter.ts";
import { Call, call } from "../support/call.ts";

const saslUsers = { app: "old" };
let server: EmbeddedServer;
let ops: Client;

beforeEach(async () => {
  saslUsers.app = "old";
  server = await EmbeddedServer.start({ saslUsers });
  const auth = { scheme: "digest", username: "ops", password: "pw" } as const;
  ops = await connect(server.connectString, { auth, logger: false });
});

afterEach(async () => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  await server.close();
  await ops.close({ timeoutMs: 1 });
});

describe("below a protected znode", () => {
  beforeEach(async () => {
    vi.stubEnv("QUORATE_AUTH", "digest:ops:pw");
    await ops.create("/app/inner", null, { acl: creatorAcl, parents: true });
  });

  const aclOf = async (path: string) => (await ops.getAcl(path)).acl;

  async function warningsOf(line: string, chroot = ""): Promise<string[]> {
    const called = await call(line.split(" "), { connectString: server.connectString + chroot });
    expect(called).toMatchObject({ status: 0 });
    return called.stderr.match(/^warning: .*/gm) ?? [];
  }

  async function warningsInShell(lines: readonly string[], options = {}): Promise<string[]> {
    const warn = vi.spyOn(Output.prototype, "warn").mockReturnValue();
    vi.spyOn(Output.prototype, "line").mockReturnValue();
    const shell = new Interpreter({ connect: server.connectString, ...options }, commandGroups);
    for (const line of lines) expect(await shell.execute(line)).toBe(0);
    await shell.close();
    return warn.mock.calls.flat();
  }

  async function statusesInShell(lines: readonly string[]): Promise<number[]> {
    for (const method of ["line", "failure"] as const) vi.spyOn(Output.prototype, method).mockReturnValue();
    const shell = new Interpreter({ connect: server.connectString }, commandGroups);
    const statuses: number[] = [];
    for (const line of lines) statuses.push(await shell.execute(line));
    await shell.close();
    return statuses;
  }

  test("config set --default-acl protects the value and its history", async () => {
    expect(await warningsOf("--default-acl creator config set /app/c {}")).toEqual([]);
    for (const path of ["/app/c", "/app/.history", "/app/.history/c"])
      expect(await aclOf(path)).toEqual(await aclOf("/app"));
  });

  test("create uses QUORATE_DEFAULT_ACL unless --acl is given", async () => {
    vi.stubEnv("QUORATE_DEFAULT_ACL", "creator");
    for (const line of ["create /app/a", "create /app/b --acl open"]) expect(await warningsOf(line)).toEqual([]);
    expect([await aclOf("/app/a"), await aclOf("/app/b")]).toEqual([await aclOf("/app"), openAcl]);
  });

  test("--default-acl rejects a password in place of a hash, without printing it", async () => {
    const { status, stderr } = await call(["create", "/app/a", "--default-acl", "digest:ops:sesame:r"], server);
    expect([status, stderr]).toEqual([2, expect.stringContaining("digest:user:hash:perms")]);
    expect(stderr).not.toContain("sesame");
  });

  test("the shell applies its --default-acl to its commands", async () => {
    expect(await warningsInShell(["create /app/a"], { defaultAcl: "creator" })).toEqual([]);
    expect(await aclOf("/app/a")).toEqual(await aclOf("/app"));
  });

  test.for<[string, number]>([
    ["create /app/a", 2],
    ["create /app/a --quiet", 2],
    ["create /app/a --json", 2],
    ["create /app/a/b -p", 2],
    ["create /app/a- --sequential", 2],
    ["config set /app/a {}", 2],
    ["counter add /app/a", 2],
    ["counter set /app/a 1", 2],
    ["queue put /app/a 1", 2],
    ["schedule /app/a --every 1h -- node -v", 2],
    ["lock /app/a -- node -v", 125],
    ["lock /app -- node -v", 125],
    ["lead /app/a -- node -v", 125],
    ["register a --base /app --address h -- node -v", 125],
  ])("%s exits with %i, names --default-acl once and creates nothing", async ([line, status]) => {
    const stderr = expect.stringMatching(/\/app is protected.*--default-acl/);
    const called = await call(line.split(" "), server);
    expect(called).toEqual({ status, stdout: "", stderr });
    expect(called.stderr.match(/is protected/g)).toHaveLength(1);
    expect(await ops.children("/app")).toEqual(["inner"]);
  });

  test("register does not start its child if only a later health check would create an open znode", async () => {
    await using closed = await refusingPort();
    const line = `register a --base /app --address h --health-url http://${closed.connectString}/ -- node -v`;
    const stderr = expect.stringContaining("--default-acl");
    expect(await call(line.split(" "), server)).toMatchObject({ status: 125, stderr });
  });

  test("create reports an existing znode, a missing parent and a missing permission as usual", async () => {
    expect(await call(["create", "/app/inner"], server)).toMatchObject({ status: 4 });
    expect(await call(["create", "/app/a/b"], server)).toMatchObject({ status: 3 });
    vi.stubEnv("QUORATE_AUTH", "digest:ops:wrong");
    expect(await call(["create", "/app/a"], server)).toMatchObject({ status: 5 });
  });

  test.for([
    ["getAcl", "/a", 0],
    ["getAcl", "/app/a", 2],
    ["multi", "/app/a", 2],
  ] as const)("after a lost response to the %s of its check, create %s exits with %i", async ([op, path, status]) => {
    const lost = server.failNext({ op, when: "after" });
    expect(await call(["create", path], server)).toMatchObject({ status });
    await lost.settled;
    expect((await ops.exists(path)) !== undefined).toBe(status === 0);
  });

  test("create --parents succeeds if the nearest existing ancestor is open", async () => {
    await ops.create("/app/public");
    expect(await warningsOf("create /app/public/a/b -p")).toEqual([]);
    expect(await aclOf("/app/public/a/b")).toEqual(openAcl);
  });

  test("config set adds a version to a protected configuration without --default-acl", async () => {
    await warningsOf("config set /app/c {} --default-acl creator");
    expect(await warningsOf("config set /app/c []")).toEqual([]);
    for (const name of await ops.children("/app/.history/c"))
      expect(await aclOf(`/app/.history/c/${name}`)).toEqual(await aclOf("/app"));
  });

  test("doctor measures writes although --default-acl omits its identity", async () => {
    expect((await call(["doctor", "--default-acl", "read"], server)).stdout).toMatch(/writes.*median/);
  });

  test("export --acl omits a znode that is deleted before its ACL is read", async () => {
    const getAcl = vi.spyOn(Client.prototype, "getAcl").mockImplementation(async (path) => {
      await ops.delete("/app/inner").catch(() => {});
      getAcl.mockRestore();
      return ops.getAcl(path);
    });
    const { status, stdout } = await call(["export", "/app", "--acl"], server);
    expect(status).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({ nodes: [{ path: "" }] });
  });

  test("the shell rejects an open znode only after addauth", async () => {
    vi.stubEnv("QUORATE_AUTH", undefined);
    await ops.create("/box", null, { acl: openAcl.map(({ id }) => ({ id, perms: Permission.create })) });
    expect(await statusesInShell(["create /box/a", "addauth digest ops:pw", "create /box/b"])).toEqual([0, 0, 2]);
    expect(await ops.exists("/box/b")).toBeUndefined();
  });

  test("the shell follows its own changes of a parent's ACL", async () => {
    const lines = ["create /x/a -p", "acl /x --set creator", "create /x/b", "acl /x --set open", "create /x/c"];
    expect(await statusesInShell(lines)).toEqual([0, 0, 2, 0, 0]);
    expect((await ops.children("/x")).toSorted()).toEqual(["a", "c"]);
  });

  test("create exits with 2 if it has no permission to read the parent's ACL", async () => {
    await ops.create("/box", null, { acl: creatorAcl.map(({ id }) => ({ id, perms: Permission.create })) });
    expect(await call(["create", "/box/a"], server)).toMatchObject({ status: 2 });
    expect(await ops.exists("/box/a")).toBeUndefined();
  });

  test.for([
    ["/a", "/app", "/"],
    ["/inner/a", "/app", "/inner"],
    ["/", "/app/new", "/app (above the chroot)"],
  ] as const)("create %s in the chroot %s names %s as protected", async ([path, chroot, name]) => {
    const called = await call(["create", path], { connectString: server.connectString + chroot });
    expect(called).toMatchObject({ status: 2, stderr: expect.stringContaining(`: ${name} is protected`) });
  });

  test.for(["--default-acl open", "--acl open"])("create %s creates an open znode", async (flag) => {
    expect(await warningsOf(`create /app/a ${flag}`)).toEqual([]);
    expect(await aclOf("/app/a")).toEqual(openAcl);
  });

  test("create succeeds if the parent withholds only the admin permission", async () => {
    await ops.create("/app/a", null, {
      acl: openAcl.map(({ id, perms }) => ({ id, perms: perms ^ Permission.admin })),
    });
    expect(await warningsOf("create /app/a/b")).toEqual([]);
  });
});

describe("after the server rejects its login", () => {
  const register = "register a --address 127.0.0.1";

  async function rejected(args: readonly string[], ready: RegExp): Promise<Call> {
    vi.stubEnv("QUORATE_AUTH", "sasl:app:old");
    const running = new Call(args, server);
    await running.says(ready);
    saslUsers.app = "new";
    server.dropConnections();
    return running;
  }

  test.for<[string, number]>([
    ["watch /c", 5],
    ["config watch /c", 5],
    ["services a --watch", 5],
    ["leader /e --watch", 5],
    ["locks /e --watch", 5],
    ["alive /g --watch", 5],
    ["shards /e --watch", 5],
    ["queue work /e -- node", 5],
    ["schedule /s --every 1000h -- node", 5],
    ["create /a --ephemeral", 5],
    ["ui --no-open", 5],
    [register, 125],
  ])("%s exits with %i and names the cause", async ([line, status]) => {
    await Promise.all([ops.create("/c", "{}"), ops.create("/e")]);
    await ops.create("/g/a", null, { mode: "ephemeral", parents: true });
    // Any line other than progress.
    const { result } = await rejected(line.split(" "), /^.+(?<! \.\.\.)$/m);
    expect(await result).toMatchObject({ status, stderr: expect.stringMatching(/^quorate: .*auth/im) });
  });

  test.for([
    ["waits for a line", "pwd\n"],
    ["runs a command", "watch /\n"],
  ])("a piped shell that %s exits with 5 and names the cause", async ([, script]) => {
    const stdin = new PassThrough();
    vi.spyOn(process, "stdin", "get").mockReturnValue(stdin as never);
    stdin.write(script);
    const { status, stderr } = await (await rejected(["shell"], /^.+(?<! \.\.\.)$/m)).result;
    expect({ status, stderr }).toEqual({ status: 5, stderr: expect.stringMatching(/^quorate: .*auth/im) });
    expect(stderr).not.toContain("session was lost");
  });

  test("register names the cause, leaves its child running and returns the child's status", async () => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-login-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const file = join(directory, "running");
    await writeFile(file, "");
    const script = "setInterval(() => fs.existsSync(process.argv[1]) || process.exit(7), 20)";
    const running = await rejected([...register.split(" "), "--", process.execPath, "-e", script, file], /registered/);
    await running.says(/closed permanently.*auth/i);
    await rm(file);
    expect(await running.result).toMatchObject({ status: 7 });
  });
});

test("a command whose login is rejected names the server, except with --json", async () => {
  await using strict = await EmbeddedServer.start({ saslUsers: { app: "right" } });
  vi.stubEnv("QUORATE_AUTH", "sasl:app:wrong");
  const stderr = expect.stringContaining(`${strict.connectString} rejected the login`);
  expect(await call(["ls", "/"], strict)).toMatchObject({ status: 5, stderr });
  expect(JSON.parse((await call(["ls", "/", "--json"], strict)).stderr)).toHaveProperty("error");
});
