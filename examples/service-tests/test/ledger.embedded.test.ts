import { ConnectionLossError } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { zookeeperTest } from "@quorate/testing/vitest";
import { expect } from "vitest";
import { Ledger } from "../src/ledger.ts";

/**
 * Starts an in-memory server for this file, in about a millisecond. A test fails if it leaks a session, a watch or an
 * ephemeral znode.
 */
const test = zookeeperTest();

test("book() numbers concurrent entries without gaps", async ({ zookeeper }) => {
  await using one = await zookeeper.connect();
  await using two = await zookeeper.connect();
  const booking = [new Ledger(one), new Ledger(two)].flatMap((ledger) =>
    Array.from({ length: 10 }, (_, i) => ledger.book(`entry ${i}`)),
  );
  const numbers = await Promise.all(booking);
  expect(numbers.sort((a, b) => a - b)).toEqual(Array.from({ length: 20 }, (_, i) => i + 1));
});

test.for(["before", "after"] as const)(
  "book() reports an unknown outcome if the connection is lost %s the server applies the write",
  async (when, { zookeeper }) => {
    await using client = await zookeeper.connect();
    const ledger = new Ledger(client);
    const count = (await ledger.entries()).length;
    zookeeper.server?.failNext({ op: "multi", path: /^\/ledger\//, when });
    const booking = ledger.book("perhaps");
    await expect(booking).rejects.toBeInstanceOf(ConnectionLossError);
    await expect(booking).rejects.toMatchObject({ outcome: "unknown" });
    expect(await ledger.entries()).toHaveLength(when === "after" ? count + 1 : count);
  },
);

test("book() continues in a new session if its session expires while it waits for the lock", async ({ zookeeper }) => {
  await using other = await zookeeper.connect();
  await using client = await zookeeper.connect();
  const held = await new Mutex(other, "/locks/ledger").acquire();
  const booking = new Ledger(client).book("late");
  zookeeper.server?.expireSession(client.session.id);
  await held.release();
  expect(await booking).toBeGreaterThan(0);
});
