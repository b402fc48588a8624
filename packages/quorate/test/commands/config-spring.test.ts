import { execFileSync } from "node:child_process";
import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { historyPathOf, parentPath } from "@quorate/core/internal";
import type { EmbeddedServer } from "@quorate/testing";
import { afterEach, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { type Called, call } from "../support/call.ts";

let server: EmbeddedServer;
let client: Client;
let count = 0;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
});

afterEach(() => {
  vi.unstubAllEnvs();
});

const config = (...args: readonly string[]): Promise<Called> => call(["config", ...args, "--format=text"], server);
const textOf = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const note = expect.stringMatching(/^kept no history.*--keep/);
const warning = expect.stringMatching(/^warning: .*Spring.*quorate delete/);

async function stored(key: string, text = "INFO"): Promise<string> {
  const path = `/config/app${count++}/${key}`;
  await client.create(path, text, { parents: true });
  return path;
}

test.each(["logging/level/root", "logging.level/com.acme", "logging/level/org.a.properties", "flags/dark"])(
  "config set writes %s without a history, and says so",
  async (key) => {
    const path = await stored(key);
    expect(await config("set", path, "WARN")).toMatchObject({ status: 0, stderr: note });
    expect(await textOf(path)).toBe("WARN");
    expect(await client.children(parentPath(path))).not.toContain(".history");
  },
);

test("config set --json says in its result that it has kept no history, unless --keep starts one", async () => {
  const path = await stored("flags/dark");
  expect(JSON.parse((await config("set", path, "a", "--json")).stdout)).toMatchObject({ history: false });
  expect(JSON.parse((await config("set", path, "b", "--json", "--keep=3")).stdout)).not.toHaveProperty("history");
});

test("config set --wait needs no --keep for a nested value on which a watcher reports", async () => {
  const path = await stored("db/pool", "1");
  await using watcher = await ConfigWatcher.open(client, path, { report: true });
  await eventually(async () => expect(await watcher.instances()).toHaveLength(1));
  expect(await config("set", path, "2", "--wait")).toMatchObject({ status: 0 });
  expect(watcher.value).toBe(2);
});

test.each(["--quiet", "--json"])("config set %s silently creates a log level in a chroot", async (flag) => {
  const root = await stored("logging");
  const called = await config("set", "/level/root", "WARN", flag, "--connect", `${server.connectString}${root}`);
  expect(called).toMatchObject({ status: 0, stderr: "" });
  expect(await client.children(`${root}/level`)).toEqual(["root"]);
});

test("config set does not write a log level that has another version than --version", async () => {
  const path = await stored("logging/level/root");
  expect([(await config("set", path, "WARN", "--version=1")).status, await textOf(path)]).toEqual([4, "INFO"]);
});

test("config edit writes a nested value without a history, and says so", async () => {
  skipWithout("POSIX commands");
  const path = await stored("db/root");
  vi.stubEnv("VISUAL", "printf WARN >");
  expect(await config("edit", path)).toMatchObject({ status: 0, stderr: note });
  expect([await textOf(path), await client.children(parentPath(path))]).toEqual(["WARN", ["root"]]);
});

test("config set keeps the history of a new flag, without a warning, if its directory has a history", async () => {
  const flags = await stored("flags", "");
  await config("set", `${flags}/dark`, "true", "--keep=5");
  for (const text of ["true", "false"])
    expect(await config("set", `${flags}/search`, text)).toMatchObject({ status: 0, stderr: "" });
  expect([(await config("rollback", `${flags}/search`, "0")).status, await textOf(`${flags}/search`)]).toEqual([
    0,
    "true",
  ]);
});

test("config set starts no history in the empty .history that a repair leaves", async () => {
  const path = await stored("flags/dark");
  await config("set", path, "true", "--keep=5");
  await call(["delete", historyPathOf(path), "--recursive"], server);
  expect(await config("set", path, "false")).toMatchObject({ status: 0, stderr: note });
  expect(await client.children(parentPath(historyPathOf(path)))).toEqual([]);
});

test.each([
  ["db/mode", ["--keep=5"]],
  ["logging/level/root", ["--keep=5"]],
])("config set %s %j warns once, and keeps a history for a rollback", async (key, flags) => {
  const path = await stored(key);
  expect(await config("set", path, "WARN", ...flags)).toMatchObject({ status: 0, stderr: warning });
  expect(await config("set", path, "DEBUG")).toMatchObject({ status: 0, stderr: "" });
  expect(await client.children(historyPathOf(path))).toHaveLength(3);
  expect([(await config("rollback", path, "0")).status, await textOf(path)]).toEqual([0, "INFO"]);
});

test.each([
  ["logging.level.root", "WARN"],
  ["logging/level/root", '{"a":1}'],
  ["eu/banner", "two\nlines"],
])("config set %s %j starts a history without a warning", async (key, text) => {
  const path = await stored(key, text);
  expect(await config("set", path, text)).toMatchObject({ status: 0, stderr: expect.stringMatching(/^created .*\n$/) });
  expect(await client.exists(historyPathOf(path))).toBeDefined();
});

test.each(["beta", "hosts[0]", `it's "$a" {b,c}*; #\\ é`])(
  "config set --connect prints a repair that deletes only the history of %s",
  async (name) => {
    skipWithout("POSIX commands");
    const root = await stored("features");
    await config("set", `${root}/other`, "true", "--keep=5");
    const { stderr } = await config(
      "set",
      `/${name}`,
      "true",
      "--keep=5",
      "--connect",
      `${server.connectString}${root}`,
    );
    const script = `printf '%s\\n' ${/run: quorate (.*)/.exec(stderr)?.[1]}`;
    const words = execFileSync("sh", ["-c", script], { encoding: "utf8" }).trimEnd().split("\n");
    expect(await call(words, server)).toMatchObject({ status: 0 });
    expect([await client.children(`${root}/.history`), await textOf(`${root}/${name}`)]).toEqual([["other"], "true"]);
  },
);
