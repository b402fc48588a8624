import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import {
  pauseSchedule,
  readSchedule,
  resumeSchedule,
  Schedule,
  type ScheduledRun,
  type ScheduleOptions,
  triggerSchedule,
} from "@quorate/schedule";
import { afterEach, beforeEach, describe, expect, inject, test } from "vitest";
import { eventually } from "../support/eventually.ts";

const { members } = inject("zookeeper");
let path: string;
let clients: Client[];
let stop: AbortController;
let running: Promise<void>[];

beforeEach(() => {
  path = `/schedules-${randomUUID()}/report`;
  clients = [];
  running = [];
  stop = new AbortController();
});

afterEach(async () => {
  stop.abort();
  await Promise.allSettled(running);
  await Promise.all(clients.map((client) => client.close()));
});

/** Starts another participant, connected to the next server. */
async function start(options: ScheduleOptions, callback: (run: ScheduledRun, id: string) => unknown): Promise<Client> {
  const id = `p${clients.length}`;
  const client = await connect(members[clients.length % members.length] as string);
  clients.push(client);
  running.push(new Schedule(client, path, { id, ...options }).run((run) => callback(run, id), { signal: stop.signal }));
  return client;
}

describe("Schedule", () => {
  test("executes each run on one of several processes, and leaves only its state znode behind", async () => {
    const ran: string[] = [];
    for (let count = 0; count < 3; count++) {
      await start({ every: "500ms", catchUp: "all" }, ({ at }, id) => ran.push(`${at.toISOString()} ${id}`));
    }
    await eventually(() => ran.length >= 6);
    stop.abort();
    await Promise.all(running);
    const [client] = clients as [Client];
    const history = await new Schedule(client, path, { every: "500ms" }).history();
    expect(history.map(({ at, by }) => `${at.toISOString()} ${by}`)).toEqual(ran.toReversed());
    expect(history.map(({ outcome }) => outcome)).toEqual(ran.map(() => "done"));
    const times = history.map(({ at }) => at.getTime());
    expect(times).toEqual(times.map((_, index) => (times[0] as number) - index * 500));
    expect(await client.children(path)).toEqual(["state"]);
  });

  test("pauseSchedule() skips the runs of all processes until resumeSchedule(), except a triggered one", async () => {
    const ran: ScheduledRun[] = [];
    await start({ every: "200ms", catchUp: "all" }, (run) => ran.push(run));
    await start({ every: "200ms", catchUp: "all" }, (run) => ran.push(run));
    await eventually(() => ran.length > 0);
    await using operator = await connect(members.at(-1) as string);
    await pauseSchedule(operator, path);
    const pausedAt = (await readSchedule(operator, path))?.pausedAt as Date;
    expect(pausedAt.getTime()).toBe(Number((await operator.get(`${path}/control`)).stat.mtime));
    const triggeredAt = await triggerSchedule(operator, path);
    await eventually(() => ran.some(({ triggered }) => triggered));
    const next = Date.now() + 400;
    await eventually(() => Date.now() > next);
    await resumeSchedule(operator, path);
    const resumedAt = Number((await operator.get(`${path}/control`)).stat.mtime);
    await eventually(() => ran.some(({ at }) => at.getTime() > resumedAt));
    const isInPause = ({ at }: { readonly at: Date }): boolean => at > pausedAt && at.getTime() < resumedAt;
    expect(ran.filter((run) => run.triggered || isInPause(run))).toMatchObject([{ at: triggeredAt, triggered: true }]);
    const history = (await readSchedule(operator, path))?.history ?? [];
    const outcomes = history.filter((run) => !run.triggered && isInPause(run)).map(({ outcome }) => outcome);
    expect(new Set(outcomes)).toEqual(new Set(["skipped"]));
  });

  test("executes each of many concurrent triggers once, and records errors and timeouts", async () => {
    const ran: number[] = [];
    const options = { cron: "0 0 29 2 *", runTimeoutMs: 100 };
    for (let count = 0; count < 3; count++) {
      await start(options, async ({ at, signal }) => {
        if (ran.push(at.getTime()) === 1) throw new Error("no database");
        if (ran.length === 2) await new Promise((resolve) => signal.addEventListener("abort", resolve));
      });
    }
    const schedules = clients.map((client) => new Schedule(client, path, options));
    const times = await Promise.all([...schedules, ...schedules].map((schedule) => schedule.trigger()));
    await eventually(() => ran.length === 6);
    stop.abort();
    await Promise.all(running);
    expect(new Set(ran).size).toBe(6);
    expect(new Set(ran)).toEqual(new Set(times.map((at) => at.getTime())));
    const stored = await readSchedule(clients[0] as Client, path);
    expect(stored?.pendingTriggers).toBeUndefined();
    expect(stored?.history.toReversed().slice(0, 3)).toMatchObject([
      { outcome: "failed", triggered: true, error: "no database" },
      { outcome: "failed", triggered: true, error: `run ${path}: timed out after 100 ms` },
      { outcome: "done", triggered: true },
    ]);
  });

  test("repeats a run on another process if the first client closes during the run", async () => {
    const ran: string[] = [];
    const options = { every: "500ms", onInterrupted: "rerun" } as const;
    const first = await start(options, async ({ at, signal }, id) => {
      ran.push(`${at.toISOString()} ${id}`);
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    await eventually(() => ran.length === 1);
    await start(options, ({ at }, id) => ran.push(`${at.toISOString()} ${id}`));
    const [outcome] = await Promise.all([Promise.allSettled(running.slice(0, 1)), first.close()]);
    expect(outcome).toMatchObject([{ status: "rejected", reason: { code: "CLOSED" } }]);
    await eventually(() => ran.length > 1);
    const [before = "", after] = ran;
    expect(after).toBe(before.replace("p0", "p1"));
  });
});
