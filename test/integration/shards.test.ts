import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import {
  readOwnership,
  type Shard,
  type ShardOwner,
  Shards,
  type ShardsOptions,
  watchOwnership,
} from "@quorate/shards";
import { afterEach, beforeEach, expect, inject, test } from "vitest";
import { watchersBelow } from "../support/client/watched-paths.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/failures.ts";

const { members } = inject("zookeeper");
let observer: Client;
let path: string;
let running: Member[];

beforeEach(async () => {
  running = [];
  observer = await connect(members[0] as string);
  path = `/sharded-${randomUUID()}/orders`;
});

afterEach(async () => {
  await Promise.all(running.map((member) => member.stop()));
  await observer.close();
});

interface Member {
  readonly client: Client;
  readonly shards: Shards;
  /** The fencing tokens of the shards whose callbacks are running. */
  readonly tokensByShard: Map<number, bigint>;
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

async function untilAborted({ signal }: Shard): Promise<void> {
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
}

/** Starts a member, connected to the next server. */
async function start(
  id: string,
  options: Partial<ShardsOptions> = {},
  callback: (shard: Shard) => unknown = untilAborted,
): Promise<Member> {
  const client = await connect(members[running.length % members.length] as string);
  const shards = new Shards(client, path, { count: 12, id, ...options });
  const leaving = new AbortController();
  const tokensByShard = new Map<number, bigint>();
  const ended = shards.run(
    async (shard) => {
      tokensByShard.set(shard.id, shard.fencingToken);
      try {
        await callback(shard);
      } finally {
        tokensByShard.delete(shard.id);
      }
    },
    { signal: leaving.signal },
  );
  ended.catch(() => {});
  const stop = async (): Promise<void> => {
    leaving.abort();
    await ended.catch(() => {});
    await client.close();
  };
  const member = { client, shards, tokensByShard, ended, stop };
  running.push(member);
  return member;
}

/** The number of shards of each member, as read from the servers. */
async function sizes(): Promise<Record<string, number>> {
  const found: Record<string, number> = {};
  for (const { id } of (await readOwnership(observer, path)).owners) found[id] = (found[id] ?? 0) + 1;
  return found;
}

test("Shards balances the shards and moves as few as possible when a member joins, leaves or dies", async () => {
  const [a, b] = [await start("a"), await start("b")];
  await eventually(async () => expect(await sizes()).toEqual({ a: 6, b: 6 }));
  // The observer can see a new owner before that member has received its own response.
  await eventually(() => a.tokensByShard.size === 6 && b.tokensByShard.size === 6);
  const before = await a.shards.owners();
  expect(before.map(({ shard }) => shard)).toEqual(Array.from({ length: 12 }, (_, shard) => shard));
  for (const member of [a, b]) {
    const own = before.filter(({ id }) => id === member.shards.id);
    expect(member.shards.owned).toEqual(own.map(({ shard }) => shard));
    expect(new Map(own.map(({ shard, fencingToken }) => [shard, fencingToken]))).toEqual(member.tokensByShard);
  }

  const c = await start("c");
  await eventually(async () => expect(await sizes()).toEqual({ a: 4, b: 4, c: 4 }));
  const moved = (older: readonly ShardOwner[], newer: readonly ShardOwner[]): ShardOwner[] =>
    newer.filter(({ fencingToken }, index) => fencingToken !== older[index]?.fencingToken);
  const shared = await a.shards.owners();
  expect(moved(before, shared).map(({ id }) => id)).toEqual(["c", "c", "c", "c"]);
  for (const { shard, fencingToken } of moved(before, shared)) {
    expect(fencingToken).toBeGreaterThan(before[shard]?.fencingToken ?? 0n);
  }

  await b.stop();
  await eventually(async () => expect(await sizes()).toEqual({ a: 6, c: 6 }));
  expect(moved(shared, await a.shards.owners())).toHaveLength(4);
  // Simulates a crash: the member releases nothing.
  await a.client.close();
  await eventually(async () => expect(await sizes()).toEqual({ c: 12 }));
  expect(await failureOf(a.ended)).toMatchObject({ code: "CLOSED" });
  await eventually(async () => expect(c.shards.owned).toHaveLength(12));
});

test("a member watches only its own znodes, the plan and its predecessor", async () => {
  await start("a", { count: 4 });
  await eventually(async () => expect(await sizes()).toEqual({ a: 4 }));
  const [b, c] = [await start("b", { count: 4 }), await start("c", { count: 4 })];
  await eventually(async () => expect(await sizes()).toEqual({ a: 2, b: 1, c: 1 }));
  await eventually(async () => {
    const watchers = await watchersBelow(members, path);
    for (const { client } of [b, c]) {
      const watched = [...watchers].filter(([, sessions]) => sessions.has(client.session.id)).map(([at]) => at);
      expect(watched.filter((at) => at.endsWith("/members"))).toHaveLength(1);
      expect(watched).toHaveLength(4);
    }
    return true;
  });
});

test("run() rejects with a callback's error after the other shards have been released", async () => {
  const failure = new Error("no disk");
  const ended: number[] = [];
  const a = await start("a", { count: 3 }, async (shard) => {
    if (shard.id === 1) {
      await eventually(() => a.shards.owned.length === 3);
      throw failure;
    }
    await untilAborted(shard);
    expect(() => shard.assertHeld()).not.toThrow();
    ended.push(shard.id);
  });
  await expect(a.ended).rejects.toBe(failure);
  expect(ended.toSorted((one, other) => one - other)).toEqual([0, 2]);
  expect(a.shards.owned).toEqual([]);
  expect(await sizes()).toEqual({});
});

test('onError: "restart" calls a failed callback again under the same lease, and leaves the other shards alone', async () => {
  const calls: Shard[] = [];
  const callsOf = (id: number): Shard[] => calls.filter((shard) => shard.id === id);
  const a = await start("a", { count: 2, onError: "restart", backoff: { initialMs: 5 } }, async (shard) => {
    calls.push(shard);
    if (shard.id === 1 && callsOf(1).length < 3) throw new Error("no disk");
    await untilAborted(shard);
  });
  await eventually(() => calls.length === 4);
  expect(callsOf(0).map(({ signal }) => signal.aborted)).toEqual([false]);
  expect(callsOf(1).map(({ signal }) => signal.aborted)).toEqual([true, true, false]);
  const owners = await a.shards.owners();
  for (const { id, fencingToken } of calls) expect(owners[id]).toEqual({ shard: id, id: "a", fencingToken });
});

test("rebalanceDelayMs returns each member's shards during a rolling restart, and moves no other shard", async () => {
  const options = { rebalanceDelayMs: 600_000 };
  const group = [await start("a", options), await start("b", options), await start("c", options)];
  await eventually(async () => expect(await sizes()).toEqual({ a: 4, b: 4, c: 4 }));
  for (const member of group) {
    const { id } = member.shards;
    const before = (await readOwnership(observer, path)).owners;
    // The second member releases nothing, as in a crash.
    await (id === "b" ? member.client.close() : member.stop());
    await eventually(async () =>
      expect(Buffer.from((await observer.get(`${path}/members`)).data ?? []).toString()).toContain("leftAt"),
    );
    await eventually(async () =>
      expect((await readOwnership(observer, path)).owners).toEqual(before.filter((owner) => owner.id !== id)),
    );
    await start(id, options);
    const after = before.map((owner) => (owner.id === id ? { ...owner, fencingToken: expect.anything() } : owner));
    await eventually(async () => expect((await readOwnership(observer, path)).owners).toEqual(after));
  }
});

test("rebalanceDelayMs moves the shards of a member that does not return", async () => {
  const a = await start("a", { rebalanceDelayMs: 300 });
  await start("b");
  await eventually(async () => expect(await sizes()).toEqual({ a: 6, b: 6 }));
  await a.stop();
  await eventually(async () => expect(await sizes()).toEqual({ b: 12 }));
});

test("a callback that returns keeps its shard, and one that hangs loses it after drainTimeoutMs", async () => {
  const a = await start("a", { count: 2, drainTimeoutMs: 50 }, (shard) =>
    shard.id === 0 ? undefined : new Promise(() => {}),
  );
  await eventually(() => a.shards.owned.length === 2);
  const tokens = (await a.shards.owners()).map(({ fencingToken }) => fencingToken);
  const b = await start("b", { count: 2 });
  await eventually(async () => expect(await sizes()).toEqual({ a: 1, b: 1 }));
  const [kept] = a.shards.owned;
  expect((await a.shards.owners())[kept as number]?.fencingToken).toBe(tokens[kept as number]);
  await a.stop();
  await eventually(() => b.shards.owned.length === 2);
});

test("watchOwnership() yields the owners after each change", async () => {
  const stop = new AbortController();
  const seen: string[] = [];
  const watch = async (): Promise<void> => {
    for await (const { count, owners } of watchOwnership(observer, path, { signal: stop.signal })) {
      seen.push(`${count}: ${owners.map(({ id }) => id).join(" ")}`);
    }
  };
  const watching = watch();
  await eventually(() => expect(seen).toEqual(["undefined: "]));
  const a = await start("a", { count: 2 });
  await eventually(() => expect(seen.at(-1)).toBe("2: a a"));
  const owners = a.shards.watch()[Symbol.asyncIterator]();
  expect((await owners.next()).value).toMatchObject([
    { shard: 0, id: "a" },
    { shard: 1, id: "a" },
  ]);
  await owners.return?.();
  await a.stop();
  await eventually(() => expect(seen.at(-1)).toBe("2: "));
  stop.abort();
  await watching;
});

test("a member rejoins and regains its shards after its znode is deleted", async () => {
  const a = await start("a", { count: 3 });
  await eventually(() => a.tokensByShard.size === 3);
  const [first] = (await a.shards.owners()).map(({ fencingToken }) => fencingToken);
  const [own] = await observer.children(`${path}/members`);
  await observer.delete(`${path}/members/${own}`);
  await eventually(() => a.tokensByShard.size === 3 && (a.tokensByShard.get(0) as bigint) > (first as bigint));
});

test("run() rejects if the same instance is already running", async () => {
  const a = await start("a");
  expect(await failureOf(a.shards.run(() => {}))).toMatchObject({ code: "INVALID_ARGUMENT" });
});
