import { type Client, connect } from "@quorate/core";
import { CountDownLatch, DoubleBarrier } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { releases } from "../support/releases.ts";

const path = "/latch";
const latchOf = (client: Client): CountDownLatch => new CountDownLatch(client, path, { count: 2 });

describe.for(releases)("CountDownLatch.wait() of a paused process, on ZooKeeper %s,", (version) => {
  /** Whether the waiter continues after `change`, which happens while its process is paused. */
  async function isReleased(world: World, change: (client: Client) => Promise<unknown>): Promise<boolean> {
    const { connectString } = world.ensemble({ version });
    const client = await connect(connectString);
    let hasPassed = false;
    const waiter = world.process("waiter", async () => {
      await latchOf(await connect(connectString)).wait();
      hasPassed = true;
    });
    await world.run("1s");
    waiter.pause();
    await change(client);
    waiter.resume();
    await world.run("10s");
    return hasPassed;
  }

  /** Resets the latch after each of these numbers of count-downs. */
  async function rounds(client: Client, sizes: readonly number[]): Promise<void> {
    for (const size of sizes) {
      for (let count = 0; count < size; count++) await latchOf(client).countDown();
      await latchOf(client).reset();
    }
  }

  test.each([
    ["resolves after an opening that is reset", [2], true],
    ["resolves after an opening that is reset several times", [0, 2, 0, 0], true],
    ["keeps waiting after resets of a closed latch", [1, 1, 1], false],
  ])("%s", (_, sizes, expected) =>
    simulate({ runs: 2 }, async (world) => {
      expect(await isReleased(world, (client) => rounds(client, sizes))).toBe(expected);
    }),
  );

  test("resolves after an opening that is reset while its session has expired", () =>
    simulate({ runs: 2 }, async (world) => {
      expect(await isReleased(world, (client) => world.run("30s").then(() => rounds(client, [2])))).toBe(true);
    }));

  test("resolves after an opening that is reset without a marker", () =>
    simulate({ runs: 2 }, async (world) => {
      const change = async (client: Client): Promise<void> => {
        for (const id of "ab") await latchOf(client).countDown({ id });
        await client.transaction().set(path, "2").delete(`${path}/a`).delete(`${path}/b`).commit();
      };
      expect(await isReleased(world, change)).toBe(true);
    }));
});

test("CountDownLatch.countDown() returns 0 for the last count-down if the server throttles requests", () =>
  simulate({ runs: 2 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString, { logger: false });
    ensemble.throttle(1, 0.2);
    for (let index = 0; index < 30; index++) {
      const latch = new CountDownLatch(client, `${path}-${index}`, { count: 2 });
      expect([await latch.countDown(), await latch.countDown()]).toMatchObject([{ count: 1 }, { count: 0 }]);
    }
  }));

describe("DoubleBarrier.leave(), if the round ends without a record,", () => {
  /** Member `a` waits in `leave()` while `b` and the whole directory disappear. */
  async function resultOfLeave(world: World, hasGuest: boolean): Promise<unknown> {
    const client = await connect(world.ensemble().connectString, { logger: false });
    if (hasGuest) await client.create("/gate/guest", null, { mode: "ephemeral", parents: true });
    const options = { members: hasGuest ? 3 : 2 };
    const a = new DoubleBarrier(client, "/gate", { ...options, id: "a" });
    await Promise.all([a.enter(), new DoubleBarrier(client, "/gate", { ...options, id: "b" }).enter()]);
    const leaving = a.leave().catch((error: unknown) => error);
    await world.run("1s");
    const transaction = client.transaction();
    for (const name of await client.children("/gate")) transaction.delete(`/gate/${name}`);
    await transaction.delete("/gate").commit();
    return await leaving;
  }

  test("rejects with ROUND_UNKNOWN and names the members that may have died", () =>
    simulate({ runs: 4 }, async (world) => {
      expect(await resultOfLeave(world, false)).toMatchObject({ code: "ROUND_UNKNOWN", members: ["b"] });
    }));

  test("lists those members as unknown if a Curator or kazoo member took part", () =>
    simulate({ runs: 4 }, async (world) => {
      expect(await resultOfLeave(world, true)).toEqual({ members: 3, lost: [], unknown: ["b", "guest"] });
    }));
});
