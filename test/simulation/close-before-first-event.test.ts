import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group, watchAlive } from "@quorate/liveness";
import { Mutex } from "@quorate/lock";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, it } from "vitest";

describe.each<[string, (client: Client) => AsyncIterator<unknown>]>([
  ["watchAlive()", (client) => watchAlive(client, "/worker")],
  ["group.watch()", (client) => new Group(client, "/workers").watch()],
  ["latch.observe()", (client) => new LeaderLatch(client, "/leader").observe()],
  ["mutex.observe()", (client) => new Mutex(client, "/lock").observe()],
])("%s", (_name, watch) => {
  it.each(["connected", "disconnected"])("ends if a %s client closes before the first event", (state) =>
    simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble({ members: 1 });
      const client = await connect(ensemble.connectString, { logger: false });
      if (state === "disconnected") ensemble.kill(1);
      await world.run("1s");
      const [first] = await Promise.all([watch(client).next(), client.close()]);
      expect(first.done).toBe(true);
    }),
  );

  it("rejects with ClosedError if it starts on a closed client", () =>
    simulate({ seed: 1 }, async (world) => {
      const client = await connect(world.ensemble({ members: 1 }).connectString);
      await client.close();
      await expect(watch(client).next()).rejects.toMatchObject({ code: "CLOSED" });
    }));
});
