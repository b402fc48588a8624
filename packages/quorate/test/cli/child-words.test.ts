import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { call } from "../support/call.ts";

let server: EmbeddedServer;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  await writeFile(join(directory, "job"), `#!/bin/sh\nprintf %s "$*" > "${directory}/args"\n`, { mode: 0o755 });
});
beforeEach(() => skipWithout("POSIX commands"));

const wordsOf = (line: string): string[] => line.split(" ").map((word) => word.replace(/^\.\//, `${directory}/`));
const rejection = (form: string) => ({
  status: 2,
  stdout: "",
  stderr: `quorate: an option or -- follows the command to run; put Quorate's options first, and that whole command after --: quorate ${form}\n`,
});

test.each([
  "./job -n 10 x",
  "./job -n many",
  "./job x -qn10",
  "./job --id=hush x",
  "./job --try",
  "./job -psecret",
  "./job -h",
  "./job --help",
  "./job -- --full",
  "npm run migrate -- --prefix api",
  "-n2 --id=x ./job -q",
])("lock /l %s fails with status 2 before it connects, and shows the right form", async (line) => {
  const { zxid } = server.snapshot();
  expect(await call(wordsOf(`lock /l ${line}`), server)).toEqual(rejection("lock [options] <path> -- <command...>"));
  expect(server.snapshot().zxid).toBe(zxid);
});

test.each([
  ["queue work /q --until-idle --connect host -- ./job", "--until-idle <duration>"],
  ["queue work /q --until-idle -- ./job", "--until-idle <duration>"],
  ["lock /l -t -n 2 -- ./job", "-t, --timeout <duration>"],
  ["lock /l -qn 2 --id -- ./job -q", "--id <text>"],
])("%s fails with status 2, and names the option that lacks its value", async (line, flags) => {
  const stderr = `quorate: option '${flags}' argument missing\n`;
  expect(await call(wordsOf(line), server)).toEqual({ status: 2, stdout: "", stderr });
});

test.each([
  ["lead /e", "lead [options] <path>"],
  ["register orders", "register [options] <name>"],
  ["schedule /s --every 1d", "schedule [options] <path>"],
  ["--quiet queue work /q", "queue work [options] <path>"],
  ["dev --port 0", "dev [options]"],
])("%s rejects an option after the first word of its command", async (line, form) => {
  expect(await call(wordsOf(`${line} ./job -h`), server)).toEqual(rejection(`${form} -- <command...>`));
});

test.each([
  ["/l -- ./job -n 10 -h -- x", "-n 10 -h -- x"],
  ["-- /l ./job -q", "-q"],
  ["--id x /l -qn 2 ./job x -5 -", "x -5 -"],
  ["/l --timeout=5s ./job 5s", "5s"],
])("lock %s passes on '%s'", async (line, args) => {
  expect(await call(wordsOf(`lock --quiet ${line}`), server)).toEqual({ status: 0, stdout: "", stderr: "" });
  expect(await readFile(join(directory, "args"), "utf8")).toBe(args);
});

test.each(["--timout 5s -- ./job", "--timout 5s -- ./job -h", "--timout ./job --help"])(
  "lock /l %s fails with status 2, and names the unknown option",
  async (line) => {
    const { status, stderr } = await call(wordsOf(`lock /l ${line}`), server);
    expect([status, stderr]).toEqual([2, expect.stringContaining("unknown option '--timout'")]);
  },
);

test.each(["lock /l -h", "lock -h /l ./job -h", "help lock", "get /l -h", "schedule pause /s -h"])(
  "%s prints the help",
  async (line) => {
    const help = { status: 0, stdout: expect.stringContaining("Usage:"), stderr: "" };
    expect(await call(wordsOf(line), server)).toEqual(help);
  },
);
