import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "../support/connected.ts";

test("ack() rejects with LEASE_LOST if the session ends before a server receives it", async () => {
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    let code: string | undefined;
    world.process("consumer", async () => {
      const client = await connected(zookeeper);
      const queue = new Queue<string>(client, "/queue");
      await queue.put("a");
      const item = await queue.take();
      for (const { id } of zookeeper.members) zookeeper.kill(id);
      await new Promise((resolve) => setTimeout(resolve, 500));
      await item.ack().catch((error: { readonly code: string }) => {
        code = error.code;
      });
    });
    await world.run("20s");
    expect(code).toBe("LEASE_LOST");
  });
});
