import type { SimulatedProcess } from "@quorate/testing/simulation";
import { describe, expect } from "vitest";
import type { SimulatedWorld } from "../../testing/src/simulation/world.ts";
import { pauseSchedule, resumeSchedule, Schedule, type ScheduleOptions, triggerSchedule } from "../src/index.ts";
import { type Cluster, path, scenario, statePath } from "./cluster.ts";

/** Starts a process that is cut off for this long when the servers store its first claim. */
function startCutOff(cluster: Cluster, options: ScheduleOptions, cutMs: number): SimulatedProcess {
  const { world, zookeeper } = cluster;
  const process = cluster.start("cut-off", options);
  const setSilent = (isSilent: boolean): void => {
    for (const { host } of zookeeper.members)
      (world as SimulatedWorld).network.link(host, process.host).setSilent(isSilent);
  };
  const off = zookeeper.onCommit(({ znodes }) => {
    if (!Buffer.from(znodes.get(statePath)?.data ?? []).includes("running")) return;
    off();
    setSilent(true);
    world.at(world.now + cutMs, () => setSilent(false));
  });
  return process;
}

describe("a run whose process loses its session between the claim and the callback", () => {
  for (const policy of [{}, { catchUp: "none" }, { onInterrupted: "rerun" }, { maxReruns: 0 }] as const) {
    for (const hasOther of [false, true]) {
      scenario(
        `is executed once with ${JSON.stringify(policy)} and ${hasOther ? "two processes" : "one"}`,
        async (cluster, world) => {
          const options = { every: "10m", ...policy };
          startCutOff(cluster, options, 30_000);
          if (hasOther) cluster.at(605, () => cluster.start("other", options));
          await world.run("15m");
          // The other process has joined after the scheduled time.
          const isSkipped = hasOther && "catchUp" in policy;
          expect(cluster.times).toEqual(isSkipped ? [] : [600]);
          // It does not wait for the holder's next periodic read.
          for (const { lateMs } of cluster.runs) expect(lateMs).toBeLessThan(60_000);
          expect((await cluster.outcomes()).at(-1)).toBe(isSkipped ? "skipped" : "done");
        },
      );
    }
  }

  for (const [catchUp, times] of [
    ["all", [1200, 600]],
    ["latest", [1200]],
    ["none", [1200]],
  ] as const) {
    scenario(`follows catchUp "${catchUp}" if a later run has started`, async (cluster, world) => {
      startCutOff(cluster, { every: "10m", catchUp }, 700_000);
      cluster.at(605, () => cluster.start("other", { every: "10m", catchUp }));
      await world.run("27m");
      expect(cluster.times).toEqual(times);
      expect(await cluster.outcomes()).toEqual(catchUp === "all" ? ["done", "done"] : ["skipped", "done"]);
    });
  }

  scenario("waits for the end of a pause", async (cluster, world) => {
    startCutOff(cluster, { every: "10m" }, 60_000);
    await world.run("615s");
    await cluster.operate((client) => pauseSchedule(client, path));
    await world.run("3m");
    expect(cluster.times).toEqual([]);
    await cluster.operate((client) => resumeSchedule(client, path));
    await world.run("10s");
    expect(cluster.times).toEqual([600]);
  });

  scenario("is executed during a pause if it was triggered", async (cluster, world) => {
    const options = { every: "1d", catchUp: "none" } as const;
    await cluster.operate((client) => new Schedule(client, path, options).pause());
    startCutOff(cluster, options, 120_000);
    await cluster.operate((client) => triggerSchedule(client, path));
    await world.run("5m");
    expect(cluster.runs).toHaveLength(1);
    expect(await cluster.outcomes()).toEqual(["done"]);
  });

  scenario("is executed during a pause if another triggered run has ended since", async (cluster, world) => {
    const options = { every: "1d" };
    await cluster.operate((client) => new Schedule(client, path, options).pause());
    startCutOff(cluster, options, 120_000);
    await cluster.operate((client) => triggerSchedule(client, path));
    await world.run("5s");
    cluster.start("other", options);
    await cluster.operate((client) => triggerSchedule(client, path));
    await world.run("5m");
    expect(await cluster.outcomes()).toEqual(["done", "done"]);
  });

  scenario("stays interrupted if that process dies", async (cluster, world) => {
    const process = startCutOff(cluster, { every: "10m" }, 30_000);
    cluster.at(605, () => process.kill());
    cluster.at(606, () => cluster.start("other", { every: "10m" }));
    await world.run("15m");
    expect(cluster.times).toEqual([]);
    expect(await cluster.outcomes()).toEqual(["interrupted"]);
  });
});
