import { type Client, connect } from "@quorate/core";
import { ignoreNoNode } from "@quorate/core/recipe";
import { Barrier, CountDownLatch, DoubleBarrier } from "@quorate/sync";
import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from "vitest";
import { observing } from "../../support/client/observing.ts";
import { watchersBelow } from "../../support/client/watched-paths.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import { leaderCaughtUp } from "../../support/servers/leader-caught-up.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { connectString, members } = inject("zookeeper");

/** Spread across the servers. */
let clients: Client[];
let observer: Client;
let root: string;

beforeAll(async () => {
  const at = (index: number): Promise<Client> => connect(members[index % members.length] as string);
  clients = await Promise.all([0, 1, 2].map(at));
  observer = await connect(connectString, observing);
});

afterAll(async () => {
  await Promise.all([...(clients ?? []), observer].map((client) => client?.close()));
});

beforeEach(async () => {
  root = await ownPath(observer);
});

const there = async (path: string): Promise<readonly string[]> => {
  await observer.sync(path, { quorum: true });
  return (await observer.children(path).catch(() => [])).filter((name) => name !== "ready");
};

const waitForChildren = (path: string, count: number): Promise<unknown> =>
  eventually(async () => (await there(path)).length === count);

/** Waits until the servers report no watches below the root. */
const unwatched = (): Promise<unknown> =>
  eventually(async () => {
    expect([...(await watchersBelow(members, root))]).toEqual([]);
    return true;
  });

/** Only if the driver can remove watches. */
const unwatchedIfAble = async (): Promise<void> => {
  if (clients[0]?.capabilities.has("remove-watches") === true) await unwatched();
};

const watched = (count: number): Promise<unknown> =>
  eventually(async () => {
    const sessions = [...(await watchersBelow(members, root)).values()].flatMap((found) => [...found]);
    return new Set(sessions).size === count;
  });

describe("Barrier", () => {
  test("wait() blocks clients of all servers until remove()", async () => {
    const barriers = clients.map((client) => new Barrier(client, `${root}/deep/barrier`));
    await barriers[0]?.set();
    await barriers[0]?.set();
    await leaderCaughtUp(members, clients);
    expect(await Promise.all(barriers.map((barrier) => barrier.isSet()))).toEqual([true, true, true]);
    let passed = 0;
    const waiting = barriers.map(async (barrier) => {
      await barrier.wait();
      passed++;
    });
    await watched(3);
    await observer.set(`${root}/deep/barrier`, "changed");
    await observer.create(`${root}/deep/barrier/child`);
    await observer.delete(`${root}/deep/barrier/child`);
    expect(passed).toBe(0);
    await barriers[1]?.remove();
    await Promise.all(waiting);
    await barriers[1]?.remove();
    await observer.sync(root, { quorum: true });
    expect(await observer.exists(`${root}/deep/barrier`)).toBeUndefined();
    await unwatchedIfAble();
  });

  test("wait() removes its watch from the server after a timeout", async () => {
    const barrier = new Barrier(clients[1] as Client, `${root}/barrier`);
    await barrier.set();
    expect(await failureOf(barrier.wait({ timeoutMs: 50 }))).toMatchObject({ code: "TIMEOUT", op: "wait" });
    await unwatched();
    expect(await barrier.isSet()).toBe(true);
  });
});

describe("DoubleBarrier", () => {
  const gateOf = (client: Client, id: string, size: number): DoubleBarrier =>
    new DoubleBarrier(client, `${root}/gate`, { members: size, id });

  test("runs consecutive rounds and leaves no children or watches", async () => {
    const inside = Array.from({ length: 8 }, () => 0);
    const gates = clients.map((client, index) => gateOf(client, `${index}`, 3));
    await Promise.all(
      gates.map(async (gate) => {
        for (let round = 0; round < inside.length; round++) {
          const stay = await gate.enter();
          inside[round] = (inside[round] ?? 0) + 1;
          expect(inside[round + 1] ?? 0).toBe(0);
          expect(stay.members).toHaveLength(3);
          expect(await gate.leave()).toEqual({ members: 3, lost: [], unknown: [] });
          expect(inside[round]).toBe(3);
        }
      }),
    );
    await observer.sync(`${root}/gate`, { quorum: true });
    // The servers may have deleted the empty container.
    expect((await ignoreNoNode(observer.children(`${root}/gate`))) ?? []).toEqual([]);
    await unwatched();
  });

  test("a cancelled enter() leaves no znode or watch", async () => {
    const gate = gateOf(clients[2] as Client, "a", 2);
    expect(await failureOf(gate.enter({ timeoutMs: 100 }))).toMatchObject({ code: "TIMEOUT", op: "enter" });
    await waitForChildren(`${root}/gate`, 0);
    await unwatched();
    const controller = new AbortController();
    const entering = failureOf(gate.enter({ signal: controller.signal }));
    await waitForChildren(`${root}/gate`, 1);
    controller.abort();
    expect(await entering).toMatchObject({ code: "ABORTED" });
    await waitForChildren(`${root}/gate`, 0);
    await unwatched();
  });
});

describe("CountDownLatch", () => {
  test("releases all waiters with the last countDown(), and counts each id once", async () => {
    const latches = clients.map((client) => new CountDownLatch(client, `${root}/latch`, { count: 3 }));
    const [a, b, c] = latches as [CountDownLatch, CountDownLatch, CountDownLatch];
    let passed = 0;
    const waiting = latches.map(async (latch) => {
      await latch.wait();
      passed++;
    });
    // With one-shot watches, a client that finds the latch sets only a child watch, which the servers do not list.
    if (clients[0]?.capabilities.has("persistent-watches") === true) await watched(3);
    expect(await a.countDown({ id: "x" })).toEqual({ count: 2, repeated: false });
    await observer.sync(root, { quorum: true });
    expect(await a.countDown({ id: "x" })).toEqual({ count: 2, repeated: true });
    await b.countDown();
    await waitForChildren(`${root}/latch`, 2);
    expect(passed).toBe(0);
    await c.countDown();
    await Promise.all(waiting);
    expect(await Promise.all(latches.map((latch) => latch.count()))).toEqual([0, 0, 0]);
    await unwatchedIfAble();
  });

  test("reset() closes an open latch", async () => {
    const latch = new CountDownLatch(clients[0] as Client, `${root}/latch`, { count: 1 });
    await latch.countDown();
    await latch.wait();
    await latch.reset();
    expect(await latch.count()).toBe(1);
    expect(await failureOf(latch.wait({ timeoutMs: 50 }))).toMatchObject({ code: "TIMEOUT" });
    expect(await there(`${root}/latch`)).toEqual([]);
    await unwatchedIfAble();
  });
});
