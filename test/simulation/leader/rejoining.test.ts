import { connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

test.for([
  ["stays out for a standby with a negative priority", -1, ["standby"]],
  ["rejoins immediately if no candidate has a priority", undefined, ["standby", "resigned"]],
] as const)("after resign(), a latch without a priority %s", ([, priority, expected]) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    await world.run("2s");
    await using client = await connect(connectString);
    const latch = new LeaderLatch(client, "/leader", { id: "resigned" });
    const runs: Promise<unknown>[] = [];
    for (const candidate of [latch, new LeaderLatch(client, "/leader", { id: "standby", priority })]) {
      runs.push(candidate.run((term) => term.ended));
      await world.run("1s");
    }
    const ids = async (): Promise<string[]> => (await latch.participants()).map(({ id }) => id);
    await latch.resign();
    await world.run("300ms");
    expect(await ids()).toEqual(expected);
    await world.run("2s");
    expect(await ids()).toEqual(["standby", "resigned"]);
    await client.drain();
    await Promise.all(runs);
  }),
);
