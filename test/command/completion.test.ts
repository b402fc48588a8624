import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isInstalled } from "../../scripts/environment/packages.mjs";
import { eventually } from "../support/eventually.ts";
import { refusingPort } from "../support/network/refusing-port.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { quorate } from "./support/quorate.ts";

let server: EmbeddedServer;
let client: Client;
let directory: string;

beforeAll(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  for (const path of ["/config", "/config/app", "/config/api", "/cold", "/$(touch pwned)", "/two words"])
    await client.create(path, '{"limit":10}');
  directory = await mkdtemp(join(tmpdir(), "quorate-completion-"));
  await mkdir(join(directory, "bin"));
  const program = `#!/bin/sh\nexec "${process.execPath}" "${resolve("packages/quorate/bin/quorate.js")}" "$@"\n`;
  await writeFile(join(directory, "bin/quorate"), program, { mode: 0o755 });
});

afterAll(async () => {
  await client.close();
  await server.close();
  await rm(directory, { recursive: true, force: true });
});

/** Returns the completions for a line whose last word is incomplete. */
async function offered(words: readonly string[], connectString = server.connectString): Promise<string[]> {
  const { status, stdout, stderr } = await quorate(["complete", "--", ...words], { connect: connectString });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  const lines = stdout.trim().split("\n");
  expect(lines.at(-1)).toMatch(/^:\d+$/);
  return lines.slice(0, -1).map((line) => line.split("\t")[0] ?? "");
}

/** Polls, because completion offers nothing if a busy machine misses its short timeout. */
function expectOffered(words: readonly string[], names: readonly string[], connectString?: string): Promise<unknown> {
  return eventually(async () => expect(await offered(words, connectString)).toEqual(names));
}

test("completion offers existing znodes, except names that are unsafe in a shell", async () => {
  await using closedPort = await refusingPort();
  await expectOffered(["get", "/"], ["/cold", "/config", "/zookeeper"]);
  await expectOffered(["get", ""], ["/cold", "/config", "/zookeeper"]);
  await expectOffered(["config", "get", "--format", "yaml", "/config/a"], ["/config/api", "/config/app"]);
  await expectOffered(
    ["get", "--connect", server.connectString, "/co"],
    ["/cold", "/config"],
    closedPort.connectString,
  );
  await expectOffered(
    ["--connect", server.connectString, "get", "/co"],
    ["/cold", "/config"],
    closedPort.connectString,
  );
  await expectOffered(["--json", "config", "-q", "get", "/config/a"], ["/config/api", "/config/app"]);
  await eventually(() => server.stats.sessions === 1);
});

test("completion offers common options before the command name, and commands after them", async () => {
  expect(await offered(["--auth"])).toEqual(["--auth-file"]);
  expect(await offered(["--connect", "zk:2181", "--json", "regi"])).toEqual(["register"]);
});

test("completion offers config status and the options of a rollout", async () => {
  expect(await offered(["config", "sta"])).toEqual(["status"]);
  expect(await offered(["config", "set", "/x", "--sch"])).toEqual(["--schema"]);
  expect(await offered(["config", "set", "/x", "--schema", "/"])).toEqual([]);
  await expectOffered(["config", "status", "/config/a"], ["/config/api", "/config/app"]);
});

test("completion offers no znodes for files, other arguments or the child command", async () => {
  const before = server.stats.lastZxid;
  expect(await offered(["set", "/x", "--file", "/"])).toEqual([]);
  expect(await offered(["lock", "/x", "--", "/"])).toEqual([]);
  // Opening a session would have advanced the zxid.
  expect(server.stats.lastZxid).toBe(before);
  expect(await offered(["set", "/x", "/"])).toEqual([]);
});

test("completion quietly offers nothing if the server does not respond", async () => {
  await using closedPort = await refusingPort();
  expect(await offered(["get", "/"], closedPort.connectString)).toEqual([]);
  server.freeze();
  expect(await offered(["get", "/"])).toEqual([]);
  server.thaw();
});

test("completion applies one timeout to connecting and listing together", async () => {
  server.delay(1000);
  try {
    expect(await offered(["get", "/"])).toEqual([]);
  } finally {
    server.delay(0);
  }
});

test("completion prints one line per subcommand", async () => {
  expect(await offered(["ensemble", "sta"])).toEqual(["status", "start"]);
});

const environment = (): Record<string, string> => ({
  PATH: `${join(directory, "bin")}:${process.env["PATH"]}`,
  QUORATE_CONNECT: server.connectString,
  TERM: "dumb",
  HOME: directory,
});

const terminals = [
  { shell: "bash", start: "bash --norc --noprofile -i", before: [] },
  { shell: "zsh", start: "zsh -f -i", before: ["autoload -Uz compinit && compinit -u"] },
];

describe.each(terminals)("$shell on a terminal", ({ shell, start, before }) => {
  test.skipIf(!isInstalled(shell) || !isInstalled("script"))(
    "completes commands, options and paths on Tab",
    async () => {
      const typed = [
        ...before,
        `eval "$(quorate complete ${shell})"`,
        "quorate conf\tg\t/config/ap\tp --js\t",
        "exit 0",
        "",
      ];
      await using running = new RunningProcess("script", ["-qec", start, "/dev/null"], {
        cwd: directory,
        env: environment(),
        input: typed.join("\n"),
      });
      const { status, stdout } = await running.result;
      expect(status).toBe(0);
      expect(stdout).toContain('"path": "/config/app"');
      expect(stdout).not.toMatch(/not found|readonly variable/);
    },
  );
});

test.skipIf(!isInstalled("fish"))("fish completes commands and paths", async () => {
  const offers = (line: string): string => `echo "=$(complete -C '${line}' | string split -f 1 \\t | string join ' ')"`;
  const script = [
    "quorate complete fish | source",
    offers("quorate conf"),
    offers("quorate get /co"),
    offers("quorate get /"),
  ];
  // Poll, for the same reason as in expectOffered().
  await eventually(async () => {
    await using running = new RunningProcess("fish", ["--no-config", "-c", script.join("; ")], {
      cwd: directory,
      env: environment(),
    });
    const { stdout } = await running.result;
    expect(stdout.trim().split("\n")).toEqual(["=config", "=/cold /config", "=/cold /config /zookeeper"]);
    return true;
  });
});

test("completes the ids of a service after --drain and --enable", async () => {
  for (const id of ["a-1", "a-2", "b", "a$(x)"]) await client.create(`/cold/orders/${id}`, null, { parents: true });
  expect(await offered(["services", "orders", "--base", "/cold", "--drain", "a"])).toEqual(["a-1", "a-2"]);
  expect(await offered(["services", "--base", "/cold", "orders", "--enable", ""])).toEqual(["a-1", "a-2", "b"]);
  expect(await offered(["services", "--drain", ""])).toEqual([]);
});
