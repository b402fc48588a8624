import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "../support/connected.ts";

test("a resumed process does not trust an expired session although a server still responds on the old connection", async () => {
  await simulate({ runs: 5 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    for (const member of zookeeper.members) member.keepsExpired = true;
    const believed = new Set<bigint>();
    const process = world.process("holder", async () => {
      const client = await connected(zookeeper);
      for (;;) {
        const { id, validUntil } = client.session;
        if (performance.now() < validUntil) {
          believed.add(id);
          expect(zookeeper.members.some(({ state }) => state.sessions.all.has(id))).toBe(true);
        }
        await new Promise((resolve) => setTimeout(resolve, 1));
      }
    });
    await world.run("1s");
    process.pause();
    await world.run("10s");
    process.resume();
    await world.run("5s");
    expect(believed.size).toBe(2);
  });
});
