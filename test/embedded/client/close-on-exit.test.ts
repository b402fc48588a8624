import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";

test("a simulated client with closeOnExit adds no exit listener", async () => {
  const before = process.listenerCount("exit");
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    let listeners: number | undefined;
    world.process("service", async () => {
      await using _client = await connect(connectString, { closeOnExit: true });
      listeners = process.listenerCount("exit");
    });
    await world.run("30s");
    expect(listeners).toBe(before);
  });
});
