import { type Client, connect } from "@quorate/core";
import { AtomicCounter } from "@quorate/sync";
import { afterAll, beforeAll, beforeEach, expect, inject, test } from "vitest";
import { observing } from "../../support/client/observing.ts";
import { failureOf } from "../../support/failures.ts";
import { leaderCaughtUp } from "../../support/servers/leader-caught-up.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { connectString, members } = inject("zookeeper");

/** Spread across the servers. */
let clients: Client[];
let observer: Client;
let path: string;

beforeAll(async () => {
  const servers = Array.from({ length: 6 }, (_, index) => members[index % members.length] as string);
  clients = await Promise.all(servers.map((server) => connect(server)));
  observer = await connect(connectString, observing);
});

afterAll(async () => {
  await Promise.all([...(clients ?? []), observer].map((client) => client?.close()));
});

beforeEach(async () => {
  path = `${await ownPath(observer)}/deep/count`;
});

const sorted = (numbers: readonly bigint[]): readonly bigint[] => [...numbers].sort((a, b) => Number(a - b));

test("increment() returns a unique number to each client across all servers", async () => {
  const counters = clients.map((client) => new AtomicCounter(client, path));
  const changes = await Promise.all(
    counters.map(async (counter) => {
      const mine: bigint[] = [];
      for (let count = 0; count < 10; count++) {
        const { before, after } = await counter.increment();
        expect(after).toBe(before + 1n);
        mine.push(after);
      }
      return mine;
    }),
  );
  for (const mine of changes) expect(mine).toEqual(sorted(mine));
  expect(sorted(changes.flat())).toEqual(Array.from({ length: 60 }, (_, index) => BigInt(index + 1)));
  await leaderCaughtUp(members, clients);
  for (const counter of counters) expect(await counter.get()).toBe(60n);
  await observer.sync(path, { quorum: true });
  const { data } = await observer.get(path);
  expect(Buffer.from(data ?? []).readBigInt64BE()).toBe(60n);
});

test("exactly one of several concurrent AtomicCounter.compareAndSet() calls succeeds", async () => {
  const counters = clients.map((client) => new AtomicCounter(client, path));
  await counters[0]?.set(7);
  const results = await Promise.all(counters.map((counter, index) => counter.compareAndSet(7, 100 + index)));
  const winners = results.filter(({ swapped }) => swapped);
  expect(winners).toHaveLength(1);
  await leaderCaughtUp(members, clients);
  expect(await counters[1]?.get()).toBe(winners[0]?.after);
  for (const { swapped, before, after } of results) if (!swapped) expect([before, after]).not.toContain(7n);
});

test("increment() rejects on overflow and on data that is not a number, and writes nothing", async () => {
  const counter = new AtomicCounter(clients[0] as Client, path);
  await counter.set(2n ** 63n - 1n);
  expect(await failureOf(counter.increment())).toMatchObject({ code: "COUNTER_OVERFLOW" });
  expect(await counter.get()).toBe(2n ** 63n - 1n);
  await observer.set(path, "many");
  await leaderCaughtUp(members, clients);
  expect(await failureOf(counter.increment())).toMatchObject({ code: "COUNTER_DATA", path });
  await observer.sync(path, { quorum: true });
  expect(Buffer.from((await observer.get(path)).data ?? []).toString()).toBe("many");
});
