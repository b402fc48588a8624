import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../../test/support/zookeeper.ts";
import { commandGroups } from "../../../src/cli/command-table.ts";
import { Output } from "../../../src/cli/output.ts";
import { Interpreter } from "../../../src/commands/shell/interpreter.ts";

let server: EmbeddedServer;
/** A client separate from the shell's. */
let client: Client;
let shell: Interpreter;
let output = "";

zookeeperForFile(
  (zookeeper) => {
    server = zookeeper.server;
  },
  { checkLeaks: false },
);

beforeEach(async () => {
  client = await connect(server.connectString);
  shell = new Interpreter({ connect: server.connectString }, commandGroups);
  output = "";
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, "write").mockImplementation((part) => {
      output += Buffer.from(part as string).toString("utf8");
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

/** Runs a line, expects status 0, and returns its output. */
async function outputOf(line: string): Promise<string> {
  output = "";
  expect({ status: await shell.execute(line), told: output }).toMatchObject({ status: 0 });
  // A progress line appears after a second, which any step can take on a busy machine.
  return output.replace(/^waiting for a response .* \.\.\.\n/gm, "");
}

test("the shell runs all lines in one session, which owns their ephemeral znodes", async () => {
  const { sessions } = server.stats;
  expect(await outputOf("create -e /me 'a b'")).toBe("/me\nkept until the shell exits\n");
  expect(await outputOf("get /me")).toBe("a b\n");
  expect(server.stats.sessions).toBe(sessions + 1);
  await shell.close();
  expect(await client.exists("/me")).toBeUndefined();
});

test("the shell resolves paths against the current directory, and cd requires an existing znode", async () => {
  await client.create("/app/inner", "x", { parents: true });
  expect(await shell.execute("cd /nowhere")).toBe(3);
  await outputOf("cd app");
  expect([await outputOf("ls"), await outputOf("pwd"), await outputOf("get ./inner")]).toEqual([
    "inner\n",
    "/app\n",
    "x\n",
  ]);
  await outputOf("cd inner");
  expect(await outputOf("ls -R ..")).toBe("/app\n/app/inner\n");
  await outputOf("cd");
  expect(shell.directory).toBe("/");
});

test("the shell rejects an empty path instead of using the current directory", async () => {
  await outputOf("create /kept");
  await outputOf("cd /kept");
  expect(await shell.execute("delete -r ''")).toBe(2);
  expect(await client.exists("/kept")).toBeDefined();
});

test("commands in the shell use its connection and reject --connect", async () => {
  expect(await shell.execute(`ls / --connect ${server.connectString}`)).toBe(2);
  expect(output).toContain("unknown option '--connect'");
  expect(await outputOf("ls --help")).not.toContain("--connect");
  expect(await outputOf("status")).toContain(server.connectString);
});

test("register in the shell removes the instance when its command exits", async () => {
  skipWithout("POSIX commands");
  await outputOf("register svc --port 1 --id one -- true");
  expect(server.snapshot().znodes.map(({ path }) => path)).not.toContain("/services/svc/one");
});

test("addauth adds an identity to the shell's session", async () => {
  await outputOf("addauth digest ada:s3cret");
  await outputOf("create /private --acl creator");
  expect(await outputOf("getAcl /private")).toMatch(/^digest:ada:.*:cdrwa\n$/);
  expect(output).not.toContain("s3cret");
});

test("lock in the shell warns if another kind of lock blocks it", async () => {
  skipWithout("POSIX commands");
  await client.create("/mixed/_c_1-__READ__", null, { mode: "ephemeral-sequential", parents: true });
  expect(await shell.execute("lock /mixed --try -- true")).toBe(124);
  expect(output.match(/also in use.*--write/g)).toHaveLength(1);
});

test("commands in the shell cannot read stdin", async () => {
  expect(await shell.execute("import -")).toBe(2);
  expect(await shell.execute("set /me")).toBe(2);
  expect(output).toContain("stdin is in use by the shell; specify a file");
});

test("the shell continues after an invalid line, and exits on quit", async () => {
  expect([await shell.execute("bogus"), await shell.execute("get 'x"), await shell.execute("dev")]).toEqual([2, 2, 2]);
  expect(await shell.execute("  # nothing")).toBe(0);
  expect(shell.hasQuit).toBe(false);
  await outputOf("quit");
  expect(shell.hasQuit).toBe(true);
});

test("the shell completes commands, options, choices and znode paths", async () => {
  for (const path of ["/config", "/config/app", "/config/two words", "/config/\u202etxt"])
    await client.create(path, null);
  await outputOf("cd /");
  const offered = async (line: string): Promise<string[]> => (await shell.complete(line))[0];
  expect(await offered("pw")).toEqual(["pwd "]);
  expect(await offered("queue re")).toEqual(["retry "]);
  expect(await offered("schedule pa")).toEqual(["pause "]);
  expect(await offered("schedule /conf")).toEqual(["/config"]);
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

describe("when the shell's session expires", () => {
  let losses = 0;

  beforeEach(async () => {
    losses = 0;
    shell.onLost = () => {
      losses++;
    };
    await outputOf("create -e /mine");
  });

  const expireSession = async (): Promise<void> => {
    const before = losses;
    server.expireSession((await client.exists("/mine"))?.ephemeralOwner ?? 0n);
    await eventually(() => expect(losses > before).toBe(true));
  };

  test("the loss is reported once, and the next command opens a session without the addauth identities", async () => {
    await outputOf("addauth digest ada:s3cret");
    await outputOf("create /hers --acl creator");
    await expireSession();
    expect(await outputOf("ls /")).not.toContain("mine");
    expect(await shell.execute("get /hers")).toBe(5);
    expect(losses).toBe(1);
    await outputOf("create -e /mine");
    await expireSession();
    expect(losses).toBe(2);
  });

  test("the running command exits with status 6", async () => {
    const watching = shell.execute("watch /");
    await eventually(() => expect(output.includes("watching /")).toBe(true));
    await expireSession();
    expect(await watching).toBe(6);
    expect(output).toContain("the session has expired");
  });

  test("queued requests fail instead of being sent in a new session", async () => {
    const shellClient = await shell.connected({ out: new Output(), signal: new AbortController().signal });
    server.freeze();
    server.dropConnections();
    await eventually(() => expect(shellClient.state !== "connected").toBe(true));
    const creating = shell.execute("create -e /late");
    await eventually(() => expect(/retrying|waiting for a response/.test(output)).toBe(true));
    server.expireSession(shellClient.session.id);
    server.thaw();
    expect(await creating).toBe(6);
    await outputOf("ls /");
    expect(await client.exists("/late")).toBeUndefined();
  });
});

test("the shell keeps running after the server rejects addauth credentials", async () => {
  expect(await shell.execute("addauth nonsense x")).toBe(5);
  await outputOf("ls /");
});

test("set rejects a value for a directory in the shell", async () => {
  await client.create("/orders/lock", null, { parents: "container", mode: "ephemeral" });
  expect(await shell.execute("set /orders 1")).toBe(2);
  expect(output).toMatch(/\/orders .*container/);
  expect(await client.exists("/orders")).toMatchObject({ version: 0 });
});
