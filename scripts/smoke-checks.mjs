// @ts-check
/** The checks of `smoke.mjs`, which copies this file into a project that has the packed packages installed. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { on, once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { watchAlive } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { EmbeddedServer } from "@quorate/testing";

const isWindows = process.platform === "win32";
const isWine = isWindows && existsSync(join(process.env["SystemRoot"] ?? "", "System32/wineboot.exe"));
const limit = { timeout: 180_000 };
const node = process.execPath;
const directory = mkdtempSync(join(tmpdir(), "quorate smoke files "));
const server = await EmbeddedServer.start();
const client = await connect(server.connectString);
const other = await connect(server.connectString);

after(async () => {
  await Promise.all([client.close(), other.close()]);
  await server.close();
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});

/** Starts the installed command. @param {string[]} args @param {Record<string, string>} [variables] */
function start(args, variables) {
  const env = { ...process.env, QUORATE_CONNECT: server.connectString, ...variables };
  const bin = resolve("node_modules/quorate/bin/quorate.js");
  return spawn(node, [bin, ...args], {
    env,
    stdio: ["ignore", "pipe", "pipe"],
    timeout: 120_000,
    killSignal: "SIGKILL",
  });
}

/** @param {string[]} args @param {Record<string, string>} [variables] @returns {Promise<string>} stdout */
async function quorate(args, variables, expectedStatus = 0) {
  const child = start(args, variables);
  const [stdout, stderr, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")]);
  assert.equal(status, expectedStatus, `quorate ${args[0]} exited with ${status}: ${stderr}`);
  return stdout.trim();
}

/** Writes a script, and a launcher that forwards its arguments as npm's does. @param {string} name @param {string} code */
function launcher(name, code) {
  const script = join(directory, `${name}.cjs`);
  const file = join(directory, isWindows ? `${name}.cmd` : name);
  const command = `"${node}" "${script}"`;
  writeFileSync(script, code);
  writeFileSync(file, isWindows ? `@echo off\r\n${command} %*\r\n` : `#!/bin/sh\nexec ${command} "$@"\n`, {
    mode: 0o755,
  });
  return file;
}

void test("a mutex excludes a second client until it is released", limit, async () => {
  const second = new Mutex(other, "/mutex");
  await new Mutex(client, "/mutex").run(async () => assert.equal(await second.tryAcquire(), undefined));
  await second.run((lease) => lease.assertHeld());
});

void test("a leader latch elects the next participant after the leader resigns", limit, async () => {
  const terms = [client, other].map((own) => new LeaderLatch(own, "/leader").run((term) => term.fencingToken));
  assert.equal(new Set(await Promise.all(terms)).size, 2);
});

void test("a configuration watcher receives a value from quorate config set", limit, async () => {
  await quorate(["config", "set", "/config", '{"limit":1}']);
  const config = await ConfigWatcher.open(client, "/config");
  assert.deepEqual(config.value, { limit: 1 });
  await quorate(["config", "set", "/config", '{"limit":2}']);
  for await (const { value } of config.watch()) if (JSON.stringify(value) === '{"limit":2}') break;
  await config.close();
});

void test("quorate services lists a registered instance", limit, async () => {
  const registration = await new ServiceRegistry(client).register({ name: "orders", address: "127.0.0.1", port: 8080 });
  assert.match(await quorate(["services", "orders"]), /8080/);
  await registration.close();
});

void test("watchAlive() reports the end of a session that owns an ephemeral znode", limit, async () => {
  const owner = await connect(server.connectString);
  await owner.create("/alive", "", { mode: "ephemeral" });
  const states = [];
  for await (const { status } of watchAlive(client, "/alive")) {
    states.push(status);
    if (states.length === 2) break;
    await owner.close();
  }
  assert.deepEqual(states, ["alive", "dead"]);
});

void test("quorate lock runs npm", limit, async () => {
  assert.match(await quorate(["lock", "/npm", "--", "npm", "--version"]), /^\d+\.\d+\.\d+$/m);
});

void test("quorate lock passes arguments unchanged and returns the command's status", limit, async () => {
  const echo = launcher("echo-arguments", "console.log(JSON.stringify(process.argv.slice(2))); process.exitCode = 7;");
  const plain = ["a b", "", 'say "hi"', "a&b|c", '{"a":"b&c"}', "a^b", "(x)!", "d\\\\"];
  const all = [...plain, "100%", "%PATH%"];
  // Wine's cmd.exe expands variables again after it has substituted the arguments.
  const args = isWine ? plain : all;
  assert.deepEqual(JSON.parse(await quorate(["lock", "/arguments", "--", echo, ...args], {}, 7)), args);
  const direct = ["lock", "/arguments", "--", node, join(directory, "echo-arguments.cjs"), ...all];
  assert.deepEqual(JSON.parse(await quorate(direct, {}, 7)), all);
});

const onWindows = { ...limit, skip: !isWindows && "needs cmd.exe" };

void test("quorate lock passes plain arguments to a batch file without quotes", onWindows, async () => {
  const file = join(directory, "compare.cmd");
  writeFileSync(file, '@if "%1"=="start" echo %2\r\n');
  assert.equal(await quorate(["lock", "/batch", "--", file, "start", "--dry-run"]), "--dry-run");
});

void test("quorate lock exits with 127 if the command is not found", limit, async () => {
  await quorate(["lock", "/missing", "--", "no-such-command"], {}, 127);
});

/** Each process stays connected to the test while it runs, and exits when the test disconnects. */
const treeCode = `const [port, role] = process.argv.slice(2);
require("node:net").connect(Number(port), "127.0.0.1").on("error", () => {}).on("close", () => process.exit()).resume();
// On Windows, Node.js itself would end a grandchild that is not detached.
const options = { stdio: "ignore", detached: process.platform === "win32" };
if (role === undefined) require("node:child_process").spawn(process.execPath, [__filename, port, "grandchild"], options);`;

for (const [kind, command] of Object.entries({
  program: [node, join(directory, "tree.cjs")],
  script: [launcher("tree", treeCode)],
})) {
  void test(`quorate lock ends a ${kind} and its child when the lock is lost`, limit, async (t) => {
    const listener = createServer().listen(0, "127.0.0.1");
    t.after(() => void listener.close());
    await once(listener, "listening");
    const { port } = /** @type {import("node:net").AddressInfo} */ (listener.address());
    const path = `/lost-${kind}`;
    const holder = start(["lock", path, "--", ...command, String(port)]);
    holder.stderr.pipe(process.stderr);
    const exited = once(holder, "exit");
    const signal = AbortSignal.timeout(90_000);
    const closed = [];
    for await (const [socket] of on(listener, "connection", { signal })) {
      t.after(() => socket.destroy());
      // Windows resets the connection of a terminated process.
      closed.push(
        new Promise((done) =>
          socket
            .on("error", () => {})
            .on("close", done)
            .resume(),
        ),
      );
      if (closed.length === 2) break;
    }
    const [contender] = await client.children(path);
    const stat = await client.exists(`${path}/${contender}`);
    server.expireSession(stat?.ephemeralOwner ?? 0n);
    await Promise.race([Promise.all(closed), once(signal, "abort")]);
    assert.ok(!signal.aborted, "a process of the command is still running after the lock was lost");
    assert.equal((await exited)[0], 123);
  });
}

void test("quorate config edit runs an editor that has arguments and a space in its path", limit, async () => {
  const editor = launcher("editor", 'require("node:fs").writeFileSync(process.argv[3], process.argv[2]);');
  await quorate(["config", "set", "/edited", "1"]);
  const variables = { VISUAL: "", EDITOR: `"${editor}" 2`, TMPDIR: directory, TEMP: directory };
  await quorate(["config", "edit", "/edited"], variables);
  assert.equal(await quorate(["get", "/edited"]), "2");
});
