import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { Schedule } from "@quorate/schedule";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { Call, call } from "../support/call.ts";

let server: EmbeddedServer;
let directory: string;

beforeAll(async () => {
  server = await EmbeddedServer.start();
  directory = await mkdtemp(join(tmpdir(), "quorate-schedule-"));
});

afterAll(async () => {
  await server.close();
  await rm(directory, { recursive: true, force: true });
});

test("schedule runs the command with QUORATE_FIRE set until Ctrl-C, and records each run", async () => {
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
    /^every 200ms\nSCHEDULED +STATE +BY +DURATION\n(\S+Z +upcoming\n){3}(\S+Z +\w+ +a( +[\d.]+ m?s)?\n)+$/,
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

test("schedule exits with status 127 on the first run if the command is not found", async () => {
  const args = ["schedule", "/missing", "--every", "200ms", "--", join(directory, "no-such-program")];
  expect(await call(args, server)).toMatchObject({ status: 127, stderr: expect.stringContaining("command not found") });
});

test.each([
  [["/none"], 3, "no schedule at /none"],
  [["/none", "--every", "1h"], 2, "no command to run"],
  [["/none", "--", "true"], 2, 'either "cron" or "every"'],
  [["/none", "--cron", "0 25 * * *", "--", "true"], 2, "25"],
])("schedule %j exits with status %i", async (args, status, message) => {
  const called = await call(["schedule", ...args], server);
  expect(called).toMatchObject({ status, stderr: expect.stringContaining(message) });
});
