import { Shards } from "@quorate/shards";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "../support/connected.ts";

test("a shard member rejoins in the next session if its deadline passes before the join response arrives", async () => {
  await simulate({ runs: 3 }, async (world) => {
    const zookeeper = world.ensemble({ ...quick, members: 1 });
    const started: string[] = [];
    const start = (name: string, delayMs: number) =>
      world.process(name, async () => {
        const client = await connected(zookeeper);
        await new Promise((resolve) => setTimeout(resolve, delayMs));
        await new Shards(client, "/shards", { count: 2 }).run(() => void started.push(name));
      });
    start("a", 0);
    await world.run("3s");
    const late = start("b", 300);
    await world.run("200ms");
    // It resumes after its local deadline, but before the server expires the session.
    late.pause();
    await world.run("1500ms");
    late.resume();
    await world.run("10s");
    expect(started).toEqual(["a", "a", "b"]);
  });
});
