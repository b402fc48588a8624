import { getEventListeners } from "node:events";
import { connect } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { zookeeperTest } from "@quorate/testing/vitest";
import { expect, vi } from "vitest";
import { AtomicCounter, Barrier, CountDownLatch, SharedValue } from "../src/index.ts";

const test = zookeeperTest({ listen: false });

test("increment() counts 150,000 waiting calls when another one aborts", async ({ zookeeper }) => {
  await using client = await zookeeper.connect({ sessionTimeoutMs: 40_000 });
  const counter = new AtomicCounter(client, "/many-increments");
  const controller = new AbortController();
  const aborted = counter.increment({ signal: controller.signal });
  const others = Array.from({ length: 150_000 }, () => counter.increment());
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: "ABORTED", outcome: "not-applied" });
  await Promise.all(others);
  expect(await counter.get()).toBe(150_000n);
});

test("a mass abort of increments does constant work for each call and writes nothing", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const counter = new AtomicCounter(client, "/aborted-increments");
  const controllers = Array.from({ length: 500 }, () => new AbortController());
  const calls = controllers.map(({ signal }) => counter.increment({ signal }));
  const checks = vi.spyOn(AbortSignal.prototype, "aborted", "get");
  for (const controller of controllers) controller.abort();
  const count = checks.mock.calls.length;
  checks.mockRestore();
  await Promise.allSettled(calls);
  expect(count).toBeLessThan(20 * calls.length);
  expect(await client.exists(counter.path)).toBeUndefined();
});

test("concurrent edit() calls of one SharedValue take a linear number of attempts", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const value = new SharedValue<number>(client, "/many-edits", { initial: 0 });
  const increment = vi.fn((number: number) => number + 1);
  await Promise.all(Array.from({ length: 500 }, () => value.edit(increment)));
  expect((await value.get()).value).toBe(500);
  expect(increment.mock.calls.length).toBeLessThan(1.5 * 500);
});

test("a retry of edit() that waits for another retry of the same SharedValue finishes", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const value = new SharedValue<number>(client, "/nested-edits", { initial: 0 });
  let attempts = 0;
  await value.edit(async (number) => {
    if (++attempts <= 2) await Promise.all([1, 2].map(() => value.edit((inner) => inner + 1)));
    return number + 100;
  });
  expect((await value.get()).value).toBe(104);
});

test("waiting set() calls all reject within a few operation timeouts if no server is reachable", () =>
  simulate({ runs: 1 }, async (world) => {
    const ensemble = world.ensemble({ members: 1 });
    const client = await connect(ensemble.connectString, { operationTimeoutMs: 5_000 });
    ensemble.kill(1);
    const value = new SharedValue(client, "/unreachable");
    const results = await Promise.allSettled(Array.from({ length: 500 }, () => value.set(1)));
    expect(results.filter(({ status }) => status === "fulfilled")).toEqual([]);
    expect(world.now).toBeLessThan(20_000);
  }));

test("wait() calls of a Barrier that start together share their requests and abort separately", async ({
  zookeeper,
}) => {
  await using client = await zookeeper.connect();
  const barrier = new Barrier(client, "/shared-barrier");
  await barrier.set();
  const syncs = vi.spyOn(client.session, "sync");
  const controller = new AbortController();
  const aborted = barrier.wait({ signal: controller.signal });
  const others = Array.from({ length: 1_000 }, () => barrier.wait({ timeoutMs: 60_000 }));
  await client.sync("/");
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: "ABORTED" });
  await client.delete(barrier.path);
  await Promise.all(others);
  expect(syncs).toHaveBeenCalledTimes(1);
});

test("wait() calls of a CountDownLatch that start together share their reads", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const latch = new CountDownLatch(client, "/shared-latch", { count: 2 });
  const reads = vi.spyOn(client, "get");
  const calls = Array.from({ length: 1_000 }, () => latch.wait());
  await latch.countDown();
  await latch.countDown();
  await Promise.all(calls);
  expect(reads.mock.calls.length).toBeLessThan(20);
});

test("wait() that starts after all earlier calls of the tick have aborted is released by remove()", async ({
  zookeeper,
}) => {
  await using client = await zookeeper.connect();
  const barrier = new Barrier(client, "/abandoned-barrier");
  await barrier.set();
  const controller = new AbortController();
  const aborted = barrier.wait({ signal: controller.signal });
  controller.abort();
  const later = barrier.wait();
  await expect(aborted).rejects.toMatchObject({ code: "ABORTED" });
  await barrier.remove();
  await later;
});

test("finished calls leave no listener on their signal", async ({ zookeeper }) => {
  await using client = await zookeeper.connect();
  const { signal } = new AbortController();
  const value = new SharedValue<number>(client, "/listeners/value");
  const latch = new CountDownLatch(client, "/listeners/latch", { count: 1 });
  await Promise.all([
    new AtomicCounter(client, "/listeners/counter").increment({ signal }),
    new Barrier(client, "/listeners/barrier").wait({ signal }),
    latch.wait({ signal }),
    latch.countDown({ signal }),
    ...[1, 2, 3].map((number) => value.set(number, { signal })),
  ]);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});
