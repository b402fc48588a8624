/** The rows of the packages `leader`, `liveness` and `shards`. */
import type { Client } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group } from "@quorate/liveness";
import { Shards } from "@quorate/shards";
import { isDefined, path, type Row, rowsOf, type Scene } from "./row.ts";

const latchOf = (client: Client) => new LeaderLatch(client, path, { id: "l" });
const lead = async (latch: LeaderLatch) => (await latch.terms().next()).value;
const leaderPath = async ({ clientA }: Scene) => `${path}/${(await clientA.children(path))[0]}`;
const deleteLeader = async (_: LeaderLatch, s: Scene) => s.clientA.delete(await leaderPath(s));
const resign = (latch: LeaderLatch) => latch.resign();

const leader = [
  ...rowsOf<LeaderLatch>({ make: latchOf, isWarmOnly: true, warm: async (b) => (await lead(b))?.proclaim("B") }, [
    {
      name: "LeaderLatch.proclaim() with the same data",
      write: (_, s) => s.clientA.set(path, "0000000000000001\nother"),
      call: (b) => b.proclaim("B"),
    },
    {
      name: "LeaderLatch.proclaim() after its znode is deleted",
      write: deleteLeader,
      call: (b) => b.proclaim("late"),
      rejects: "LEASE_LOST",
    },
    {
      name: "LeaderLatch.resign() after an edit",
      write: async (_, s) => s.clientA.set(await leaderPath(s), "other"),
      call: resign,
    },
  ]),
  ...rowsOf<LeaderLatch>(
    {
      make: latchOf,
      before: (_, s) => s.clientA.create(`${path}/latch-`, "A", { mode: "ephemeral-sequential", parents: true }),
    },
    [
      {
        name: "LeaderLatch.terms() after the leader's znode is deleted",
        write: deleteLeader,
        call: (b) => lead(b).then(isDefined),
      },
      {
        name: "LeaderLatch.run() after the leader's znode is deleted",
        write: deleteLeader,
        call: (b) => b.run(() => "ran"),
      },
    ],
  ),
];

const keptNodes = (["ephemeral", "persistent"] as const).flatMap((mode) => {
  const keep = (client: Client, data: string, options = {}) =>
    EphemeralNode.keep(client, path, data, { mode, ...options });
  const edit = (a: Client) => a.set(path, "edited");
  const takeOver = (a: Client) => keep(a, "A");
  return rowsOf<Client, { node: EphemeralNode }>(
    { variant: mode, make: (client) => client, isWarmOnly: true, warm: async (b, s) => (s.node = await keep(b, "B")) },
    [
      { name: "EphemeralNode.set() with equal data after an edit", write: edit, call: (_, s) => s.node.set("B") },
      {
        name: "EphemeralNode.set() with equal data after a delete",
        write: (a) => a.delete(path),
        call: (_, s) => s.node.set("B"),
      },
      { name: "EphemeralNode.close() after an edit", write: edit, call: (_, s) => s.node.close() },
      { name: "EphemeralNode.leave() after an edit", write: edit, call: (_, s) => s.node.leave() },
      { name: "EphemeralNode.close() after a takeover", write: takeOver, call: (_, s) => s.node.close() },
      {
        name: "EphemeralNode.keep() after A's keep()",
        warm: undefined,
        write: takeOver,
        call: (b) => keep(b, "B", { timeoutMs: 8_000 }).then(isDefined),
      },
      {
        name: "EphemeralNode.keep() with a health check after A's keep()",
        warm: undefined,
        write: takeOver,
        call: (b) => keep(b, "B", { healthCheck: { check: () => true }, timeoutMs: 20_000 }).then(isDefined),
      },
    ],
  );
});

const group = rowsOf<Group>({ make: (client) => new Group(client, path) }, [
  { name: "Group.join() with A's id", write: (a) => a.join("m", "A"), call: (b) => b.join("m", "B").then(isDefined) },
]);

/** Returns the number of shards that the member has owned. */
async function serveFor(member: Shards, durationMs: number): Promise<unknown> {
  const stop = new AbortController();
  const owned = new Set<unknown>();
  setTimeout(() => stop.abort(), durationMs);
  await member.run(
    (shard) => {
      owned.add(shard.id);
      return new Promise((resolve) => shard.signal.addEventListener("abort", resolve));
    },
    { signal: stop.signal },
  );
  return owned.size;
}

const shards = rowsOf<Shards>(
  { make: (client) => new Shards(client, path, { count: 2, id: "m", rebalanceDelayMs: 0 }) },
  [
    {
      name: "Shards.run() after the only member has left",
      write: (a) => serveFor(a, 500),
      call: (b) => serveFor(b, 3_000),
    },
  ],
);

export const membershipRows: readonly Row[] = [...leader, ...keptNodes, ...group, ...shards];
