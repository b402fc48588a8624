import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";
import { Cluster } from "./cluster.ts";

const before = { cron: "0 * * * * *" };
const after = { cron: "30 * * * * *" };

it("each process warns once while an old and a new spec take turns", () =>
  simulate({ seed: 1 }, async (world) => {
    const cluster = new Cluster(world);
    cluster.start("old", before);
    await world.run("2m");
    cluster.start("new", after);
    await world.run("5m");
    expect(cluster.scheduleWarnings.toSorted()).toEqual(
      [before, after].map(({ cron }) => expect.stringContaining(`another process has used the spec {"cron":"${cron}"`)),
    );
  }));

it("a longer period delays the runs of a shorter one, and the warning says that runs can be skipped", () =>
  simulate({ seed: 1 }, async (world) => {
    const cluster = new Cluster(world);
    cluster.start("old", { every: "1m" });
    await world.run("2m");
    cluster.start("new", { every: "10m" });
    await world.run("30m");
    expect(cluster.times.length).toBeLessThan(15);
    expect(cluster.scheduleWarnings).toContainEqual(expect.stringContaining("doubled or skipped"));
  }));

it("no process warns of a deploy that ends before the next run", () =>
  simulate({ seed: 1 }, async (world) => {
    const cluster = new Cluster(world);
    const old = cluster.start("old", before);
    cluster.at(125, () => cluster.start("new", after));
    cluster.at(127, () => old.kill());
    await world.run("5m");
    expect(cluster.times).toContain(210);
    expect(cluster.scheduleWarnings).toEqual([]);
  }));
