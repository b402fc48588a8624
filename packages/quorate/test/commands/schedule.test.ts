import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { readSchedule, Schedule } from "@quorate/schedule";
import type { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let directory: string;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  directory = await zookeeper.temporaryDirectory();
});

test("schedule runs the command with QUORATE_FIRE set until Ctrl-C, and records each run", async () => {
  skipWithout("POSIX commands");
  const file = join(directory, "fires");
  const script = `echo "$QUORATE_PATH $QUORATE_FIRE $QUORATE_FENCING_TOKEN" >> ${file}; test $(wc -l < ${file}) != 2`;
  const args = ["schedule", "/of-a", "--every", "200ms", "--catch-up", "all", "--id", "a", "--", "sh", "-c", script];
  const running = new Call(args, server);
  const fires = await eventually(async () => {
    const lines = (await readFile(file, "utf8")).trim().split("\n");
    return lines.length >= 3 && lines.map((line) => line.split(" "));
  });
  running.interrupt();
  const { status, stderr } = await running.result;
  expect(status).toBe(130);
  expect(stderr).toContain(`run scheduled for ${fires[1]?.[1]}: the command exited with status 1`);
  expect(new Set(fires.map(([path]) => path))).toEqual(new Set(["/of-a"]));
  expect(new Set(fires.map(([, , token]) => token)).size).toBe(fires.length);

  const shown = JSON.parse((await call(["schedule", "/of-a", "--json"], server)).stdout);
  expect(shown).toMatchObject({ path: "/of-a", timetable: { every: "200ms" }, next: { length: 3 } });
  const [first, second] = shown.history.toReversed();
  expect(first).toMatchObject({ at: fires[0]?.[1], by: "a", outcome: "done" });
  expect(second).toMatchObject({ at: fires[1]?.[1], by: "a", outcome: "failed" });
  const { stdout } = await call(["schedule", "/of-a"], server);
  expect(stdout).toMatch(
    /^every 200ms\nSCHEDULED +STATE +BY +DURATION +ERROR\n(\S+Z +upcoming\n){3}(\S+Z +\w+ +a( +[\d.]+ m?s)?( +the command exited with .*)?\n)+$/,
  );
});

test("schedule shows no upcoming runs while the schedule is paused", async () => {
  await using client = await connect(server.connectString);
  const schedule = new Schedule(client, "/paused", { every: "100ms" });
  const stop = new AbortController();
  await schedule.run(() => stop.abort(), { signal: stop.signal });
  await schedule.pause();
  const { stdout } = await call(["schedule", "/paused"], server);
  expect(stdout).toMatch(/^every 100ms\npaused since \S+Z\nSCHEDULED/);
  expect(stdout).not.toContain("upcoming");
});

test("schedule warns and exits with status 0 if all processes of the schedule are gone", async () => {
  await using client = await connect(server.connectString);
  const stop = new AbortController();
  await new Schedule(client, "/orphan", { every: "100ms" }).run(() => stop.abort(), { signal: stop.signal });
  const shown = await call(["schedule", "/orphan"], server);
  expect(shown).toMatchObject({ status: 0, stderr: expect.stringContaining("warning: no process runs this schedule") });
  const { problems } = JSON.parse((await call(["schedule", "/orphan", "--json"], server)).stdout);
  expect(problems).toMatchObject([
    { code: "schedule-no-processes", advice: expect.stringContaining("Start a process") },
  ]);
});

test("schedule pause, resume and trigger change the stored schedule, and schedule shows the result", async () => {
  await using client = await connect(server.connectString);
  const schedule = new Schedule(client, "/controlled", { cron: "0 0 1 1 *", id: "a" });
  const stop = new AbortController();
  await schedule.trigger();
  const running = schedule.run(() => Promise.reject(new Error("disk\u001b[2J\nfull")), { signal: stop.signal });
  await eventually(async () => (await schedule.history())[0]?.outcome === "failed");
  stop.abort();
  await running;

  expect(await call(["schedule", "pause", "/controlled"], server)).toMatchObject({ stdout: "/controlled is paused\n" });
  expect(await schedule.isPaused()).toBe(true);
  const triggered = await call(["--json", "schedule", "trigger", "/controlled"], server);
  expect(triggered).toMatchObject({ status: 0, stderr: expect.stringContaining("no process is running") });
  const { at } = JSON.parse(triggered.stdout) as { readonly at: string };
  expect((await readSchedule(client, "/controlled"))?.pendingTriggers).toEqual([new Date(at)]);

  const lines = (await call(["schedule", "/controlled"], server)).stdout.split("\n");
  expect(lines[1]).toMatch(/^paused since /);
  expect(lines[3]).toBe(`${at}  waiting (triggered)`);
  expect(lines[4]).toMatch(/ failed \(triggered\) +a .* disk\\x1b\[2J\\x0afull$/);
  expect(JSON.parse((await call(["schedule", "/controlled", "--json"], server)).stdout)).toMatchObject({
    pendingTriggers: [at],
    history: [{ triggered: true, error: "disk\u001b[2J\nfull" }],
  });

  expect(await call(["schedule", "resume", "/controlled"], server)).toMatchObject({ status: 0 });
  expect(await schedule.isPaused()).toBe(false);
});

test.each(["pause", "resume", "trigger"])(
  "schedule %s exits with status 3 if the path has no schedule",
  async (name) => {
    await using client = await connect(server.connectString);
    const path = `/plain-${name}`;
    await client.create(path, "data");
    for (const at of [path, "/none"]) {
      const called = await call(["schedule", name, at], server);
      expect(called).toEqual({ status: 3, stdout: "", stderr: `quorate: no schedule at ${at}\n` });
    }
    expect(await client.children(path)).toEqual([]);
    expect(await client.exists("/none")).toBeUndefined();
  },
);

test("schedule exits with status 127 on the first run if the command is not found", async () => {
  const args = ["schedule", "/missing", "--every", "200ms", "--", join(directory, "no-such-program")];
  expect(await call(args, server)).toMatchObject({ status: 127, stderr: expect.stringContaining("command not found") });
});

test.skipIf(process.platform === "win32").each([
  ["starts the command if its Node.js has been removed", "removed-node", 127, "command not found"],
  ["exits with status 125 if it cannot start the supervisor", ".", 125, "to supervise the command"],
])("schedule %s", async (_, node, status, message) => {
  const { execPath } = process;
  onTestFinished(() => void Object.assign(process, { execPath }));
  process.execPath = join(directory, node);
  const args = ["schedule", `/supervised-${status}`, "--every", "200ms", "--", join(directory, "no-such-program")];
  expect(await call(args, server)).toMatchObject({ status, stderr: expect.stringContaining(message) });
});

test.each([
  [["/none"], 3, "no schedule at /none"],
  [["/none", "--every", "1h"], 2, "no command to run"],
  [["/none", "--", "true"], 2, 'either "cron" or "every"'],
  [["/none", "--cron", "0 25 * * *", "--", "true"], 2, "25"],
  [["/none", "--cron", "0 9 * * *", "--time-zone", "BST", "--", "true"], 2, "Europe/London"],
  [["/none", "--cron", "0 9 * * ? *", "--", "true"], 2, "not a year at the end"],
])("schedule %j exits with status %i", async (args, status, message) => {
  const called = await call(["schedule", ...args], server);
  expect(called).toMatchObject({ status, stderr: expect.stringContaining(message) });
});
