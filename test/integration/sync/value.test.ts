import { type Client, connect } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { afterAll, beforeAll, beforeEach, expect, inject, test } from "vitest";
import { observing } from "../../support/client/observing.ts";
import { watchersBelow } from "../../support/client/watched-paths.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf } from "../../support/failures.ts";
import { seenBy } from "../../support/recipes/kept-nodes.ts";
import { leaderCaughtUp } from "../../support/servers/leader-caught-up.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { connectString, members } = inject("zookeeper");

interface Routing {
  readonly zone: string;
  readonly n: number;
}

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
  path = `${await ownPath(observer)}/deep/value`;
});

const shared = (): SharedValue<Routing>[] =>
  clients.map((client) => new SharedValue<Routing>(client, path, { initial: { zone: "a", n: 0 } }));

test("edit() through all servers applies each change once and returns its own result", async () => {
  const edits = await Promise.all(
    shared().map(async (value) => {
      const mine: number[] = [];
      for (let count = 0; count < 10; count++) {
        const { before, after } = await value.edit(({ zone, n }) => ({ zone, n: n + 1 }));
        expect(before).toMatchObject({ value: { n: after.value.n - 1 } });
        mine.push(after.value.n);
      }
      return mine;
    }),
  );
  for (const mine of edits) expect(mine).toEqual([...mine].sort((a, b) => a - b));
  expect(edits.flat().sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, index) => index + 1));
  expect(await seenBy(observer, path)).toMatchObject({ data: '{"zone":"a","n":60}', version: 59, owner: 0n });
});

test("get() on every server returns a value written through another server", async () => {
  const values = shared();
  for (let n = 1; n <= 10; n++) {
    const written = await values[n % values.length]?.set({ zone: "b", n });
    await leaderCaughtUp(members, clients);
    expect(await Promise.all(values.map((value) => value.get()))).toEqual(values.map(() => written));
  }
});

test("exactly one of several concurrent SharedValue.compareAndSet() calls succeeds", async () => {
  const values = shared();
  const seen = await (values[0] as SharedValue<Routing>).set({ zone: "a", n: 0 });
  const swaps = await Promise.all(values.map((value, n) => value.compareAndSet(seen, { zone: "c", n })));
  const winners = swaps.flatMap(({ swapped }, n) => (swapped ? [n] : []));
  expect(winners).toHaveLength(1);
  expect(await seenBy(observer, path)).toMatchObject({
    data: JSON.stringify({ zone: "c", n: winners[0] }),
    version: 1,
  });
  for (const { swapped, current } of swaps) {
    expect([swapped, current.value?.n]).toEqual([swapped, winners[0]]);
  }
});

test("watch() on every server yields values in order up to the last, and removes its watch", async () => {
  const values = shared();
  const controller = new AbortController();
  const results: number[][] = values.map(() => []);
  const following = values.map(async (value, index) => {
    for await (const state of value.watch({ signal: controller.signal })) {
      if (state.kind === "value") results[index]?.push(state.value.n);
    }
  });
  await eventually(() => results.every(({ length }) => length > 0));
  for (let n = 1; n <= 30; n++) await values[n % values.length]?.set({ zone: "d", n });
  await eventually(() => results.every((numbers) => numbers.at(-1) === 30));
  for (const numbers of results) expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
  controller.abort();
  await Promise.all(following);
  // If the driver cannot remove watches, a one-shot watch stays until it fires.
  if (clients[0]?.capabilities.has("remove-watches") === true) {
    await eventually(async () => (await watchersBelow(members, path)).size === 0);
  }
});

test("get() and edit() reject undecodable stored data and do not overwrite it", async () => {
  await observer.create(path, "{", { parents: true });
  await leaderCaughtUp(members, clients);
  const [value] = shared() as [SharedValue<Routing>];
  expect(await failureOf(value.get())).toMatchObject({ code: "SHARED_VALUE_INVALID", path });
  expect(await failureOf(value.edit((same) => same))).toMatchObject({ code: "SHARED_VALUE_INVALID", path });
  expect(await seenBy(observer, path)).toMatchObject({ data: "{", version: 0 });
});

test("edit() builds on a znode that a client of another server recreated during the callback", async () => {
  const [client, operator] = clients as [Client, Client];
  const recreated = `${await ownPath(client)}/recreated`;
  const value = new SharedValue<number>(client, recreated);
  await value.set(1);
  await value.edit(async (number) => {
    if (number === 1) await operator.transaction().delete(recreated).create(recreated, "100").commit();
    return number + 1;
  });
  expect((await value.get()).value).toBe(101);
});
