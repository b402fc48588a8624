import { type Client, connect } from "@quorate/core";
import { readSchedule, runCoordinator } from "@quorate/schedule";
import { AtomicCounter, Barrier, CountDownLatch, SharedValue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { quick } from "../support/connected.ts";

type Call = (client: Client) => Promise<unknown>;

const counter = (client: Client) => new AtomicCounter(client, "/counter");
const value = (client: Client) => new SharedValue(client, "/value", { initial: 0 });
const barrier = (client: Client) => new Barrier(client, "/barrier");
const latch = (client: Client) => new CountDownLatch(client, "/latch", { count: 2 });

// Regression test for seed 27002148 with SIMULATION_STORM_MS=6000. A resumed leader responds to a plain sync before it
// learns that it was replaced.
test.each<[string, Call, Call, unknown]>([
  ["a counter's get()", (client) => counter(client).increment(), (client) => counter(client).get(), 1n],
  [
    "a counter's refused compareAndSet()",
    (client) => counter(client).increment(),
    async (client) => (await counter(client).compareAndSet(7, 8)).before,
    1n,
  ],
  ["a shared value's get()", (client) => value(client).set(1), async (client) => (await value(client).get()).value, 1],
  ["a barrier's isSet()", (client) => barrier(client).set(), (client) => barrier(client).isSet(), true],
  ["a latch's count()", (client) => latch(client).countDown(), (client) => latch(client).count(), 1],
  [
    "readSchedule()",
    (client) => runCoordinator(client, "/cron").shouldRun("report:2026-01-01T03:00:00.000Z", 30_000),
    async (client) => (await readSchedule(client, "/cron/report"))?.history.length,
    1,
  ],
])("%s on a deposed leader returns a change that the new leader has acknowledged", (_, change, read, expected) =>
  simulate({ runs: 10 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    await world.run("3s");
    const old = zookeeper.member(zookeeper.leader?.id ?? 0);
    const others = [1, 2, 3].filter((id) => id !== old.id).map((id) => `zk${id}:2181`);
    const seen: unknown[] = [];
    const reader = world.process("reader", async () => {
      await using client = await connect(`zk${old.id}:2181`, { sessionTimeoutMs: 5_000, operationTimeoutMs: 60_000 });
      await read(client);
      await new Promise((resolve) => setTimeout(resolve, 500));
      seen.push(await read(client));
    });
    await world.run(300);
    reader.pause();
    zookeeper.pause(old.id);
    await world.run("2s");
    await using writer = await connect(others.join());
    await change(writer);
    zookeeper.partition([old.id]);
    zookeeper.resume(old.id);
    reader.resume();
    await world.run("2s");
    zookeeper.heal();
    await world.run("20s");
    expect(seen).toEqual([expected]);
  }),
);
