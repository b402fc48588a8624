import type { Client } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect } from "vitest";
import { beforeNextCommit } from "../../../../test/support/client/before-next-commit.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { CountDownLatch } from "../../src/count-down-latch.ts";

/** A leaked watch fails the test. */
const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/latches/${++tests}`;
});

const latchOf = (client: Client, count = 2): CountDownLatch => new CountDownLatch(client, path, { count });

describe("CountDownLatch", () => {
  test("is created on first use, opens with the last countDown(), and stays open", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const latch = latchOf(client);
    let opened = 0;
    const waiting = [latch, latchOf(other), latch].map((waiter) => waiter.wait().then(() => ++opened));
    await eventually(() => zookeeper.server?.leaks().watches.length === 4);
    expect(await latchOf(other).countDown()).toEqual({ count: 1, repeated: false });
    expect([await latch.count(), opened]).toEqual([1, 0]);
    expect(await latch.countDown()).toEqual({ count: 0, repeated: false });
    await Promise.all(waiting);
    await latch.wait({ timeoutMs: 60_000 });
    expect(await latch.countDown()).toEqual({ count: 0, repeated: false });
    expect(await latch.count()).toBe(0);
  });

  test("countDown() counts each id once", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    expect(await latchOf(client, 3).countDown({ id: "a" })).toEqual({ count: 2, repeated: false });
    expect(await latchOf(other, 3).countDown({ id: "a" })).toEqual({ count: 2, repeated: true });
    expect(await latchOf(other, 3).countDown({ id: "b" })).toEqual({ count: 1, repeated: false });
    expect((await client.children(path)).sort()).toEqual(["a", "b"]);
  });

  test("calls reject with COUNT_MISMATCH if the stored count differs, until reset()", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await latchOf(client, 2).count();
    const mismatched = latchOf(client, 3);
    for (const call of [() => mismatched.count(), () => mismatched.wait(), () => mismatched.countDown()]) {
      expect(await failureOf(call)).toMatchObject({ code: "COUNT_MISMATCH", path });
    }
    await client.set(path, "secret, not a count");
    expect((await failureOf(latchOf(client, 2).wait())).message).not.toContain("secret");
    await mismatched.reset();
    expect([await mismatched.count(), await client.children(path)]).toEqual([3, []]);
  });

  test("reset() closes the latch and lets the same ids count again", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const latch = latchOf(client);
    await latch.countDown({ id: "a" });
    await latch.countDown({ id: "b" });
    await latch.reset();
    expect(await latch.count()).toBe(2);
    expect(await failureOf(latch.wait({ timeoutMs: 5 }))).toMatchObject({ code: "TIMEOUT", op: "wait" });
    expect(await latch.countDown({ id: "a" })).toEqual({ count: 1, repeated: false });
    await latch.reset();
    expect(await latch.count()).toBe(2);
  });

  test("wait() removes its watch after a timeout or an abort", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const latch = latchOf(client);
    expect(await failureOf(latch.wait({ timeoutMs: 5 }))).toMatchObject({ code: "TIMEOUT" });
    const controller = new AbortController();
    const failure = failureOf(latch.wait({ signal: controller.signal }));
    await eventually(() => zookeeper.server?.leaks().watches.length === 2);
    controller.abort(new Error("enough"));
    expect(await failure).toMatchObject({ code: "ABORTED", cause: new Error("enough") });
    await eventually(() => zookeeper.server?.leaks().watches.length === 0);
    const closing = failureOf(latch.wait());
    await client.close();
    expect(await closing).toMatchObject({ code: "CLOSED" });
  });

  test("wait() continues after connection loss, session expiry and deletion of the latch", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const waiting = latchOf(client, 3).wait();
    const watchedBy = (): unknown => zookeeper.server?.leaks().watches.map(({ sessionId }) => sessionId);
    const isWatched = (): boolean => {
      expect(watchedBy()).toEqual([client.session.id, client.session.id]);
      return true;
    };
    await eventually(isWatched);
    await latchOf(other, 3).countDown();
    await other.delete(path, { recursive: true });
    await eventually(() => other.exists(path));
    await latchOf(other, 3).countDown();
    zookeeper.server?.dropConnections({ sessionId: client.session.id });
    await latchOf(other, 3).countDown();
    const { id } = client.session;
    await eventually(() => client.state === "connected");
    zookeeper.server?.expireSession(id);
    await eventually(() => {
      expect(client.session.id).not.toBe(id);
      return isWatched();
    });
    await latchOf(other, 3).countDown();
    await waiting;
  });

  test.for([
    ["before", "multi"],
    ["before", "getData"],
    ["after", "multi"],
  ] as const)("countDown() counts once if the connection drops %s a %s request", async ([when, op], { zookeeper }) => {
    await using client = await zookeeper.connect();
    const latch = latchOf(client, 5);
    await latch.count();
    const drop = zookeeper.server?.failNext({ when, op, path: /^(?!.*_sync_)/ });
    expect(await latch.countDown()).toEqual({ count: 4, repeated: false });
    expect(await latch.countDown({ id: "a" })).toEqual({ count: 3, repeated: false });
    await latch.reset();
    expect(drop?.state).toBe("dropped");
    expect([await latch.count(), await client.children(path)]).toEqual([5, []]);
  });

  test.for([
    ["reset", (other: Client) => latchOf(other, 5).reset()],
    [
      "recreated",
      async (other: Client) => {
        const [child] = await other.children(path);
        await other.transaction().delete(`${path}/${child}`).delete(path).create(path, "5").commit();
      },
    ],
  ] as const)(
    "countDown() rejects with an unknown outcome if its response is lost and the latch is %s",
    async ([, change], { zookeeper }) => {
      await using client = await zookeeper.connect();
      await using other = await zookeeper.connect();
      const latch = latchOf(client, 5);
      await latch.count();
      const drop = zookeeper.server?.failNext({ when: "after", op: "multi", path });
      const failure = failureOf(latch.countDown());
      await drop?.settled;
      await change(other);
      expect(await failure).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
      expect(await latch.count()).toBe(5);
    },
  );

  test("countDown() rejects with an unknown outcome if the latch is reset just before its retry", async ({
    zookeeper,
  }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const latch = latchOf(client, 5);
    await latch.count();
    beforeNextCommit(client, async () => beforeNextCommit(client, () => latchOf(other, 5).reset()));
    zookeeper.server?.failNext({ when: "after", op: "multi", path });
    expect(await failureOf(latch.countDown())).toMatchObject({ code: "CONNECTION_LOSS", outcome: "unknown" });
    expect(await latch.count()).toBe(5);
  });

  test("overlapping countDown() calls of several clients each return their own count", async ({ zookeeper }) => {
    const clients = await Promise.all([1, 2, 3, 4].map(() => zookeeper.connect()));
    const latch = latchOf(clients[0] as Client, 12);
    for (const _ of [1, 2]) {
      await latch.reset();
      const calls = clients.flatMap((client, index) =>
        ["a", "b", "c"].map((id) => latchOf(client, 12).countDown({ id: `${id}${index}` })),
      );
      const counts = (await Promise.all(calls)).map(({ count }) => count);
      expect(counts.sort((one, other) => one - other)).toEqual([...calls.keys()]);
    }
    await Promise.all(clients.map((client) => client.close()));
  });

  test("countDown() omits later count-downs from its count if its response is lost", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await latchOf(other, 3).countDown();
    const drop = zookeeper.server?.failNext({ when: "after", op: "multi", path });
    const counting = latchOf(client, 3).countDown();
    await drop?.settled;
    expect(await latchOf(other, 3).countDown()).toEqual({ count: 0, repeated: false });
    expect(await counting).toEqual({ count: 1, repeated: false });
  });

  test("countDown() counts after a reset that precedes its write", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await latchOf(other).countDown();
    beforeNextCommit(client, () => latchOf(other).reset());
    expect(await latchOf(client).countDown()).toEqual({ count: 1, repeated: false });
    expect(await other.children(path)).toHaveLength(1);
  });

  test("rejects an invalid path, count or id", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const invalid = expect.objectContaining({ code: "INVALID_ARGUMENT" });
    for (const count of [0, -1, 1.5, Number.NaN, 10_001]) expect(() => latchOf(client, count)).toThrow(invalid);
    expect(() => new CountDownLatch(client, "latch", { count: 1 })).toThrow(invalid);
    for (const id of ["", "a/b", "..", ".", "_quorate_opened_"])
      expect(await failureOf(latchOf(client).countDown({ id }))).toEqual(invalid);
  });
});
