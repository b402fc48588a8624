import type { Client } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, vi } from "vitest";
import { beforeNextCommit } from "../../../../test/support/client/before-next-commit.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { Barrier, CountDownLatch, DoubleBarrier } from "../../src/index.ts";

const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/recreated/${++tests}`;
});

describe("a Barrier that is removed and set again", () => {
  test("is not removed by the retry of a remove() whose response was lost", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await new Barrier(other, path).set();
    const lost = zookeeper.server?.failNext({ when: "after", op: "delete" });
    await Promise.all([new Barrier(client, path).remove(), lost?.settled.then(() => other.create(path))]);
    expect(await other.exists(path)).toBeDefined();
  });

  test("releases a waiter that was disconnected meanwhile", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await new Barrier(other, path).set();
    const waiting = new Barrier(client, path).wait({ timeoutMs: 20_000 });
    await eventually(() => zookeeper.server?.leaks().watches.length === 1);
    zookeeper.server?.dropConnections({ sessionId: client.session.id });
    await other.transaction().delete(path).create(path).commit();
    await waiting;
  });
});

describe("CountDownLatch.reset() after a lost response", () => {
  test("keeps a count-down that followed the applied reset", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const latch = new CountDownLatch(client, path, { count: 2 });
    await latch.countDown({ id: "a" });
    const lost = zookeeper.server?.failNext({ when: "after", op: "multi", path });
    await Promise.all([latch.reset(), lost?.settled.then(() => other.create(`${path}/a`))]);
    expect(await other.children(path)).toEqual(["a"]);
  });

  test("resets again if another client's reset left an earlier count-down", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const latch = new CountDownLatch(client, path, { count: 2 });
    await latch.countDown({ id: "a" });
    const lost = zookeeper.server?.failNext({ when: "before", op: "multi", path });
    await Promise.all([latch.reset(), lost?.settled.then(() => other.set(path, "2"))]);
    expect(await other.children(path)).toEqual([]);
  });
});

describe("a DoubleBarrier", () => {
  const memberOf = (client: Client, id: string): DoubleBarrier => new DoubleBarrier(client, path, { members: 1, id });

  async function roundAt(client: Client): Promise<string> {
    return JSON.parse(Buffer.from((await client.get(`${path}/ready`)).data ?? []).toString()).round;
  }

  test("does not write an old roster over the next round, whose `ready` has the same version", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [first, late, next] = [memberOf(other, "first"), memberOf(client, "late"), memberOf(other, "next")];
    await first.enter();
    let nextRound = "";
    beforeNextCommit(client.session, async () => {
      await other.delete(`${path}/ready`);
      await next.enter();
      nextRound = await roundAt(other);
    });
    await late.enter();
    expect(await roundAt(other)).toBe(nextRound);
    await Promise.all([other.close(), client.close()]);
  });

  test("does not clear a new round in a recreated directory", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const abandoned = { round: "abandoned", size: 1, members: { gone: "gone" }, guests: {}, left: [] };
    await other.create(`${path}/ready`, JSON.stringify(abandoned), { parents: true });
    beforeNextCommit(client.session, async () => {
      await other.delete(path, { recursive: true });
      await other.create(`${path}/guest`, null, { mode: "ephemeral", parents: true });
      await other.create(`${path}/ready`, JSON.stringify({ ...abandoned, round: "new", members: { guest: "guest" } }));
    });
    await memberOf(client, "a").enter();
    expect(await roundAt(other)).toBe("new");
    await Promise.all([other.close(), client.close()]);
  });

  test("enter() starts again if the directory is deleted while the round opens", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const getAcl = client.session.getAcl.bind(client.session);
    vi.spyOn(client.session, "getAcl").mockImplementationOnce(async (directory) => {
      await client.delete(path, { recursive: true });
      return getAcl(directory);
    });
    await using stay = await memberOf(client, "a").enter();
    expect([stay.members, (await client.children(path)).length]).toEqual([["a"], 2]);
  });

  test("leave() rejects with LEASE_LOST if the directory was deleted a moment before", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const member = memberOf(client, "a");
    await member.enter();
    const transaction = client.transaction();
    for (const name of await client.children(path)) transaction.delete(`${path}/${name}`);
    const deleting = transaction.delete(path).commit();
    expect(await failureOf(member.leave())).toMatchObject({ code: "LEASE_LOST" });
    await deleting;
  });
});
