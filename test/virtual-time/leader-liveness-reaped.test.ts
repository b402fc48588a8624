import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group, type GroupEvent } from "@quorate/liveness";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { type Servers, startServers } from "../support/servers/servers.ts";

let ensemble: Servers;
let client: Client;
let observer: Client;

beforeAll(async () => {
  ensemble = await startServers({ nodes: 1, containerCheckMs: 300 });
});

beforeEach(async () => {
  client = await connect(ensemble.connectString);
  observer = await connect(ensemble.connectString);
});

afterEach(async () => {
  await client.close();
  await observer.close();
});

afterAll(async () => {
  await ensemble?.close();
});

async function isGone(path: string): Promise<boolean> {
  return (await observer.exists(path)) === undefined;
}

test("fencing tokens keep increasing after the server reaps a latch's empty directory and the sequence restarts", async () => {
  const latch = new LeaderLatch(client, "/reaped/leaders", { id: "a" });
  const tokens: bigint[] = [];
  const names: string[] = [];
  for (let round = 0; round < 2; round++) {
    await latch.run(async (term) => {
      tokens.push(term.fencingToken);
      const [name = ""] = await observer.children(latch.path);
      names.push(name.slice(-10));
    });
    await eventually(() => isGone(latch.path));
  }
  expect(names).toEqual(["0000000000", "0000000000"]);
  expect(tokens[1]).toBeGreaterThan(tokens[0] as bigint);
});

test("join() recreates a group's directory after the server has reaped it", async () => {
  const group = new Group(client, "/reaped/group");
  const words: string[] = [];
  void (async () => {
    const describeEvent = (event: GroupEvent): string =>
      "member" in event ? `${event.type} ${event.member.id}` : event.type;
    for await (const event of new Group(observer, group.path).watch()) words.push(describeEvent(event));
  })();
  await eventually(() => words.length === 1);
  for (const id of ["a", "b"]) {
    await using member = await group.join(id);
    await eventually(() => words.at(-1) === `joined ${id}`);
    await member.close();
    await eventually(() => isGone(group.path));
  }
  await eventually(() => words.length === 5);
  expect(words).toEqual(["snapshot", "joined a", "left a", "joined b", "left b"]);
});

test("a TTL node is refreshed in time, is adopted by the next process, and expires after that process ends", async () => {
  const options = { mode: "ttl", ttlMs: 3_000 } as const;
  const node = await EphemeralNode.keep(client, "/ttl/node", "1", options);
  const first = await observer.get(node.path);
  await eventually(async () => ((await observer.exists(node.path))?.version ?? 0) >= 4);
  expect((await observer.exists(node.path))?.czxid).toBe(first.stat.czxid);
  // Closing the client deletes nothing, as if the process were killed.
  await client.close();
  const next = await EphemeralNode.keep(observer, "/ttl/node", "2", options);
  expect(next.state).toMatchObject({ kind: "present", czxid: first.stat.czxid });
  await eventually(async () => Buffer.from((await observer.get(node.path)).data ?? []).toString() === "2");
  await observer.close();
  observer = await connect(ensemble.connectString);
  await eventually(() => isGone(node.path));
});

test("watch() reports a data change of a TTL member, but not its refreshes", async () => {
  const group = new Group(client, "/ttl/group");
  const types: string[] = [];
  void (async () => {
    for await (const { type } of new Group(observer, group.path).watch()) types.push(type);
  })();
  await eventually(() => types.length === 1);
  await using member = await group.join("a", "1", { mode: "ttl", ttlMs: 3_000 });
  await eventually(async () => ((await observer.exists(member.path))?.version ?? 0) >= 2);
  await member.set("2");
  await eventually(() => types.length === 3);
  await member.close();
  await eventually(() => types.length === 4);
  expect(types).toEqual(["snapshot", "joined", "updated", "left"]);
});

test("a kept container node is recreated after the server reaps it", async () => {
  await using node = await EphemeralNode.keep(client, "/container/node", "1", { mode: "container" });
  const before = (await observer.exists(node.path))?.czxid ?? 0n;
  await observer.create(`${node.path}/child`);
  await observer.delete(`${node.path}/child`);
  await eventually(async () => ((await observer.exists(node.path))?.czxid ?? 0n) > before);
  expect(Buffer.from((await observer.get(node.path)).data ?? []).toString()).toBe("1");
});
