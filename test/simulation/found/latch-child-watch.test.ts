import { CountDownLatch } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { connected, quick } from "../support/connected.ts";

test("CountDownLatch.wait() watches the latch only with a child watch on ZooKeeper 3.4, and still resolves", async () => {
  await simulate({ runs: 5 }, async (world) => {
    const zookeeper = world.ensemble({ ...quick, members: 1, version: "3.4.13" });
    const latchOf = async (): Promise<CountDownLatch> =>
      new CountDownLatch(await connected(zookeeper), "/latch", { count: 1 });
    let passed = false;
    world.process("waiter", async () => {
      const latch = await latchOf();
      await latch.count();
      await latch.wait();
      passed = true;
    });
    await world.run("3s");
    const { data, children } = zookeeper.member(1).state.watches;
    expect([data.byPath.has("/latch"), [...children.byPath.keys()]]).toEqual([false, ["/latch"]]);
    world.process("worker", async () => (await latchOf()).countDown());
    await world.run("3s");
    expect(passed).toBe(true);
  });
});
