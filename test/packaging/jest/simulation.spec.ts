import { expect, test } from "@jest/globals";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";

test("simulate() gives each process the lock despite random faults", () =>
  simulate({ seed: 1, runs: 3 }, async (world) => {
    const { connectString } = world.ensemble({ members: 3 });
    const holders = new Set<string>();
    for (const name of ["a", "b", "c"]) {
      world.process(name, async () => {
        const client = await connect(connectString);
        await new Mutex(client, "/lock").run(() => holders.add(name));
      });
    }
    world.faults({ until: "1m" });
    await world.run("2m");
    expect(holders.size).toBe(3);
  }));
