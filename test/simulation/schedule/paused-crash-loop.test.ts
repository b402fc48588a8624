import { connect } from "@quorate/core";
import { Schedule } from "@quorate/schedule";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";

const options = { every: "1m", onInterrupted: "rerun" } as const;

test("a paused schedule repeats a run that kills its process once for each trigger, and loses no run", () =>
  simulate(runs(3), async (world) => {
    const { connectString } = world.ensemble();
    const done: string[] = [];
    let [crashes, isRepaired] = [0, false];
    let poisonMs: number | undefined;
    for (const name of ["a", "b", "c"]) {
      const replica = world.process(name, async () => {
        await new Schedule(await connect(connectString), "/report", options).run(async ({ at, triggered }) => {
          const isPoison = at.getTime() === (poisonMs ??= at.getTime());
          if (isRepaired || !isPoison) return void done.push(isPoison ? "poison" : triggered ? "triggered" : "other");
          crashes++;
          world.at(world.now + 100, () => replica.restart());
          await sleep(1_000);
        });
      });
    }
    const operator = new Schedule(await connect(connectString), "/report", options);
    const crashesAfter = async (command: "pause" | "trigger"): Promise<number> => {
      const before = crashes;
      await operator[command]();
      await world.run("2m");
      return crashes - before;
    };
    await world.run("90s");
    expect(await crashesAfter("trigger")).toBeGreaterThan(2);
    expect(await crashesAfter("pause")).toBeLessThanOrEqual(1);
    expect([await crashesAfter("trigger"), await crashesAfter("trigger")]).toEqual([1, 1]);
    isRepaired = true;
    await operator.resume();
    await world.run("1m");
    expect(done.filter((run) => run !== "other")).toEqual(["poison", "triggered", "triggered", "triggered"]);
  }));
