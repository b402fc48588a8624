import { type Client, connect } from "@quorate/core";
import { AtomicCounter, Barrier, CountDownLatch, SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, expect, test } from "vitest";
import { idOf } from "../../faults/support/server-view.ts";
import { failureOf } from "../../support/failures.ts";
import { type Servers, startServers } from "../../support/servers/servers.ts";

let ensemble: Servers;

beforeAll(async () => {
  ensemble = await startServers();
});

afterAll(async () => {
  await ensemble?.close();
});

test("values, counters and barriers never use stale data from a follower that is partitioned from the leader", async () => {
  const follower = await idOf(ensemble, "follower");
  const others = ensemble.members.filter(({ id }) => id !== follower).map((member) => member.connectString);
  await using fresh = await connect(others.join(","), { sessionTimeoutMs: 20_000 });
  // One client for each call: a `sync` that waits for the leader blocks all later requests on its connection.
  const cutOff = await Promise.all(
    Array.from({ length: 10 }, () => connect(ensemble.member(follower).connectString, { sessionTimeoutMs: 20_000 })),
  );
  const value = (index: number): SharedValue<string> => new SharedValue<string>(cutOff[index] as Client, "/value");
  const counter = (index: number): AtomicCounter => new AtomicCounter(cutOff[index] as Client, "/count");
  const latch = (index: number): CountDownLatch => new CountDownLatch(cutOff[index] as Client, "/latch", { count: 2 });
  const barrier = (index: number): Barrier => new Barrier(cutOff[index] as Client, "/barrier");
  // This latch is open before the partition, and is reset during it.
  const single = { count: 1 };
  const theirs = {
    value: new SharedValue<string>(fresh, "/value"),
    counter: new AtomicCounter(fresh, "/count"),
    latch: new CountDownLatch(fresh, "/latch", { count: 2 }),
    barrier: new Barrier(fresh, "/barrier"),
  };

  const seen = await theirs.value.set("old");
  await theirs.counter.increment();
  await theirs.latch.countDown();
  await new CountDownLatch(fresh, "/opened", single).countDown();
  await Promise.all(cutOff.map((client) => client.sync("/")));
  // Let the clients fail over once the follower notices the partition.
  for (const client of cutOff) client.setServers(ensemble.connectString);

  await ensemble.partition([follower]);
  const { after } = await theirs.value.edit((text) => `${text}er`);
  await theirs.counter.increment();
  await theirs.latch.countDown();
  await theirs.barrier.set();
  // A manual reset, for drivers without transactions.
  for (const name of await fresh.children("/opened")) await fresh.delete(`/opened/${name}`);
  const options = { timeoutMs: 60_000 };
  const results = await Promise.all([
    value(0).get(options),
    value(1).compareAndSet(seen, "late", options),
    value(2).set("newest", { ...options, version: after.version }),
    counter(3).get(options),
    counter(4).compareAndSet(1, 100, options),
    latch(5).count(options),
    barrier(6).isSet(options),
    counter(7).compareAndSet(5, 6, options),
    // A stale read would let these calls pass immediately.
    failureOf(barrier(8).wait({ timeoutMs: 5_000 })),
    failureOf(new CountDownLatch(cutOff[9] as Client, "/opened", single).wait({ timeoutMs: 5_000 })),
  ]);
  expect(results).toMatchObject([
    { value: expect.stringMatching(/^(older|newest)$/) },
    { swapped: false },
    { value: "newest", version: after.version + 1 },
    2n,
    { swapped: false, before: 2n },
    0,
    true,
    { swapped: false, before: 2n },
    { code: "TIMEOUT" },
    { code: "TIMEOUT" },
  ]);
  expect(await theirs.value.get()).toMatchObject({ value: "newest" });
  await ensemble.heal();
  await Promise.all(cutOff.map((client) => client.close()));
});
