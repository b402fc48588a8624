import type { SimulatedProcess } from "@quorate/testing/simulation";
import { describe, expect } from "vitest";
import { sleep } from "../../../test/support/sleep.ts";
import { runCoordinator, type ScheduledRun } from "../src/index.ts";

import { Cluster, dayMs, minuteMs, path, range, scenario, statePath } from "./cluster.ts";

describe("Schedule with a wrong clock", () => {
  for (const offsetMs of [-dayMs, -20 * minuteMs, 20 * minuteMs, dayMs]) {
    scenario(
      `runs on time when a process's clock is off by ${offsetMs} ms and is then corrected`,
      async (cluster, world) => {
        const wrong = cluster.start("a", { every: "10s" });
        wrong.setClockOffset(offsetMs);
        world.at("25s", () => cluster.start("b", { every: "10s" }));
        world.at("45s", () => wrong.setClockOffset(0));
        await world.run("95s");
        expect(cluster.times).toEqual(range(10, 90, 10));
        expect(cluster.runs.filter(({ lateMs }) => lateMs < 0 || lateMs > 1_000)).toEqual([]);
      },
    );
  }

  scenario("keeps running after the leader's clock was a day ahead", async (cluster, world) => {
    cluster.start("a", { every: "1m" });
    world.at("90s", () => cluster.zookeeper.setClockOffset(1, dayMs));
    world.at("210s", () => cluster.zookeeper.setClockOffset(1, 0));
    await world.run("7.5m");
    expect(cluster.times.slice(-3)).toEqual([300, 360, 420]);
    cluster.expectWarning("a clock is or was wrong");
  });

  scenario("repeats no run when the leader's clock steps back beyond the history", async (cluster, world) => {
    const only = cluster.start("a", { every: "1m", historyLimit: 1 });
    world.at("330s", () => {
      cluster.zookeeper.setClockOffset(1, -4 * minuteMs);
      only.restart();
    });
    await world.run("11.5m");
    expect(cluster.times).toEqual(range(60, 420, 60));
    cluster.expectWarning("a clock is or was wrong");
  });

  scenario("repairs a state that an earlier release left in the future", async (cluster, world) => {
    const fires = [{ at: cluster.iso(120), by: "old", outcome: "done" }];
    const state = { timetable: { every: "1m" }, settledUntil: cluster.iso(86_400), fires };
    await cluster.operate((client) => client.create(statePath, JSON.stringify(state), { parents: true }));
    cluster.start("a", { every: "1m" });
    await world.run("3.5m");
    expect(cluster.times).toEqual([60, 180]);
    cluster.expectWarning("a clock is or was wrong");
  });
});

describe('Schedule with catchUp "none"', () => {
  for (const [endsAt, times] of [
    ["10.5m", [600]],
    ["12m", []],
  ] as const) {
    scenario(
      `${times.length === 0 ? "skips" : "starts"} the run at 10m after an outage that ends at ${endsAt}`,
      async (cluster, world) => {
        cluster.start("a", { cron: "10 * * * *", catchUp: "none" });
        world.at("9m", () => cluster.zookeeper.member(1).kill());
        world.at(endsAt, () => cluster.zookeeper.member(1).start());
        await world.run("13m");
        expect(cluster.times).toEqual(times);
        expect(await cluster.outcomes()).toEqual([times.length === 0 ? "skipped" : "done"]);
      },
    );
  }
});

describe.each(["latest", "all"] as const)("Schedule with catchUp %s repeats no run", (catchUp) => {
  const options = { every: "10s", catchUp, onInterrupted: "rerun" } as const;
  const startThree = (cluster: Cluster): SimulatedProcess[] =>
    ["a", "b", "c"].map((name) => cluster.start(name, options, () => sleep(3_000)));

  for (const time of ["41s", "45s"] as const) {
    scenario(`after the state is deleted at ${time}`, async (cluster, world) => {
      startThree(cluster);
      world.at(time, () => cluster.zookeeper.delete(statePath));
      await world.run("75s");
      expect(cluster.times).toEqual(range(10, 70, 10));
    });
  }

  scenario("after an older state is imported while no process runs", async (cluster, world) => {
    const processes = startThree(cluster);
    await world.run("21s");
    const { data } = await cluster.operate((client) => client.get(statePath));
    await world.run("24s");
    for (const process of processes) process.kill();
    cluster.zookeeper.delete(path);
    await cluster.operate((client) => client.create(statePath, data, { parents: true }));
    for (const process of processes) process.restart();
    await world.run("30s");
    expect(cluster.times).toEqual(range(10, 70, 10));
    cluster.expectWarning("restored");
  });

  scenario("after the servers are restored from a backup", async (cluster, world) => {
    await world.run("1s");
    const fires = [{ at: cluster.iso(0), by: "old", outcome: "done" }];
    const state = { timetable: { every: "10s" }, settledUntil: cluster.iso(0), fires };
    await cluster.operate((client) => client.create(statePath, JSON.stringify(state), { parents: true }));
    const backup = cluster.zookeeper.snapshot();
    startThree(cluster);
    world.at("45s", () => cluster.zookeeper.restore(backup));
    await world.run("95s");
    expect(cluster.times).toEqual([...new Set(cluster.times)]);
    expect(cluster.times.at(-1)).toBe(90);
  });
});

describe("Schedule with an unreadable stored state", () => {
  const timetable = { cron: "* * * * *", timeZone: "Mars/Olympus" };
  for (const [name, data] of Object.entries({
    "an unknown time zone": JSON.stringify({ timetable, settledUntil: "2025-01-01T00:00:00.000Z", fires: [] }),
    "5,000 levels of nesting": `${"[".repeat(5_000)}${"]".repeat(5_000)}`,
    "invalid JSON": "{",
  })) {
    scenario(`logs a warning and replaces a state with ${name}`, async (cluster, world) => {
      await cluster.operate((client) => client.create(statePath, data, { parents: true }));
      cluster.start("a", { every: "1m" });
      await world.run("2.5m");
      expect(cluster.times).toEqual([60, 120]);
      cluster.expectWarning("replaced a");
    });
  }
});

scenario("run() warns and waits if the cron expression's year has passed", async (cluster, world) => {
  cluster.start("a", { cron: "0 0 3 1 1 * 2020" });
  await world.run("3m");
  expect(cluster.warnings.filter((warning) => warning.includes("has no future time"))).toHaveLength(1);
});

describe("a callback that blocks past the session timeout and returns", () => {
  const options = { every: "10m", onInterrupted: "rerun" } as const;
  /** Pauses the process in the middle of each callback. */
  function startBlocking(cluster: Cluster, name: string, more: object, use: (run: ScheduledRun) => unknown): void {
    const { world } = cluster;
    const process: SimulatedProcess = cluster.start(name, { ...options, ...more }, async (run) => {
      use(run);
      world.at(world.now + 1, () => process.pause());
      world.at(world.now + 30_000, () => process.resume());
      await sleep(31_000);
    });
  }

  scenario("is recorded as done if it could not have noticed the lost lease", async (cluster, world) => {
    startBlocking(cluster, "a", {}, (run) => run.assertHeld());
    await world.run("15m");
    expect(await cluster.outcomes()).toEqual(["done"]);
  });

  scenario("is rerun once if it uses run.signal", async (cluster, world) => {
    startBlocking(cluster, "a", {}, (run) => run.signal);
    await world.run("15m");
    expect(await cluster.outcomes()).toEqual(["interrupted", "ended"]);
  });

  for (const historyLimit of [1, 50]) {
    scenario(
      `is not rerun back and forth between two processes, with historyLimit ${historyLimit}`,
      async (cluster, world) => {
        for (const name of ["a", "b"]) startBlocking(cluster, name, { historyLimit }, () => {});
        await world.run("15m");
        expect(cluster.times).toEqual([600, 600]);
      },
    );
  }
});

describe("a waiting process", () => {
  for (const id of ["looping", undefined]) {
    scenario(
      `keeps the schedule running while another process with ${id === undefined ? "the default" : "an explicit"} id is in a crash loop`,
      async (cluster, world) => {
        cluster.start("healthy", { every: "2s", id: id && "healthy" });
        await world.run("1s");
        const looping = cluster.start("looping", { every: "2s", id });
        for (const ms of range(2_300, 60_300, 1_000)) world.at(ms, () => looping.restart());
        await world.run("60.5s");
        expect(cluster.times).toEqual(range(2, 60, 2));
      },
    );
  }

  scenario(
    "executes all runs while another process keeps crashing in its callback and restarting",
    async (cluster, world) => {
      cluster.start("healthy", { every: "2s" });
      await world.run("6s");
      const looping: SimulatedProcess = cluster.start("looping", { every: "2s" }, () => {
        world.at(world.now + 1, () => looping.restart());
        return sleep(1_000);
      });
      for (const ms of range(9_300, 39_300, 5_000)) world.at(ms, () => looping.restart());
      await world.run("34.5s");
      expect(cluster.times).toEqual(range(2, 40, 2));
    },
  );

  scenario("does not evict a running process whose record was removed by a restore", async (cluster, world) => {
    const aborted: boolean[] = [];
    for (const name of ["a", "b"]) {
      cluster.start(name, { every: "10s" }, async ({ signal }) => {
        await sleep(25_000);
        aborted.push(signal.aborted);
      });
    }
    await world.run("5s");
    const { data } = await cluster.operate((client) => client.get(statePath));
    await world.run("7s");
    await cluster.operate((client) => client.set(statePath, data));
    await world.run("25s");
    expect(aborted).toEqual([false]);
  });
});

describe("runCoordinator()", () => {
  scenario("yields a task to a machine whose date is correct", async (cluster) => {
    await cluster.operate(async (client) => {
      const [right, wrong] = [runCoordinator(client, "/schedules"), runCoordinator(client, "/schedules")];
      for (const second of range(1, 60, 1)) {
        expect(await right.shouldRun(`report:${cluster.iso(second)}`)).toBe(true);
        expect(await wrong.shouldRun(`report:${cluster.iso(second + 86_400)}`)).toBe(false);
      }
      return true;
    });
    cluster.expectWarning("ahead of the server time");
  });

  scenario(
    "grants each run once to a single machine whose clock is a day ahead, and still grants today's runs",
    async (cluster) => {
      await cluster.operate(async (client) => {
        const [right, wrong] = [runCoordinator(client, "/schedules"), runCoordinator(client, "/schedules")];
        const keys = range(86_400, 86_500, 1).map((second) => `report:${cluster.iso(second)}`);
        for (const key of keys) expect(await wrong.shouldRun(key)).toBe(true);
        for (const key of keys) expect(await right.shouldRun(key)).toBe(false);
        expect(await right.shouldRun(`report:${cluster.iso(1)}`)).toBe(true);
        return true;
      });
      cluster.expectWarning("has already started, early");
    },
  );

  for (const name of ["in the future", "unreadable"]) {
    scenario(`replaces a state that is ${name}`, async (cluster) => {
      const fires = range(86_401, 86_450, 1).map((at) => ({ at: cluster.iso(at), by: "old", outcome: "ended" }));
      const data = name === "unreadable" ? "{" : JSON.stringify({ settledUntil: cluster.iso(86_400), fires });
      await cluster.operate(async (client) => {
        await client.create(statePath, data, { parents: true });
        const coordinator = runCoordinator(client, "/schedules");
        for (const second of [1, 2, 3]) expect(await coordinator.shouldRun(`report:${cluster.iso(second)}`)).toBe(true);
        return true;
      });
      expect(cluster.warnings.filter((warning) => warning.includes(statePath))).toHaveLength(1);
    });
  }

  scenario("does not grant a run again after the state is deleted", async (cluster) => {
    await cluster.operate(async (client) => {
      const [one, other] = [runCoordinator(client, "/schedules"), runCoordinator(client, "/schedules")];
      const key = `report:${cluster.iso(0)}`;
      expect([await one.shouldRun(key), await other.shouldRun(key)]).toEqual([true, false]);
      await client.delete(statePath);
      await one.onComplete(key);
      expect([await one.shouldRun(key), await other.shouldRun(key)]).toEqual([false, false]);
      return true;
    });
  });
});
