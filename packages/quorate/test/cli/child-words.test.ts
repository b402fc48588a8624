import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call, useTerminal } from "../support/call.ts";

let server: EmbeddedServer;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
  for (const name of ["job", "npm"])
    await writeFile(join(directory, name), `#!/bin/sh\nprintf %s "$*" > "${directory}/args"\n`, { mode: 0o755 });
});
beforeEach(() => skipWithout("POSIX commands"));

const wordsOf = (line: string): string[] => line.split(" ").map((word) => word.replace(/^\.\//, `${directory}/`));
const report = (effect: string): string => `in the command to run, ${effect}; put that whole command after --\n`;

test.each([
  ["./job -n 10 x", "x", "-n applies to quorate"],
  ["./job x -n10", "x", "-n applies to quorate"],
  ["./job -qn 10 x", "x", "-q applies to quorate, and -n applies to quorate"],
  ["./job --id=hush x", "x", "--id applies to quorate"],
  ["./job --id -hush x", "x", "--id applies to quorate"],
  ["./job -- --full", "--full", "-- applies to quorate"],
  ["./npm run migrate -- --dry-run", "run migrate -- --dry-run", "-- applies to npm"],
  ["env ./npm test unit -- --bail", "test unit -- --bail", "-- applies to npm"],
  ["./npm exec -- migrator --dry-run", "exec -- migrator --dry-run", "-- applies to npm"],
  ["./npm x migrator -- --dry-run", "x migrator -- --dry-run", "-- applies to npm"],
  ["./npm run -- --silent migrate", "run --silent migrate", "-- applies to quorate"],
  ["./npm run -- migrate -- --dry-run", "run migrate -- --dry-run", "-- applies to quorate"],
  ["./npm run migrate -- -- --dry-run", "run migrate -- --dry-run", "-- applies to quorate"],
  ["./npm install -- --omit=dev", "install --omit=dev", "-- applies to quorate"],
  ["-- ./job -n 10 -- x", "-n 10 -- x", undefined],
  ["--id x -n 2 ./job x -5", "x -5", undefined],
  ["./job 5s --timeout 5s --try", "5s", undefined],
])("lock --quiet /l %s passes on '%s', and warns: %s", async (line, args, effect) => {
  const result = await call(wordsOf(`lock --quiet /l ${line}`), server);
  expect(result).toEqual({ status: 0, stdout: "", stderr: effect === undefined ? "" : `warning: ${report(effect)}` });
  expect(await readFile(join(directory, "args"), "utf8")).toBe(args);
});

test("lock adds no -- for an argument that only mentions npm", async () => {
  await call([...wordsOf("lock /l ./job"), "npm test failed", "--", "--urgent"], server);
  expect(await readFile(join(directory, "args"), "utf8")).toBe("npm test failed --urgent");
});

test("a long option at the end gets a note, with --json only on a terminal", async () => {
  expect((await call(wordsOf("lock /l ./job --try"), server)).stderr).toMatch(/^in the command to run, --try applies/);
  expect((await call(wordsOf("lock /l ./job --json"), server)).stderr).not.toContain("command to run");
  useTerminal();
  expect((await call(wordsOf("lock /l ./job --json"), server)).stderr).toContain("--json applies to quorate");
});

test.each(["lead /e", "register orders", "schedule /s --every 1d", "queue work /q", "dev --port 0"])(
  "%s warns of an option that it takes from its command",
  async (line) => {
    const running = new Call(wordsOf(`${line} ./job -q`), server);
    await running.says(`warning: ${report("-q applies to quorate")}`);
    if (/^(schedule|queue)/.test(line)) {
      await expect.poll(() => server.leaks().watches).not.toEqual([]);
      running.interrupt();
    }
    await running.result;
  },
);

test.each(["-h", "--help"])("%s in the command to run prints the help with a warning", async (flag) => {
  const { status, stdout, stderr } = await call(wordsOf(`lock -q /l ./job -psecret ${flag} db`), server);
  expect([status, stdout]).toEqual([0, expect.stringContaining("Usage:")]);
  expect(stderr).toBe(`warning: ${report(`${flag} applies to quorate, so nothing runs`)}`);
  for (const line of ["lock /l -h", "help lock", "get /l -h"])
    expect((await call(wordsOf(line), server)).stderr).toBe("");
});
