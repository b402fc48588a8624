import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { Client, connect, creatorAcl, openAcl, Permission } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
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

  test.for(["create /app/a", "create /app/a/b -p", "config set /app/a {}", "counter add /app/a", "queue put /app/a 1"])(
    "%s creates an open znode and warns once",
    async (line) => {
      expect(await warningsOf(line)).toEqual([expect.stringMatching(/^warning: \/app is protected.*--default-acl/)]);
      expect(await aclOf("/app/a")).toEqual(openAcl);
    },
  );

  test("config set warns if a new history copies an open ACL", async () => {
    await ops.create("/app/.history", null, { acl: creatorAcl });
    await ops.create("/app/c", "{}");
    expect(await warningsOf("config set /app/c []")).toEqual([expect.stringContaining("quorate acl --set")]);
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

  test("the shell warns once of open znodes after addauth", async () => {
    vi.stubEnv("QUORATE_AUTH", undefined);
    expect(await warningsInShell(["addauth digest ops:pw", "create /app/a", "create /app/inner/a"])).toHaveLength(1);
  });

  test("create warns if it has no permission to read the parent's ACL", async () => {
    await ops.create("/box", null, { acl: creatorAcl.map(({ id }) => ({ id, perms: Permission.create })) });
    expect(await warningsOf("create /box/a")).toHaveLength(1);
  });

  test.for([
    ["/a", "/app", "/"],
    ["/inner/a", "/app", "/inner"],
    ["/", "/app/new", "/app (above the chroot)"],
  ])("create %s in the chroot %s warns of %s", async ([path, chroot, name]) => {
    expect(await warningsOf(`create ${path}`, chroot)).toEqual([expect.stringContaining(`: ${name} is protected`)]);
  });

  test.for(["--quiet", "--json", "--default-acl open", "--acl open"])("create %s does not warn", async (flag) => {
    expect(await warningsOf(`create /app/a ${flag}`)).toEqual([]);
  });

  test("create does not warn if the parent withholds only the admin permission", async () => {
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
