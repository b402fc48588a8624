import { once } from "node:events";
import { type Client } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, test, vi } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { testLogger } from "../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../test/support/zookeeper.ts";
import {
  pauseSchedule,
  readSchedule,
  resumeSchedule,
  runCoordinator,
  Schedule,
  type ScheduleOptions,
  triggerSchedule,
} from "../src/index.ts";
import { packDetails, storedError, unpackDetails } from "../src/run-details.ts";

const path = "/report";
const rarely = { cron: "0 0 29 2 *" };
let server: EmbeddedServer;
let client: Client;
let schedule: Schedule;

beforeEach(async () => {
  const zookeeper = await zookeeperForTest({ listen: true });
  server = zookeeper.server;
  client = await zookeeper.open({ logger: testLogger({}) });
  schedule = new Schedule(client, path, rarely);
});

/** Runs the schedule until no trigger is waiting. Resolves with the times of the runs. */
async function runTriggers(callback: () => unknown = () => {}): Promise<Date[]> {
  const times: Date[] = [];
  const stop = new AbortController();
  const running = schedule.run(({ at }) => (times.push(at), callback()), { signal: stop.signal });
  await eventually(async () => {
    const stored = await readSchedule(client, path);
    return stored?.pendingTriggers === undefined && stored?.history[0]?.outcome !== "running";
  });
  stop.abort();
  await running;
  return times;
}

test.each(["before", "after"] as const)("trigger() adds one run if the connection fails %s the write", async (when) => {
  const times: Date[] = [];
  await client.create(path);
  for (const op of [["create", "create2"], ["setData"]] as const) {
    const failure = server.failNext({ op, path: `${path}/control`, when });
    times.push(await schedule.trigger());
    expect(failure.state).toBe("dropped");
  }
  expect((await readSchedule(client, path))?.pendingTriggers).toEqual(times);
  expect(await runTriggers()).toEqual(times);
});

test.each(["before", "after"] as const)(
  "run() starts a triggered run once if the connection fails %s its claim",
  async (when) => {
    const at = await schedule.trigger();
    const failure = server.failNext({ op: "multi", path: `${path}/control`, when });
    expect(await runTriggers()).toEqual([at]);
    expect(failure.state).toBe("dropped");
  },
);

test("pause() and resume() succeed if their responses are lost", async () => {
  await schedule.trigger();
  for (const isPaused of [true, false]) {
    const failure = server.failNext({ op: "setData", path: `${path}/control`, when: "after" });
    await (isPaused ? schedule.pause() : schedule.resume());
    expect(failure.state).toBe("dropped");
    expect(await schedule.isPaused()).toBe(isPaused);
  }
});

test("pause() resolves if the server throttles after a read has confirmed its lost write", async () => {
  await schedule.trigger();
  const failure = server.failNext({ op: "setData", path: `${path}/control`, when: "after" });
  const get = client.get.bind(client);
  vi.spyOn(client, "get").mockImplementation(async (...args) => {
    const node = await get(...args);
    if (failure.state === "dropped") server.throttle(1);
    return node;
  });
  await schedule.pause();
  vi.restoreAllMocks();
  server.throttle(0);
  expect(await schedule.isPaused()).toBe(true);
});

test("trigger() rejects with TRIGGER_LIMIT while 100 triggers are waiting", async () => {
  const times = new Set<number>();
  for (let count = 0; count < 100; count++) times.add((await schedule.trigger()).getTime());
  await expect(schedule.trigger()).rejects.toMatchObject({ code: "TRIGGER_LIMIT" });
  expect(times.size).toBe(100);
});

test("pause() keeps at most 100 pauses", async () => {
  for (let count = 0; count < 102; count++) {
    await schedule.resume();
    await schedule.pause();
  }
  expect(JSON.parse(String(Buffer.from((await client.get(`${path}/control`)).data ?? []))).pauses).toHaveLength(100);
  expect(await schedule.isPaused()).toBe(true);
});

test.each([pauseSchedule, resumeSchedule, triggerSchedule])(
  "%o rejects a path that is not a Schedule",
  async (call) => {
    await expect(call(client, "/missing")).rejects.toMatchObject({ code: "NO_NODE" });
    expect(await client.exists("/missing")).toBeUndefined();
    await runCoordinator(client, "/tasks").shouldRun(`mail:${new Date().toISOString()}`);
    await expect(call(client, "/tasks/mail")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  },
);

test("run() leaves no watch on the server", async () => {
  await schedule.trigger();
  await runTriggers();
  await eventually(() => expect(server.leaks()).toMatchObject({ watches: [] }));
});

test("history() keeps errors and trigger marks after an earlier release has rewritten the state", async () => {
  await schedule.trigger();
  await runTriggers(() => Promise.reject(new Error('no "database" at a/{b}\n')));
  const { timetable, settledUntil, fires } = JSON.parse(
    String(Buffer.from((await client.get(`${path}/state`)).data ?? [])),
  );
  const known = [
    "timetable",
    "cron",
    "timeZone",
    "settledUntil",
    "fires",
    "at",
    "by",
    "startedAt",
    "endedAt",
    "outcome",
    "run",
  ];
  await client.set(`${path}/state`, JSON.stringify({ timetable, settledUntil, fires }, known));
  expect(await schedule.history()).toMatchObject([
    { outcome: "failed", triggered: true, error: 'no "database" at a/{b}\n' },
  ]);
});

test.each(["x", "\u0000", '"', "😀", "\ud800"])(
  "a history of 1000 long errors of %j fits into a znode",
  (character) => {
    const at = new Date();
    const error = storedError(new Error(character.repeat(2_000_000)));
    const run = `_c_${"0".repeat(36)}-age39999-turn-0000000000`;
    const record = { at, by: "\u0000".repeat(100), startedAt: at, endedAt: at, outcome: "failed", run };
    const stored = packDetails(
      Array.from({ length: 1000 }, () => ({ ...record, error, trigger: "0".repeat(36), reruns: 10 })),
    );
    expect(Buffer.byteLength(JSON.stringify(stored))).toBeLessThan(1_030_000);
    expect(unpackDetails(stored.at(-1) as object)).toMatchObject({ run, error });
    expect(unpackDetails(stored[0] as object).error).toMatch(/^.{8,61}…$/su);
  },
);

test.each([
  ["a string", "a string"],
  [undefined, "undefined"],
  [new TypeError(), "TypeError"],
  [Object.create(null), "Object without a message"],
  [new Error("a", { cause: { status: 503, headers: { Authorization: "Bearer secret" } } }), 'a: {"status":503}'],
])("history() describes the thrown value %o", async (thrown, error) => {
  await schedule.trigger();
  await runTriggers(() => Promise.reject(thrown));
  expect(await schedule.history()).toMatchObject([{ outcome: "failed", error }]);
});

test.each([
  ["its own error", () => new Error("wrong total"), ["timed out", "failed after its timeout"]],
  ["its signal's reason", (signal: AbortSignal): unknown => signal.reason, ["timed out"]],
])("run() logs each failure once if a callback throws %s after runTimeoutMs", async (_, errorOf, expected) => {
  const log = vi.spyOn(client.logger, "error").mockImplementation(() => {});
  const timed = new Schedule(client, path, { ...rarely, runTimeoutMs: 20 });
  const stop = new AbortController();
  await timed.trigger();
  await timed.run(
    async ({ signal }) => {
      await once(signal, "abort");
      stop.abort();
      throw errorOf(signal);
    },
    { signal: stop.signal },
  );
  expect(log.mock.calls.map(([message]) => message)).toEqual(expected.map((text) => expect.stringContaining(text)));
});

test.each([
  [{ runTimeoutMs: 0 }, "runTimeoutMs must be a number > 0 and <= 2147483647, got 0"],
  [{ runTimeoutMs: "5s" }, "runTimeoutMs must be"],
  [{ maxReruns: -1 }, "maxReruns must be an integer >= 0, got -1"],
  [{ maxReruns: 1.5 }, "maxReruns must be"],
  [{ maxReruns: 1, onInterrupted: "skip" }, 'maxReruns must be 0 or omitted if onInterrupted is "skip", got 1'],
])("new Schedule() rejects %j", (options, message) => {
  expect(() => new Schedule(client, path, { ...rarely, ...(options as ScheduleOptions) })).toThrow(message);
});

test("overlapping pause() and resume() calls of one client apply in call order", async () => {
  await Promise.all([schedule.pause(), schedule.resume()]);
  expect(await schedule.isPaused()).toBe(false);
  await schedule.pause();
  await Promise.all([resumeSchedule(client, path), schedule.pause()]);
  expect(await schedule.isPaused()).toBe(true);
});
