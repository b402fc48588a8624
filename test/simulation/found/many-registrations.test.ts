import { connect, wireDriver } from "@quorate/core";
import { EphemeralNode } from "@quorate/liveness";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { quick } from "../support/connected.ts";
import { slowTransport } from "../support/slow-transport.ts";

const count = 2_000;

test("a session survives more concurrent registrations than a slow server can process within the session timeout", async () => {
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble({ ...quick, members: 1 });
    const there = (): number =>
      [...zookeeper.member(1).state.tree.lifetimes.ephemerals.values()].reduce((sum, { size }) => sum + size, 0);
    const states: string[] = [];
    const service = world.process("service", async () => {
      const driver = wireDriver({ transport: slowTransport(20) });
      const client = await connect(zookeeper.connectString, { sessionTimeoutMs: 4_000, driver });
      for (let i = 0; i < count; i++) void EphemeralNode.keep(client, `/${i}`, "");
      for await (const state of client.states()) states.push(state);
    });
    await world.run("20s");
    service.pause();
    await world.run("20s");
    expect(there()).toBe(0);
    service.resume();
    await world.run("20s");
    expect(there()).toBe(count);
    expect(states.filter((state) => state === "lost")).toHaveLength(1);
  });
});
