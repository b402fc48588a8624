import type { Client } from "@quorate/core";
import { describe, expect } from "vitest";
import { sleep } from "../../../test/support/sleep.ts";
import {
  pauseSchedule,
  type RunRecord,
  readSchedule,
  resumeSchedule,
  Schedule,
  type ScheduleOptions,
  triggerSchedule,
} from "../src/index.ts";
import { type Cluster, dayMs, path, scenario, statePath } from "./cluster.ts";

const controlPath = `${path}/control`;

/** Calls `action` at this time, in a process whose clock is a day off. */
function operateAt(
  cluster: Cluster,
  seconds: number,
  action: (client: Client, path: string) => Promise<unknown>,
): void {
  cluster.at(seconds, () => {
    const operator = cluster.world.process("operator", async () => {
      await using client = await cluster.connect();
      await action(client, path);
    });
    operator.setClockOffset(seconds % 2 === 0 ? dayMs : -dayMs);
  });
}

async function historyOf(cluster: Cluster): Promise<RunRecord[]> {
  return (await cluster.operate((client) => readSchedule(client, path)))?.history.toReversed() ?? [];
}

/** The scheduled times of the runs in whole seconds. */
function wholeSeconds({ times }: Cluster): number[] {
  return times.map(Math.floor);
}

const never = (): Promise<void> => new Promise(() => {});

describe("pause()", () => {
  for (const catchUp of ["none", "latest", "all"] as const) {
    scenario(`skips the runs of several pauses in all processes, with catchUp ${catchUp}`, async (cluster, world) => {
      cluster.start("a", { every: "10s", catchUp });
      cluster.start("b", { every: "10s", catchUp });
      for (const at of [15, 22, 56]) operateAt(cluster, at, pauseSchedule);
      for (const at of [36, 44, 65]) operateAt(cluster, at, resumeSchedule);
      await world.run("75s");
      expect(cluster.times).toEqual([10, 40, 50, 70]);
      expect(await cluster.outcomes()).toEqual(["done", "skipped", "skipped", "done", "done", "skipped", "done"]);
      expect(cluster.scheduleWarnings).toEqual([]);
    });
  }

  for (const [catchUp, expected] of [
    ["all", [10, 20, 50, 80]],
    ["latest", [10, 50, 80]],
  ] as const) {
    scenario(
      `skips paused runs if no process ran during the pauses, with catchUp ${catchUp}`,
      async (cluster, world) => {
        const first = cluster.start("a", { every: "10s", catchUp });
        world.at("12s", () => first.kill());
        for (const at of [25, 56]) operateAt(cluster, at, pauseSchedule);
        for (const at of [44, 73]) operateAt(cluster, at, resumeSchedule);
        world.at("75s", () => cluster.start("b", { every: "10s", catchUp }));
        await world.run("85s");
        expect(cluster.times).toEqual(expected);
        expect(await cluster.outcomes()).toHaveLength(8);
      },
    );
  }

  scenario("holds before the first run(), and observers can read it", async (cluster, world) => {
    const schedule = (client: Client): Schedule => new Schedule(client, path, { every: "10s" });
    await cluster.operate((client) => schedule(client).pause());
    expect(await cluster.operate((client) => readSchedule(client, path))).toEqual({
      history: [],
      pausedAt: expect.any(Date),
    });
    cluster.start("a", { every: "10s", catchUp: "all" });
    await world.run("25s");
    expect(await cluster.operate((client) => schedule(client).isPaused())).toBe(true);
    await cluster.operate((client) => schedule(client).resume());
    await world.run("10s");
    expect(cluster.times).toEqual([30]);
    expect(await cluster.operate((client) => schedule(client).isPaused())).toBe(false);
  });

  scenario("lets a run finish, and defers a run that was due before the pause", async (cluster, world) => {
    for (const id of ["a", "b"]) {
      cluster.start(id, { every: "10s", catchUp: "all" }, () => sleep(cluster.runs.length === 1 ? 18_000 : 0));
    }
    operateAt(cluster, 25, pauseSchedule);
    operateAt(cluster, 55, resumeSchedule);
    await world.run("54s");
    expect(cluster.times).toEqual([10]);
    await world.run("11s");
    expect(cluster.times).toEqual([10, 20, 60]);
    expect(cluster.scheduleWarnings).toEqual([]);
  });

  scenario("defers the rerun of an interrupted run until resume()", async (cluster, world) => {
    const first = cluster.start("a", { every: "10s", onInterrupted: "rerun" }, never);
    operateAt(cluster, 12, pauseSchedule);
    world.at("13s", () => first.kill());
    world.at("14s", () => cluster.start("b", { every: "10s", onInterrupted: "rerun" }));
    operateAt(cluster, 65, resumeSchedule);
    await world.run("64s");
    expect(cluster.times).toEqual([10]);
    await world.run("11s");
    expect(cluster.times).toEqual([10, 10, 70]);
  });

  scenario("outlasts the deletion of the state, but not of the control znode", async (cluster, world) => {
    cluster.start("a", { every: "10s", catchUp: "all" });
    operateAt(cluster, 15, pauseSchedule);
    operateAt(cluster, 25, (client) => client.delete(statePath));
    operateAt(cluster, 45, (client) => client.delete(controlPath));
    await world.run("55s");
    expect(cluster.times).toEqual([10, 50]);
  });

  scenario("replaces an invalid control znode, which run() ignores with a warning", async (cluster, world) => {
    cluster.start("a", { every: "10s" });
    operateAt(cluster, 5, (client) => client.create(controlPath, '{"pauses":[null],"triggers":[]}'));
    operateAt(cluster, 15, pauseSchedule);
    await world.run("25s");
    expect(cluster.times).toEqual([10]);
    expect(cluster.scheduleWarnings).toEqual([expect.stringContaining("control znode that cannot be read")]);
  });

  scenario("writes nothing until resume(), which records the skipped runs", async (cluster, world) => {
    for (const id of ["a", "b"]) cluster.start(id, { every: "1s", historyLimit: 1000 });
    operateAt(cluster, 2.5, pauseSchedule);
    const lastWrites = (): Promise<unknown> =>
      cluster.operate(async (client) => {
        const names = (await client.children(path)).sort();
        return Promise.all(names.map(async (name) => (await client.exists(`${path}/${name}`))?.mzxid));
      });
    await world.run("4s");
    const before = await lastWrites();
    await world.run("130s");
    expect(await lastWrites()).toEqual(before);
    await cluster.operate((client) => resumeSchedule(client, path));
    await world.run("2s");
    expect((await cluster.outcomes()).filter((outcome) => outcome === "skipped").length).toBeGreaterThan(130);
    expect(cluster.scheduleWarnings).toEqual([]);
  });

  for (const resumeAt of [25, 95]) {
    scenario(
      `runs nothing from a pause until ${resumeAt} s in which the clock steps forward`,
      async (cluster, world) => {
        for (const id of ["a", "b"]) cluster.start(id, { every: "10s", catchUp: "all" });
        operateAt(cluster, 15, pauseSchedule);
        cluster.at(resumeAt - 2, () => cluster.zookeeper.setClockOffset(1, 3_600_000));
        operateAt(cluster, resumeAt, resumeSchedule);
        await world.run(`${resumeAt + 20}s`);
        expect(cluster.times).toEqual([10, 3605 + resumeAt, 3615 + resumeAt]);
      },
    );
  }

  scenario("ends with resume() although the leader's clock was a day ahead then", async (cluster, world) => {
    cluster.start("a", { every: "1m" });
    operateAt(cluster, 70, pauseSchedule);
    world.at("130s", () => cluster.zookeeper.setClockOffset(1, dayMs));
    operateAt(cluster, 131, resumeSchedule);
    world.at("132s", () => cluster.zookeeper.setClockOffset(1, 0));
    await world.run("310s");
    expect(cluster.times).toEqual([60, 180, 240, 300]);
  });
});

describe("trigger()", () => {
  scenario("starts one marked run for each call, also while paused, and shifts no run", async (cluster, world) => {
    const marks: unknown[] = [];
    for (const id of ["a", "b"]) cluster.start(id, { every: "1m" }, ({ triggered }) => marks.push(triggered));
    operateAt(cluster, 30, (client) => Promise.all([triggerSchedule(client, path), triggerSchedule(client, path)]));
    operateAt(cluster, 70, pauseSchedule);
    operateAt(cluster, 80, triggerSchedule);
    await world.run("130s");
    expect(wholeSeconds(cluster)).toEqual([30, 30, 60, 80]);
    expect(cluster.runs.filter(({ lateMs }) => lateMs > 2_000)).toEqual([]);
    expect(marks).toEqual([true, true, false, true]);
    expect((await historyOf(cluster)).map(({ triggered }) => triggered)).toEqual([true, true, undefined, true]);
    expect(cluster.scheduleWarnings).toEqual([]);
  });

  scenario("waits for a process, whatever catchUp is", async (cluster, world) => {
    const at = await cluster.operate((client) => new Schedule(client, path, { every: "1h" }).trigger());
    await world.run("5m");
    expect(await cluster.operate((client) => readSchedule(client, path))).toMatchObject({ pendingTriggers: [at] });
    cluster.start("a", { every: "1h", catchUp: "none" });
    await world.run("5s");
    expect(await historyOf(cluster)).toMatchObject([{ at, outcome: "done", triggered: true }]);
  });

  for (const catchUp of ["none", "latest", "all"] as const) {
    scenario(`delays a scheduled run but does not skip it, with catchUp ${catchUp}`, async (cluster, world) => {
      cluster.start("a", { every: "2m", catchUp, onOverlap: "skip" }, ({ triggered }) =>
        sleep(triggered ? 100_000 : 0),
      );
      operateAt(cluster, 110, triggerSchedule);
      operateAt(cluster, 112, triggerSchedule);
      await world.run("330s");
      expect(wholeSeconds(cluster)).toEqual([110, 120, 112, 240]);
    });
  }

  scenario("waits for a run in progress, but not for a schedule that is always behind", async (cluster, world) => {
    for (const id of ["a", "b"]) cluster.start(id, { every: "10s", catchUp: "all" }, () => sleep(15_000));
    operateAt(cluster, 12, triggerSchedule);
    await world.run("60s");
    expect(wholeSeconds(cluster)).toEqual([10, 20, 12, 30]);
  });

  scenario("starts the run before the session of a dead lease holder expires", async (cluster, world) => {
    const first = cluster.start("a", { every: "1h" });
    world.at("5s", () => cluster.start("b", { every: "1h" }));
    cluster.at(30, () => first.kill());
    operateAt(cluster, 31, triggerSchedule);
    await world.run("35s");
    expect(wholeSeconds(cluster)).toEqual([31]);
  });

  scenario("does not repeat a run when an older control znode is restored", async (cluster, world) => {
    await cluster.operate((client) => new Schedule(client, path, { every: "1h" }).trigger());
    const { data } = await cluster.operate((client) => client.get(controlPath));
    cluster.start("a", { every: "1h" });
    operateAt(cluster, 10, (client) => client.set(controlPath, data));
    await world.run("20s");
    expect(cluster.runs).toHaveLength(1);
    expect(await cluster.operate((client) => readSchedule(client, path))).not.toHaveProperty("pendingTriggers");
  });
});

describe("runTimeoutMs", () => {
  const options = { every: "10s", runTimeoutMs: 2_000, onInterrupted: "rerun" } as const;
  const error = `run ${path}: timed out after 2000 ms`;

  scenario("aborts the run's signal and records a failure, even if the callback returns", async (cluster, world) => {
    const reasons: unknown[] = [];
    cluster.start("a", options, async (run) => {
      if (cluster.runs.length > 1) return;
      await new Promise((resolve) => run.signal.addEventListener("abort", resolve));
      reasons.push(run.signal.reason);
      for (const call of [() => run.assertHeld(), () => void run.transaction()]) {
        await Promise.resolve()
          .then(call)
          .catch((reason: unknown) => reasons.push(reason));
      }
    });
    await world.run("25s");
    expect(reasons).toMatchObject([{ code: "TIMEOUT" }, { code: "TIMEOUT" }, { code: "TIMEOUT" }]);
    expect(await historyOf(cluster)).toMatchObject([{ outcome: "failed", error }, { outcome: "done" }]);
  });

  scenario("rejects the late commit of a transaction that was started in time", async (cluster, world) => {
    let result: unknown;
    cluster.start("a", options, async (run) => {
      const transaction = run.transaction().create("/late");
      await sleep(3_000);
      result = await transaction.commit().catch((reason: unknown) => reason);
    });
    await world.run("15s");
    expect(result).toMatchObject({ code: "TIMEOUT" });
  });

  scenario("does not let the next run overlap a callback that stops late", async (cluster, world) => {
    for (const id of ["a", "b"]) {
      cluster.start(id, { ...options, onOverlap: "skip" }, () => sleep(cluster.runs.length === 1 ? 15_000 : 0));
    }
    await world.run("14s");
    expect(await cluster.outcomes()).toEqual(["failed"]);
    await world.run("20s");
    expect(cluster.times).toEqual([10, 30]);
  });

  scenario("continues one session timeout later if the callback never ends", async (cluster, world) => {
    cluster.start("a", options, () => (cluster.runs.length === 1 ? never() : undefined));
    await world.run("31s");
    expect(cluster.times).toEqual([10]);
    await world.run("14s");
    expect(cluster.times).toEqual([10, 30, 40]);
  });
});

describe("maxReruns", () => {
  for (const [maxReruns, historyLimit] of [
    [0, 50],
    [2, 50],
    [2, 1],
  ] as const) {
    scenario(
      `${maxReruns} limits a run that kills its process, with historyLimit ${historyLimit}`,
      async (cluster, world) => {
        const process = cluster.start("a", { every: "5m", maxReruns, historyLimit }, () => {
          if (cluster.times.at(-1) !== 300) return;
          world.at(world.now + 100, () => process.restart());
          return never();
        });
        await world.run("9m");
        expect((await historyOf(cluster)).at(-1)).toMatchObject({
          outcome: "interrupted",
          error: expect.stringContaining(`maxReruns is ${maxReruns}`),
        });
        await world.run("2m");
        expect(cluster.times).toEqual([...Array.from({ length: maxReruns + 1 }, () => 300), 600]);
        cluster.expectWarning("is not repeated");
      },
    );
  }

  type Ending = "abort" | "drain" | "closed pool" | "crash" | "finish";

  /** Starts one process after another. Each ends its attempt of the run at 300 s in the next of these ways. */
  function attemptInTurn(cluster: Cluster, options: ScheduleOptions, endings: readonly Ending[]): Ending[] {
    const attempts: Ending[] = [];
    const process = cluster.world.process("a", async () => {
      const client = await cluster.connect();
      const stop = new AbortController();
      const restart = (): void => cluster.world.at(cluster.world.now + 100, () => process.restart());
      const attempt = async (): Promise<void> => {
        const ending = endings[attempts.length] ?? "finish";
        attempts.push(ending);
        if (ending === "finish") return;
        if (ending === "crash") {
          restart();
          return never();
        }
        if (ending === "drain") void client.drain();
        else stop.abort();
        await sleep(100);
        throw ending === "abort" ? stop.signal.reason : new Error("the pool is closed");
      };
      await new Schedule(client, path, options).run(attempt, { signal: stop.signal });
      await client.close();
      restart();
    });
    return attempts;
  }

  for (const historyLimit of [50, 1]) {
    scenario(`counts no stop that the process asked for, with historyLimit ${historyLimit}`, async (cluster, world) => {
      const endings = ["abort", "drain", "closed pool", "abort", "finish"] as const;
      const attempts = attemptInTurn(cluster, { every: "5m", maxReruns: 0, historyLimit }, endings);
      await world.run("9m");
      expect(attempts).toEqual(endings);
      expect((await cluster.outcomes()).at(-1)).toBe("done");
    });

    scenario(`counts the crashes between such stops, with historyLimit ${historyLimit}`, async (cluster, world) => {
      const endings = ["abort", "crash", "abort", "drain", "crash", "abort", "crash"] as const;
      const attempts = attemptInTurn(cluster, { every: "5m", maxReruns: 2, historyLimit }, endings);
      await world.run("9m");
      expect(attempts).toEqual(endings);
      cluster.expectWarning("is not repeated after 3 interrupted attempt(s)");
    });
  }
});
