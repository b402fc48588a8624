import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "../support/connected.ts";
import { pause } from "../support/pause.ts";

test("a process that sleeps past its deadline detects the lost lease on waking, independently of other processes' clocks", () =>
  simulate({ runs: 5 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    const held: boolean[] = [];
    let seen = 0;
    const sleeper = world.process("sleeper", async () => {
      const lease = await new Mutex(await connected(zookeeper), "/lock").acquire();
      for (;;) {
        await pause(50);
        held.push(performance.now() < lease.validUntil);
      }
    });
    world.process("other", async () => {
      const client = await connected(zookeeper);
      for (; ; await pause(50)) seen = client.session.validUntil;
    });
    await world.run("3s");
    expect(held.at(-1)).toBe(true);
    sleeper.suspend();
    // With all servers down, only the process's own clocks can reveal the loss.
    for (const { id } of zookeeper.members) zookeeper.kill(id);
    await world.run("7s");
    held.length = 0;
    sleeper.resume();
    await world.run("1s");
    expect(held).not.toContain(true);
    expect(seen).toBeGreaterThan(0);
  }));
