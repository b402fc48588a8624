import { type Client, connect } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { type FaultFixture, useFaultFixture } from "../../faults/support/fault-fixture.ts";
import type { Routes } from "../../faults/support/routes.ts";
import { isLive, memberOf } from "../../faults/support/server-view.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import type { Servers } from "../../support/servers/servers.ts";

let ensemble: Servers;
let routes: Routes;
let client: Client;
let observer: Client;
let path: string;
let expire: FaultFixture["expire"];
let cut: FaultFixture["cut"];

useFaultFixture("queues", (fixture) => {
  ({ ensemble, routes, client, observer, path, expire, cut } = fixture);
});

async function countIn(directory: string): Promise<number> {
  await observer.sync(path);
  return (await observer.exists(`${path}/${directory}`))?.numChildren ?? 0;
}

/** Passes one item through the queue, so that its directories exist and the next transaction is the one under test. */
async function warmQueue(of = client): Promise<Queue<number>> {
  const queue = new Queue<number>(of, path);
  await queue.put(0);
  await (await queue.take()).ack();
  return queue;
}

describe("Queue after a lost response", () => {
  test("put() does not add the item again if another consumer has already acked it", async () => {
    const queue = await warmQueue();
    const taking = new Queue<number>(observer, path).take();
    const { dropped } = routes.dropReply({ op: "multi" });
    const putting = queue.put(1);
    await dropped;
    routes.mode = "refuse";
    const item = await taking;
    await item.ack();
    routes.mode = "pass";
    await putting;
    expect(await countIn("items")).toBe(0);
  });

  test("take() claims the item exactly once, in the same session", async () => {
    const queue = await warmQueue();
    await new Queue<number>(observer, path).put(1);
    const { dropped } = routes.dropReply({ op: "multi" });
    const item = await queue.take();
    await dropped;
    expect(item.attempts).toBe(1);
    await observer.sync(path);
    expect((await observer.get(`${path}/claims/${item.id}`)).stat).toMatchObject({
      czxid: item.fencingToken,
      ephemeralOwner: client.session.id,
    });
    await item.ack();
  });
});

describe("Queue when a consumer's session expires", () => {
  test("redelivers the item, rejects the stale ack(), and lets the consumer continue in its next session", async () => {
    const queue = await warmQueue();
    await queue.put(1);
    const stale = await queue.take();
    const old = client.session.id;
    const waiting = new Queue<number>(observer, path).take();
    await expire();
    const item = await waiting;
    expect(await isLive(ensemble, old)).toBe(false);
    expect(item).toMatchObject({ id: stale.id, attempts: 2 });
    expect(await failureOf(stale.ack())).toMatchObject({
      code: expect.stringMatching(/^(LEASE_LOST|SESSION_EXPIRED)$/),
    });
    await stale.release();
    item.assertHeld();
    expect([await countIn("items"), await countIn("claims")]).toEqual([1, 1]);
    await item.ack();
    await queue.put(2);
    const next = await queue.take();
    expect(next.value).toBe(2);
    await next.ack();
    expect(await countIn("items")).toBe(0);
  });

  test("ends a partitioned consumer's lease before the item is redelivered", async () => {
    const queue = await warmQueue();
    await queue.put(1);
    const lost = await queue.take();
    const waiting = new Queue<number>(observer, path).take();
    let handedOn: number | undefined;
    void waiting.then(() => {
      handedOn = performance.now();
    });
    let ended: number | undefined;
    lost.signal.addEventListener("abort", () => {
      ended = performance.now();
    });
    await cut("lost");
    const item = await waiting;
    expect(ended ?? Number.POSITIVE_INFINITY).toBeLessThan(handedOn ?? 0);
    expect(await failureOf(lost.ack())).toMatchObject({ code: "LEASE_LOST", reason: "deadline-passed" });
    expect(item.attempts).toBe(2);
    await item.ack();
    routes.mode = "pass";
    await client.whenConnected();
  });

  test("keeps consume() running, and processes each item that was put meanwhile once", async () => {
    const queue = await warmQueue();
    const theirs = new Queue<number>(observer, path);
    const acked: number[] = [];
    const stop = new AbortController();
    const loop = (async () => {
      for await (const item of queue.consume({ signal: stop.signal })) {
        try {
          await item.ack();
          acked.push(item.value);
        } catch (error) {
          // An unknown outcome is impossible here, because no ack is in flight when the session ends.
          expect(error).toMatchObject({ code: "LEASE_LOST" });
        }
      }
    })();
    for (const value of [1, 2, 3]) {
      await expire();
      await theirs.put(value);
      await eventually(() => acked.includes(value));
    }
    stop.abort();
    await loop;
    expect(acked).toEqual([1, 2, 3]);
    expect(await countIn("items")).toBe(0);
  });
});

test("a consumer keeps its item and can ack it after its server dies", async () => {
  // This session survives a leader election.
  await using patient = await connect(routes.connectString, { sessionTimeoutMs: 20_000 });
  const queue = await warmQueue(patient);
  await queue.put(1);
  const item = await queue.take();
  await ensemble.kill(await memberOf(ensemble, patient));
  await item.ack();
  expect([item.attempts, await countIn("items"), await countIn("claims")]).toEqual([1, 0, 0]);
});

test("put(), take() and ack() continue after the quorum is lost and restored", async () => {
  const queue = await warmQueue();
  await queue.put(1);
  const [first, second] = [await queue.take(), queue.take()] as [QueueItem<number>, Promise<QueueItem<number>>];
  const [a, b] = ensemble.members;
  await Promise.all([ensemble.kill(a?.id ?? 0), ensemble.kill(b?.id ?? 0)]);
  // The third server accepts clients until it notices that it has no quorum.
  routes.mode = "refuse";
  routes.cut();
  await eventually(() => client.state !== "connected");
  expect(await failureOf(queue.put(9, { timeoutMs: 50 }))).toMatchObject({ code: "TIMEOUT", outcome: "not-applied" });
  const putting = queue.put(2);
  const acking = first.ack().catch((error: unknown) => {
    expect(error).toMatchObject({ code: expect.stringMatching(/^(LEASE_LOST|SESSION_EXPIRED)$/) });
  });
  routes.mode = "pass";
  await Promise.all([ensemble.start(a?.id ?? 0), ensemble.start(b?.id ?? 0)]);
  await ensemble.ready();
  await putting;
  await acking;
  const values: number[] = [];
  for (let item = await second; ; item = await queue.take()) {
    values.push(item.value);
    await item.ack();
    // The first item may have been redelivered too.
    if ((await countIn("items")) === 0) break;
  }
  expect(values).toContain(2);
  expect(values).not.toContain(9);
  expect([await countIn("items"), await countIn("claims")]).toEqual([0, 0]);
});
