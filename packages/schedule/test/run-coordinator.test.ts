import { ServerClock } from "@quorate/core/internal";
import { zookeeperTest } from "@quorate/testing/vitest";
import cron, { type RunCoordinator as NodeCronCoordinator, type TaskContext } from "node-cron";
import { describe, expect, expectTypeOf, vi } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { failureOf } from "../../../test/support/failures.ts";
import { type RunCoordinator, readSchedule, runCoordinator } from "../src/index.ts";

/** A leaked watch fails the test. */
const test = zookeeperTest({ listen: false });

describe("runCoordinator() with node-cron", () => {
  test("executes each run of a distributed task on one process", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const ran: string[] = [];
    const skipped: string[] = [];
    const tasks = [one, other].map((client) => {
      const task = cron.schedule("* * * * * *", ({ date }: TaskContext) => void ran.push(date.toISOString()), {
        name: "mail/digest",
        distributed: true,
        runCoordinator: runCoordinator(client, "/schedules"),
      });
      task.on("execution:skipped", ({ date, reason }) => void skipped.push(`${date.toISOString()} ${reason}`));
      return task;
    });
    await eventually(() => ran.length >= 3 && skipped.length >= 2);
    for (const task of tasks) await task.destroy();
    expect(skipped.filter((run) => !run.endsWith(" not-elected"))).toEqual([]);
    await eventually(async () => {
      const { timetable, history = [] } = (await readSchedule(one, "/schedules/mail%2Fdigest")) ?? {};
      expect(timetable).toBeUndefined();
      expect(history.map(({ at, outcome }) => `${at.toISOString()} ${outcome}`)).toEqual(
        ran.toReversed().map((date) => `${date} ended`),
      );
      return true;
    });
    expect(new Set(ran).size).toBe(ran.length);
    // A process deletes its run's znode only after it has written the history.
    await eventually(async () => {
      expect(await one.children("/schedules/mail%2Fdigest")).toEqual(["state"]);
      return true;
    });
  });
});

describe("runCoordinator()", () => {
  const key = (minute: number): string => `report:2026-01-01T10:${String(minute).padStart(2, "0")}:00.000Z`;

  test("shouldRun() returns true for exactly one of several concurrent callers", async ({ zookeeper }) => {
    await using one = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b] = [runCoordinator(one, "/at-once"), runCoordinator(other, "/at-once")];
    for (let minute = 0; minute < 10; minute++) {
      const results = await Promise.all([a, b, a, b].map((coordinator) => coordinator.shouldRun(key(minute), 1)));
      expect(results.filter((isOurs) => isOurs)).toHaveLength(1);
    }
  });

  test("shouldRun() returns false for a finished run, even after it has left the history", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const coordinator = runCoordinator(client, "/late");
    // Runs may be claimed out of order.
    for (const minute of [5, 3]) {
      expect(await coordinator.shouldRun(key(minute))).toBe(true);
      await coordinator.onComplete(key(minute));
      expect(await coordinator.shouldRun(key(minute))).toBe(false);
    }
    for (let minute = 6; minute < 60; minute++) expect(await coordinator.shouldRun(key(minute))).toBe(true);
    // Both runs have left the history by now.
    for (const minute of [5, 3]) expect(await coordinator.shouldRun(key(minute))).toBe(false);
    expect((await readSchedule(client, "/late/report"))?.history).toHaveLength(50);
  });

  test("shouldRun() reports a session that expires before the claim, not its missing znode", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const refresh = vi.spyOn(ServerClock.prototype, "refresh").mockImplementationOnce(async (write) => {
      zookeeper.server?.expireSession(client.session.id);
      for await (const state of client.states()) if (state !== "connected") break;
      await write();
    });
    const coordinator = runCoordinator(client, "/expired");
    const failure = await failureOf(coordinator.shouldRun(key(0))).finally(() => refresh.mockRestore());
    expect(failure).toMatchObject({ code: "SESSION_EXPIRED", outcome: "not-applied" });
    expect(await coordinator.shouldRun(key(0))).toBe(true);
    await coordinator.onComplete(key(0));
  });

  test("reports a run as interrupted if its process dies", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const dying = await zookeeper.connect();
    await runCoordinator(dying, "/dead").shouldRun(key(0));
    expect((await readSchedule(client, "/dead/report"))?.history).toMatchObject([{ outcome: "running" }]);
    await dying.close();
    expect((await readSchedule(client, "/dead/report"))?.history).toMatchObject([{ outcome: "interrupted" }]);
    expect(await runCoordinator(client, "/dead").shouldRun(key(0))).toBe(false);
  });

  test("shouldRun() rejects a key without a task name or a time", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const coordinator = runCoordinator(client, "/keys");
    for (const bad of ["report", "report:today", ":2026-01-01T10:00:00.000Z"]) {
      expect(await failureOf(coordinator.shouldRun(bad))).toMatchObject({ code: "INVALID_ARGUMENT" });
    }
    expect(await client.exists("/keys")).toBeUndefined();
  });

  test("satisfies node-cron's RunCoordinator type", () => {
    expectTypeOf<RunCoordinator>().toExtend<NodeCronCoordinator>();
  });
});
