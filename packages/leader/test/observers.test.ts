import { CreateMode } from "@quorate/protocol";
import { beforeEach, describe, expect, it } from "vitest";
import { type Consumer, consume, serveCall } from "../../../test/support/fake/consume.ts";
import type { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { type Leader, LeaderLatch } from "../src/index.ts";

const opened = clientForEach();
let tree: ZnodeTree;
let latch: LeaderLatch;

beforeEach(() => {
  tree = opened.driver.tree;
  tree.create("/l");
  latch = new LeaderLatch(opened.client, "/l", { id: "own" });
});

const served = <T>(call: Promise<T>): Promise<T> => serveCall(opened.driver, call);

/** Creates the znode of another client's candidate. */
function candidate(id: string): { readonly path: string; readonly asLeader: Leader } {
  const { path, stat } = tree.create("/l/latch-", CreateMode.ephemeralSequential, 99n, id);
  return { path, asLeader: { id, fencingToken: stat.czxid, data: null } };
}

/** Starts observe(), and checks its first value. */
async function observe(first: Leader | undefined, signal?: AbortSignal): Promise<Consumer<Leader | undefined>> {
  const leaders = consume(opened.driver, latch.observe({ signal }));
  expect(await leaders.take()).toEqual([first]);
  return leaders;
}

const unreadable = { id: "latch-0000000000", fencingToken: -1n, unreadable: true } as const;

describe("observe()", () => {
  it("yields each new leader, even with the same id, and undefined after the last one", async () => {
    const leaders = await observe(undefined);
    const [first, second] = [candidate("a"), candidate("a")];
    expect(await leaders.take()).toEqual([first.asLeader]);
    tree.delete(first.path);
    expect(await leaders.take()).toEqual([second.asLeader]);
    tree.delete(second.path);
    expect(await leaders.take()).toEqual([undefined]);
  });

  it("yields the first leader if the directory is created later", async () => {
    tree.delete("/l");
    const leaders = await observe(undefined);
    tree.create("/l");
    expect(await leaders.take()).toEqual([]);
    const { asLeader } = candidate("a");
    expect(await leaders.take()).toEqual([asLeader]);
  });

  it("yields nothing and reads only the changed znodes while the leader stays the same", async () => {
    const leaders = await observe(candidate("a").asLeader);
    opened.driver.session.takeLog();
    const { path } = candidate("b");
    tree.set("/l", "not a proclamation");
    expect(await leaders.take()).toEqual([]);
    expect(opened.driver.session.log.sort()).toEqual(["getData /l", `getData ${path}`]);
  });

  it("yields the leader again if its id changes", async () => {
    const { path, asLeader } = candidate("a");
    const leaders = await observe(asLeader);
    tree.set(path, "b");
    expect(await leaders.take()).toEqual([{ ...asLeader, id: "b" }]);
  });

  it("yields a new contender whose sequence number precedes the leader's", async () => {
    tree.setNextSequence("/l", 5);
    const leaders = await observe(candidate("a").asLeader);
    tree.create("/l/latch-0000000001", CreateMode.persistent, 0n, "b");
    expect(await leaders.take()).toMatchObject([{ id: "b" }]);
  });

  it("yields the same leader as leader() if a departure changes the order of negative sequence numbers", async () => {
    // The smallest number sorts last only while a contender has a number that is not negative.
    tree.create("/l/latch--000000005", CreateMode.ephemeral, 99n, "a");
    const { path } = tree.create("/l/latch-0000000003", CreateMode.ephemeral, 99n, "b");
    tree.create("/l/latch--2147483648", CreateMode.ephemeral, 99n, "c");
    const leaders = consume(opened.driver, latch.observe());
    expect(await leaders.take()).toMatchObject([{ id: "a" }]);
    tree.delete(path);
    expect(await leaders.take()).toMatchObject([{ id: "c" }]);
    expect(await served(latch.leader())).toMatchObject({ id: "c" });
  });

  it("yields an unreadable leader that joined without an event, and not its successor", async () => {
    const leaders = await observe(undefined);
    tree.createUnreadable(`/l/${unreadable.id}`);
    candidate("b");
    expect(await leaders.take()).toEqual([{ ...unreadable, data: null }]);
  });

  it("ends and removes its watches when the signal aborts", async () => {
    const stop = new AbortController();
    const leaders = await observe(undefined, stop.signal);
    stop.abort();
    expect([await leaders.take(), leaders.loop.state, tree.watched]).toEqual([[], "done", []]);
  });

  it("ends when the client closes", async () => {
    const leaders = await observe(undefined);
    await opened.client.close();
    expect([await leaders.take(), leaders.loop.state]).toEqual([[], "done"]);
  });
});

it("leader() and observe() return the proclaimed data until the term ends", async () => {
  const term = (await served(latch.terms().next())).value ?? expect.fail("no term");
  const own = { id: "own", fencingToken: term.fencingToken, data: Buffer.from("here") };
  const successor = candidate("b").asLeader;
  const leaders = await observe({ ...own, data: null });
  await served(latch.proclaim("here"));
  expect([await served(latch.leader()), await leaders.take()]).toEqual([own, [own]]);
  await served(term.release());
  expect([await served(latch.leader()), await leaders.take()]).toEqual([successor, [successor]]);
});

it("leader() and participants() identify an unreadable leader by its znode's name", async () => {
  tree.createUnreadable(`/l/${unreadable.id}`);
  expect(await served(latch.leader())).toEqual({ ...unreadable, data: null });
  expect(await served(latch.participants())).toEqual([{ ...unreadable, priority: 0, isLeader: true }]);
});

it("leader() returns the leader without data if the directory is deleted during the call", async () => {
  const { path, asLeader } = candidate("a");
  const leader = latch.leader();
  await opened.driver.session.serve(3);
  tree.delete(path);
  tree.delete("/l");
  expect(await served(leader)).toEqual(asLeader);
});
