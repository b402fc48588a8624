import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { commandGroups } from "../../../src/cli/command-table.ts";
import { Output } from "../../../src/cli/output.ts";
import { Interpreter } from "../../../src/commands/shell/interpreter.ts";

let server: EmbeddedServer;
/** Another than the shell's. */
let client: Client;
let shell: Interpreter;
let told = "";

beforeAll(async () => {
  server = await EmbeddedServer.start();
});

afterAll(() => server.close());

beforeEach(async () => {
  client = await connect(server.connectString);
  shell = new Interpreter({ connect: server.connectString }, commandGroups);
  told = "";
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, "write").mockImplementation((part) => {
      told += Buffer.from(part as string).toString("utf8");
      return true;
    });
  }
});

afterEach(async () => {
  vi.restoreAllMocks();
  process.exitCode = undefined;
  await shell.close();
  await client.close();
});

/** What a line prints; its status has to be 0. */
async function shown(line: string): Promise<string> {
  told = "";
  expect({ status: await shell.execute(line), told }).toMatchObject({ status: 0 });
  return told;
}

test("all lines share one session, and what is ephemeral lives with it", async () => {
  const { sessions } = server.stats;
  expect(await shown("create -e /me 'a b'")).toBe("/me\nkept until the shell ends\n");
  expect(await shown("get /me")).toBe("a b\n");
  expect(server.stats.sessions).toBe(sessions + 1);
  await shell.close();
  expect(await client.exists("/me")).toBeUndefined();
});

test("paths may be relative to the present one, which has to exist", async () => {
  await client.create("/app/inner", "x", { parents: true });
  expect(await shell.execute("cd /nowhere")).toBe(3);
  await shown("cd app");
  expect([await shown("ls"), await shown("pwd"), await shown("get ./inner")]).toEqual(["inner\n", "/app\n", "x\n"]);
  await shown("cd inner");
  expect(await shown("ls -R ..")).toBe("/app\n/app/inner\n");
  await shown("cd");
  expect(shell.directory).toBe("/");
});

test("a path that is empty is not the present one", async () => {
  await shown("create /kept");
  await shown("cd /kept");
  expect(await shell.execute("delete -r ''")).toBe(2);
  expect(await client.exists("/kept")).toBeDefined();
});

test("commands connect as the shell does, and have no options for it", async () => {
  expect(await shell.execute(`ls / --connect ${server.connectString}`)).toBe(2);
  expect(told).toContain("unknown option '--connect'");
  expect(await shown("ls --help")).not.toContain("--connect");
  expect(await shown("status")).toContain(server.connectString);
});

test("an instance that is registered goes when its command ends, not with the shell", async () => {
  await shown("register svc --port 1 --id one -- true");
  expect(server.snapshot().znodes.map(({ path }) => path)).not.toContain("/services/svc/one");
});

test("addauth presents an identity to the servers", async () => {
  await shown("addauth digest ada:s3cret");
  await shown("create /private --acl creator");
  expect(await shown("getAcl /private")).toMatch(/^digest:ada:.*:cdrwa\n$/);
  expect(told).not.toContain("s3cret");
});

test("stdin belongs to the shell", async () => {
  expect(await shell.execute("import -")).toBe(2);
  expect(await shell.execute("set /me")).toBe(2);
  expect(told).toContain("stdin is read by the shell: name a file");
});

test("wrong lines are told, and quit ends", async () => {
  expect([await shell.execute("bogus"), await shell.execute("get 'x"), await shell.execute("dev")]).toEqual([2, 2, 2]);
  expect(await shell.execute("  # nothing")).toBe(0);
  expect(shell.isOver).toBe(false);
  await shown("quit");
  expect(shell.isOver).toBe(true);
});

test("commands, options, choices and znodes complete a line", async () => {
  for (const path of ["/config", "/config/app", "/config/two words", "/config/\u202etxt"])
    await client.create(path, null);
  await shown("cd /");
  const offered = async (line: string): Promise<string[]> => (await shell.complete(line))[0];
  expect(await offered("pw")).toEqual(["pwd "]);
  expect(await offered("queue re")).toEqual(["retry "]);
  expect(await offered("ls --rec")).toEqual(["--recursive "]);
  expect(await offered("counter get /x --layout int")).toEqual(["int32", "int64"]);
  expect(await offered("get /conf")).toEqual(["/config"]);
  expect(await offered("deleteall /config/")).toEqual(["/config/app", "/config/two\\ words"]);
  expect(await shell.complete("get '/config/two w")).toEqual([["/config/two\\ words"], "'/config/two w"]);
  expect(await offered("lock /x -- /conf")).toEqual([]);
  expect(await offered("get /no/such/")).toEqual([]);
  await shell.execute("cd /config");
  expect(await offered("cd a")).toEqual(["app"]);
});

describe("a session that is lost", () => {
  let losses = 0;

  beforeEach(async () => {
    losses = 0;
    shell.onLost = () => {
      losses++;
    };
    await shown("create -e /mine");
  });

  const expireIts = async (): Promise<void> => {
    const before = losses;
    server.expireSession((await client.exists("/mine"))?.ephemeralOwner ?? 0n);
    await vi.waitUntil(() => losses > before, { timeout: 20_000 });
  };

  test("is told once, and the next command opens another, without what addauth presented", async () => {
    await shown("addauth digest ada:s3cret");
    await shown("create /hers --acl creator");
    await expireIts();
    expect(await shown("ls /")).not.toContain("mine");
    expect(await shell.execute("get /hers")).toBe(5);
    expect(losses).toBe(1);
    await shown("create -e /mine");
    await expireIts();
    expect(losses).toBe(2);
  });

  test("ends the command that runs", async () => {
    const watching = shell.execute("watch /");
    await vi.waitUntil(() => told.includes("watching /"), { timeout: 20_000 });
    await expireIts();
    expect(await watching).toBe(6);
    expect(told).toContain("the session has expired");
  });

  test("takes along what waits to be sent: no other session does it", async () => {
    const its = await shell.connected({ out: new Output(), signal: new AbortController().signal });
    server.freeze();
    server.dropConnections();
    await vi.waitUntil(() => its.state !== "connected", { timeout: 20_000 });
    const creating = shell.execute("create -e /late");
    await vi.waitUntil(() => /still trying|waiting for an answer/.test(told), { timeout: 20_000 });
    server.expireSession(its.session.id);
    server.thaw();
    expect(await creating).toBe(6);
    await shown("ls /");
    expect(await client.exists("/late")).toBeUndefined();
  });
});

test("credentials that are refused end the session, not the shell", async () => {
  expect(await shell.execute("addauth nonsense x")).toBe(5);
  await shown("ls /");
});
