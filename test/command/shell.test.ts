import { readFile, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import type { EmbeddedServer } from "@quorate/testing";
import { describe, expect, inject, test } from "vitest";
import { isInstalled } from "../../scripts/environment/packages.mjs";
import { eventually } from "../support/eventually.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { bin, QuorateProcess, quorate } from "./support/quorate.ts";

let server: EmbeddedServer;
let options: { readonly connect: string };
let directory: string;

zookeeperForFile(
  async (zookeeper) => {
    server = zookeeper.server;
    options = { connect: zookeeper.server.connectString };
    directory = await zookeeper.temporaryDirectory();
  },
  { checkLeaks: false },
);

const lines = (...all: readonly string[]): string => all.map((line) => `${line}\n`).join("");

test("the help and completion list the shell command", async () => {
  expect((await quorate(["--help"])).stdout).toMatch(/^ +shell /m);
  expect((await quorate(["complete", "--", "she"])).stdout).toMatch(/^shell\t/m);
});

test("check in a shell advises commands for its prompt, and a pipeline with its connection options", async () => {
  await using client = await connect(server.connectString);
  const queue = new Queue(client, "/anna's | jobs");
  await queue.put(1);
  await client.create(`${queue.path}/items/stray`, "2");
  // The environment names another tree, so a command works only with the shell's servers.
  const env = { QUORATE_CONNECT: `${server.connectString}/elsewhere`, NODE: process.execPath, BIN: bin };
  const inShell = (line: string) => quorate(["shell", "--connect", server.connectString], { env, input: lines(line) });
  const { stdout } = await inShell(`check "${queue.path}"`);
  const [pipeline = "", remove = ""] = Array.from(stdout.matchAll(/ '((?:\\.|[^'\\])*)'/g), ([, line]) => line);

  const script = `quorate() { "$NODE" "$BIN" "$@"; }; ${pipeline}`;
  expect(await new RunningProcess("/bin/sh", ["-c", script], { env }).result).toMatchObject({ status: 0 });
  expect(await inShell(remove)).toMatchObject({ status: 0 });
  expect(stdout).toContain("Run the pipeline outside this shell.");
  expect(await client.exists(`${queue.path}/items/stray`)).toBeUndefined();
  expect((await queue.list()).map(({ value }) => value)).toEqual([1, 2]);
});

describe("shell with piped input", () => {
  test.each(["the embedded server", "a real ensemble"])("runs all lines in one session on %s", async (where) => {
    const servers = where === "a real ensemble" ? inject("zookeeper").connectString : server.connectString;
    await using client = await connect(servers);
    const path = await ownPath(client);
    await client.create(path, null, { parents: true }).catch(() => {});
    const input = lines(
      `cd ${path}`,
      "create -e -s me- 'a b'",
      "create kept",
      "ls -R",
      "get me-0000000000",
      "deleteall kept",
    );
    const { status, stdout, stderr } = await quorate(["shell", "--quiet"], { connect: servers, input });
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
    const below = [`${path}/kept`, `${path}/me-0000000000`];
    const printed = [below[1], below[0], path, ...below, "a b", `deleted ${below[0]}`];
    expect(stdout).toBe(lines(...printed.map(String)));
    // The ephemeral znode was deleted with the shell's session.
    expect(await client.children(path)).toEqual([]);
  });

  test("stops at the first failing line and returns its status", async () => {
    const input = lines("create /first", "", "get /missing", "create /second").replaceAll("\n", "\r\n");
    const stopped = await quorate(["shell"], { ...options, input });
    expect(stopped).toMatchObject({ status: 3, stderr: expect.stringContaining("line 3 failed with status 3") });
    const made = server.snapshot().znodes.flatMap(({ path }) => (/^\/(first|second)$/.test(path) ? path : []));
    expect(made).toEqual(["/first"]);
  });

  test("exits on a failure or session loss while stdin is still open", async () => {
    await using failing = new QuorateProcess(["shell"], { ...options, isTypedTo: true });
    failing.type("bogus\n");
    expect(await failing.result).toMatchObject({ status: 2 });
    await using losing = new QuorateProcess(["shell", "--json"], { ...options, isTypedTo: true });
    losing.type("create -e /owned\n");
    await eventually(() => losing.stdout.endsWith("}\n"));
    server.expireSession(BigInt((JSON.parse(losing.stdout) as { readonly session: string }).session));
    expect(await losing.result).toMatchObject({ status: 6, stderr: expect.stringContaining("the session was lost") });
  });

  test("does not take the next line as the answer to unlock's question", async () => {
    await using client = await connect(server.connectString);
    await client.create("/scripted/lock-", "anna", { mode: "ephemeral-sequential", parents: true });
    const result = await quorate(["shell"], { ...options, input: lines("unlock /scripted --force", "y") });
    expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining("pass --yes") });
    expect(await client.children("/scripted")).toHaveLength(1);
  });

  test("does not let a child command consume its input", async () => {
    const { status, stdout } = await quorate(["shell"], { ...options, input: lines("lock /l -- cat", "pwd") });
    expect({ status, stdout }).toEqual({ status: 0, stdout: "/\n" });
  });
});

describe.skipIf(!isInstalled("script"))("shell on a terminal", () => {
  /** Starts the shell on a pseudo-terminal that the test types into. */
  function typing(home: string, { args = "", terminal = "xterm" } = {}): RunningProcess {
    // Without exec, some shells remain as the parent and would be killed by the Ctrl-C meant for the command.
    const program = `exec ${process.execPath} ${resolve("packages/quorate/bin/quorate.js")} shell ${args}`;
    return new RunningProcess("script", ["-qec", program, "/dev/null"], {
      env: {
        QUORATE_CONNECT: server.connectString,
        XDG_STATE_HOME: join(directory, home),
        TERM: terminal,
        NO_COLOR: "1",
      },
      isTypedTo: true,
    });
  }

  const prompt = (at: string): string => `${server.connectString} ${at}> `;

  test("survives Ctrl-C, exits on Ctrl-D, and saves the history without secrets", async () => {
    await using shell = typing("kept");
    await shell.waitForOutput(prompt("/"));
    shell.type("create -e /typed\r");
    await shell.waitForOutput("kept until the shell exits");
    shell.type("get /typed\r");
    await shell.waitForOutput("no data");
    shell.type("addauth digest ada:s3cret\r");
    shell.type("watch /\r");
    await shell.waitForOutput("watching /");
    shell.type("\u0003");
    shell.type("cd /zookeeper\r");
    await shell.waitForOutput(prompt("/zookeeper"));
    // Ctrl-C discards the line without running it.
    shell.type("quit");
    await shell.waitForOutput("quit");
    shell.type("\u0003");
    await shell.waitForOutput(/quit\^C/);
    shell.type("lock /l -- sleep 600\r");
    await shell.waitForOutput("holding /l");
    shell.type("\u0003");
    expect(server.snapshot().znodes.map(({ path }) => path)).toContain("/typed");
    shell.type("pwd\r");
    // Ctrl-D only exits at the prompt.
    await shell.waitForOutput(/pwd\s+\/zookeeper\s[^>]*> /);
    shell.type("\u0004");
    expect(await shell.result).toMatchObject({ status: 0 });
    expect(server.snapshot().znodes.map(({ path }) => path)).not.toContain("/typed");
    const file = join(directory, "kept/quorate/shell-history");
    const kept = ["create -e /typed", "get /typed", "watch /", "cd /zookeeper", "lock /l -- sleep 600", "pwd"];
    expect(await readFile(file, "utf8")).toBe(lines(...kept));
    expect((await stat(file)).mode & 0o777).toBe(0o600);
  });

  test("passes the answer to unlock's question to that command only", async () => {
    await using client = await connect(server.connectString);
    await client.create("/asked/lock-", "anna", { mode: "ephemeral-sequential", parents: true });
    await using shell = typing("asking");
    const prompts = (count: number) => eventually(() => shell.stdout.split(prompt("/")).length > count);
    const answer = async (turn: number, text: string): Promise<void> => {
      await prompts(turn);
      shell.type("unlock asked --force\r");
      await eventually(() => shell.stdout.split("[y/N]").length > turn);
      shell.type(text);
    };
    await answer(1, "\u0003");
    await answer(2, "y\r");
    await shell.waitForOutput("deleted the znode of anna");
    expect(await client.children("/asked")).toEqual([]);
    await client.create("/asked/lock-", "ben", { mode: "ephemeral-sequential" });
    // Ctrl-D ends the input, and with it the shell.
    await answer(3, "\u0004");
    expect(await shell.result).toMatchObject({ status: 0 });
    expect(await client.children("/asked")).toHaveLength(1);
    expect(await readFile(join(directory, "asking/quorate/shell-history"), "utf8")).not.toMatch(/^y$/m);
  });

  test("survives repeated Ctrl-C while a command is slow to exit", async () => {
    await using shell = typing("impatient");
    await shell.waitForOutput(prompt("/"));
    shell.type("lock /l -- sh -c 'trap \"\" INT; echo read\\y; read line'\r");
    await shell.waitForOutput("ready");
    shell.type("\u0003");
    await shell.waitForOutput("^C");
    shell.type("\u0003");
    await shell.waitForOutput("^C^C");
    // An early repeat counts as the first Ctrl-C.
    await eventually(() => shell.stdout.split(prompt("/")).length > 2 || shell.type("\u0003"), { intervalMs: 600 });
    shell.type("pwd\r");
    await shell.waitForOutput(/pwd\s+\/\s/);
    shell.type("quit\r");
    expect(await shell.result).toMatchObject({ status: 0 });
  });

  test("completes on Tab, and recalls an earlier session's line with the up arrow", async () => {
    for (const turn of [0, 1]) {
      await using shell = typing("again");
      await shell.waitForOutput(prompt("/"));
      if (turn === 0) {
        shell.type("pw");
        await shell.waitForOutput("pw");
        shell.type("\t");
        await shell.waitForOutput("pwd ");
        shell.type("\u0015ls /zoo");
        await shell.waitForOutput("/zoo");
        // Press Tab repeatedly, as a user would, because completion has a short timeout.
        await eventually(
          () => {
            shell.type("\t");
            return shell.stdout.includes("/zookeeper");
          },
          { intervalMs: 2_000 },
        );
      } else {
        shell.type("\u001b[A");
        await shell.waitForOutput("ls /zookeeper");
      }
      shell.type("\r");
      // Ctrl-D only exits at the prompt.
      await shell.waitForOutput(/config\s+quota[^>]*> /);
      shell.type("\u0004");
      expect(await shell.result).toMatchObject({ status: 0 });
    }
  });

  test("reports a lost session at the prompt, and creates no file with --no-history", async () => {
    await using shell = typing("none", { args: "--no-history", terminal: "dumb" });
    await shell.waitForOutput(prompt("/"));
    shell.type("create -e /owned-too\r");
    await shell.waitForOutput("kept until the shell exits");
    await eventually(() => shell.stdout.endsWith(prompt("/")));
    for (const { lifetime } of server.snapshot().znodes) {
      if (lifetime.kind === "ephemeral") server.expireSession(BigInt(lifetime.sessionId));
    }
    await shell.waitForOutput("the session was lost");
    shell.type("ls /\r");
    await shell.waitForOutput(/zookeeper/);
    shell.type("bogus");
    await shell.waitForOutput("> bogus");
    shell.type("\u0003");
    await shell.waitForOutput("bogus^C");
    shell.type("quit\r");
    expect(await shell.result).toMatchObject({ status: 0, stdout: expect.not.stringContaining("unknown command") });
    await expect(stat(join(directory, "none"))).rejects.toThrow("ENOENT");
  });
});
