import { expect } from "vitest";
import { sleep } from "../../../test/support/sleep.ts";
import { Schedule } from "../src/index.ts";
import { type Cluster, path, range, scenario } from "./cluster.ts";

const before = { cron: "0 * * * * *" };
const after = { cron: "30 * * * * *" };

function specNames(cluster: Cluster): Promise<string[]> {
  return cluster.operate(async (client) => (await client.children(path)).filter((name) => name.startsWith("run-")));
}

for (const [old, next, times] of [
  [before, after, range(60, 360, 60)],
  [{ every: "1m" }, { every: "10m" }, range(60, 360, 60)],
  [{ every: "2m" }, { every: "10s" }, range(120, 360, 120)],
] as const) {
  const [stored, other] = [old, next].map((spec) => Object.values(spec).join());
  scenario(
    `run() with "${other}" keeps the times of "${stored}" while a process has that spec`,
    async (cluster, world) => {
      cluster.start("old", old);
      cluster.at(70, () => cluster.start("new", next));
      await world.run("365s");
      expect(cluster.times).toEqual(times);
      expect(cluster.scheduleWarnings).toEqual([expect.stringContaining("another process still has the spec")]);
    },
  );
}

scenario(
  "a waiting holder applies its spec as soon as the last run() with the old spec ends",
  async (cluster, world) => {
    const stop = new AbortController();
    world.process("old", async () => {
      const schedule = new Schedule(await cluster.connect(), path, { every: "2m" });
      setTimeout(() => stop.abort(), 135_000);
      await schedule.run(() => {}, { signal: stop.signal });
      // The session stays open, so that a forgotten znode stays too.
      await sleep(600_000);
    });
    cluster.at(50, () => cluster.start("new", { every: "10s" }));
    await world.run("165s");
    expect(cluster.times).toEqual([130, 140, 150, 160]);
    expect(cluster.scheduleWarnings).toEqual([]);
    expect(await specNames(cluster)).toHaveLength(1);
  },
);

scenario("the stored spec stays while its process is in a callback that has lost the lease", async (cluster, world) => {
  cluster.start("old", before, () => sleep(600_000));
  cluster.at(65, () => cluster.start("new", after));
  await world.run("70s");
  await cluster.operate(async (client) => {
    for (const name of await client.children(path)) if (name !== "state") await client.delete(`${path}/${name}`);
  });
  await world.run("3m");
  expect(cluster.times).toEqual(range(60, 240, 60));
});

scenario("run() shows its spec again in a new session", async (cluster, world) => {
  const old = cluster.start("old", before);
  cluster.at(5, () => old.pause());
  cluster.at(45, () => old.resume());
  cluster.at(55, () => cluster.start("new", after));
  await world.run("245s");
  expect(cluster.times).toEqual(range(60, 240, 60));
});

scenario("the stored spec stays while a process of an earlier release is in the wait queue", async (cluster, world) => {
  const first = cluster.start("first", before);
  cluster.at(5, () => cluster.start("new", after));
  await world.run("40s");
  const earlier = world.process("earlier", async () => {
    await (await cluster.connect()).create(`${path}/turn-`, "earlier", {
      mode: "ephemeral-sequential",
      protected: true,
    });
    await sleep(600_000);
  });
  cluster.at(41, () => first.kill());
  cluster.at(100, () => earlier.kill());
  await world.run("175s");
  expect(cluster.times).toEqual([60, 90, 150, 210]);
  // The run of 90 s is missed, because the earlier process lives until 100 s.
  expect(cluster.runs[1]?.lateMs).toBeGreaterThan(10_000);
});

scenario("a persistent copy of a spec's znode does not keep that spec", async (cluster, world) => {
  const old = cluster.start("old", before);
  await world.run("5s");
  const [name] = await specNames(cluster);
  old.kill();
  await world.run("40s");
  await cluster.operate((client) => client.create(`${path}/${name}`));
  cluster.start("new", after);
  await world.run("2m");
  expect(cluster.times).toEqual([90, 150]);
});

scenario("a new spec applies although the job is always behind the old one", async (cluster, world) => {
  const slow = (): Promise<void> => sleep(15_000);
  const old = cluster.start("old", { every: "10s" }, slow);
  cluster.at(30, () => old.kill());
  cluster.at(65, () => cluster.start("new", { every: "1m" }, slow));
  await world.run("185s");
  expect(cluster.times.filter((time) => time > 30)).toEqual([60, 120, 180]);
});

scenario("a waiter with another spec takes over at the stored times if the holder freezes", async (cluster, world) => {
  const old = cluster.start("old", before);
  cluster.at(35, () => cluster.start("new", { every: "1d" }));
  cluster.at(59, () => old.pause());
  await world.run("62s");
  expect(cluster.times).toEqual([60]);
});

for (const [role, startsAt] of [
  ["holds", 5],
  ["waits for", 70],
] as const) {
  scenario(`run() warns if another spec has kept it idle while it ${role} the lease`, async (cluster, world) => {
    cluster.start("old", { cron: "1 0 * * *", timeZone: "UTC" });
    cluster.at(startsAt, () => cluster.start("new", { every: "1m" }));
    await world.run("14m");
    expect(cluster.times).toEqual([60]);
    expect(cluster.scheduleWarnings).toEqual([expect.stringContaining("another process still has the spec")]);
  });
}

for (const [catchUp, stopsAt, times, outcomes] of [
  ["latest", 420, [300], ["done"]],
  ["all", 420, [300], ["done"]],
  ["none", 420, [], ["skipped"]],
  ["all", 660, [600], ["done"]],
] as const) {
  scenario(
    `a daily job that moves from 600 s to 300 s has one record with catchUp "${catchUp}" if the old process stops at ${stopsAt} s`,
    async (cluster, world) => {
      const old = cluster.start("old", { cron: "10 0 * * *", catchUp });
      cluster.at(70, () => cluster.start("new", { cron: "5 0 * * *", catchUp }));
      cluster.at(stopsAt, () => old.kill());
      await world.run("15m");
      expect([cluster.times, await cluster.outcomes()]).toEqual([times, outcomes]);
    },
  );
}

scenario("a deploy starts no earlier time of its spec, and its rollback omits no run", async (cluster, world) => {
  const old = cluster.start("old", { cron: "5 0 * * *" });
  cluster.at(70, () => old.kill());
  await world.run("2m");
  const next = cluster.start("new", { cron: "1 0 * * *" });
  cluster.at(150, () => next.kill());
  cluster.at(190, () => cluster.start("rollback", { cron: "5 0 * * *" }));
  await world.run("4m");
  expect(cluster.times).toEqual([300]);
  expect(cluster.scheduleWarnings).toEqual([]);
});

scenario("run() treats a step from a number and its explicit range as one spec", async (cluster, world) => {
  cluster.start("range", { cron: "0-59/30 * * * * *" });
  cluster.start("step", { cron: "0/30 * * * * *" });
  await world.run("125s");
  expect(cluster.times).toEqual(range(30, 120, 30));
  expect(cluster.scheduleWarnings).toEqual([]);
});
