import { CreateMode, ErrorCode, type Operation } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import { ConnectionLossError, EphemeralLimitError } from "../../src/errors/client-errors.ts";
import {
  type ConnectedCore,
  connectCore,
  create,
  createSequential,
  fakeTimersForEach,
  multi,
  remove,
  serverKinds,
} from "../support/open-core.ts";

fakeTimersForEach();

/** A path that takes `bytes` in the transaction that closes the session. The limit is 960 bytes. */
const pathOf = (name: string, bytes: number): string => `/${name}`.padEnd(bytes - 4, "x");

const bytesOf = ({ core }: ConnectedCore): number[] => [core.ephemerals.settledBytes, core.ephemerals.inFlightBytes];

/** Sends requests that the server applies, and loses their responses. */
async function lose({ send, session, reconnect }: ConnectedCore, ...operations: Operation[]): Promise<void> {
  for (const operation of operations) void send(operation);
  await session.loseResponses();
  await reconnect();
  await session.serve();
}

/** Starts a reconciliation, and leaves its first request pending. */
async function poll({ core }: ConnectedCore): Promise<void> {
  core.ephemerals.poll();
  await vi.advanceTimersByTimeAsync(500);
}

describe("the count of ephemeral paths", () => {
  it.each<[string, Operation, inFlight: number, settled: number]>([
    ["an ephemeral znode", create("/é"), 7, 7],
    ["a create without a stat", { ...create("/a"), op: "create" }, 6, 6],
    ["a sequential znode", createSequential("/a"), 17, 16],
    ["a persistent znode", create("/a", CreateMode.persistent), 0, 0],
    ["a transaction", multi(create("/p", CreateMode.persistent), create("/a"), createSequential("/b")), 23, 22],
    ["a znode that its own transaction deletes", multi(create("/a"), remove("/a")), 6, 0],
  ])("includes the bytes of %s", async (_, operation, inFlight, settled) => {
    const opened = await connectCore();
    void opened.send(operation);
    expect(bytesOf(opened)).toEqual([0, inFlight]);
    await opened.session.serve();
    expect(bytesOf(opened)).toEqual([settled, 0]);
  });

  it.each<[string, (opened: ConnectedCore) => Promise<unknown>]>([
    ["a delete", ({ call }) => call(remove("/a"))],
    ["a transaction", ({ call }) => call(multi(create("/p", CreateMode.persistent), remove("/a")))],
    ["a delete that finds no znode", ({ call, tree }) => (tree.delete("/a"), call(remove("/a")))],
  ])("decreases after %s, and the callbacks of track() and onFreed run", async (_, free) => {
    const opened = await connectCore();
    const { ephemerals } = opened.core;
    await opened.call(create("/a"));
    const onDeleted = vi.fn<() => void>();
    const counts: number[] = [];
    ephemerals.track("/a", onDeleted);
    ephemerals.onFreed = () => counts.push(ephemerals.settledBytes);
    await free(opened);
    expect(counts[0]).toBe(0);
    ephemerals.deleted("/a");
    expect(onDeleted).toHaveBeenCalledOnce();
    expect([bytesOf(opened), ephemerals.mayOwn("/a")]).toEqual([[0, 0], false]);
  });

  it.each<[string, Operation]>([
    ["a delete with another version", { ...remove("/a"), version: 5 }],
    ["a create whose parent is missing", create("/missing/b")],
    ["a create of an existing znode", create("/zookeeper")],
  ])("is unchanged after the server rejects %s", async (_, operation) => {
    const opened = await connectCore();
    await opened.call(create("/a"));
    expect(await opened.call(operation)).toBeInstanceOf(Error);
    expect(bytesOf(opened)).toEqual([6, 0]);
  });

  it("is unchanged after a transaction has failed because another znode is missing", async () => {
    const opened = await connectCore();
    await opened.call(create("/a"));
    void opened.send(multi(remove("/a"), remove("/missing")));
    await opened.session.respondWithError(ErrorCode.NO_NODE, 1);
    expect(bytesOf(opened)).toEqual([6, 0]);
  });

  it("decreases when the server rejects a create, and onFreed runs", async () => {
    const { core, call } = await connectCore();
    const counts: number[] = [];
    core.ephemerals.onFreed = () => counts.push(core.ephemerals.inFlightBytes);
    await call(create("/missing/a"));
    expect([counts, core.ephemerals.mayOwn("/missing/a")]).toEqual([[0], false]);
  });

  it("includes a path once, and each sequential create, after lost responses", async () => {
    const opened = await connectCore();
    await lose(opened, create("/a"), createSequential("/b"));
    await lose(opened, create("/a"), createSequential("/b"), remove("/a"));
    expect(bytesOf(opened)).toEqual([6 + 2 * 17, 0]);
    expect(
      ["/a", "/b0000000001", "/b-2147483648", "/c0000000001"].map((path) => opened.core.ephemerals.mayOwn(path)),
    ).toEqual([true, true, true, false]);
  });

  it("keeps a lost sequential create after the delete of another znode with its prefix", async () => {
    const opened = await connectCore();
    await lose(opened, createSequential("/b"));
    opened.tree.create("/b0000000099");
    await opened.call(remove("/b0000000099"));
    expect(bytesOf(opened)).toEqual([17, 0]);
  });

  it("drops a lost protected create when the create is sent again", async () => {
    const opened = await connectCore();
    await lose(opened, createSequential("/_c_a-"));
    void opened.send(createSequential("/_c_a-"));
    expect(bytesOf(opened)).toEqual([0, 21]);
  });

  it("replaces a lost protected create with the znode that track() names", async () => {
    const opened = await connectCore();
    const onDeleted = vi.fn<() => void>();
    await lose(opened, createSequential("/_c_a-"));
    opened.core.ephemerals.track("/_c_a-0000000000", onDeleted);
    expect(bytesOf(opened)).toEqual([20, 0]);
    await opened.call(remove("/_c_a-0000000000"));
    expect(onDeleted).toHaveBeenCalledOnce();
    expect(bytesOf(opened)).toEqual([0, 0]);
  });

  it("calls the callback of track() at the release of a znode whose deletion was reported earlier", async () => {
    const opened = await connectCore();
    const onDeleted = vi.fn<() => void>();
    await lose(opened, createSequential("/_c_a-"));
    opened.core.ephemerals.reportedDeleted("/_c_a-0000000000");
    opened.core.ephemerals.track("/_c_a-0000000000", onDeleted);
    await opened.call(remove("/_c_a-0000000000"));
    expect([onDeleted.mock.calls.length, bytesOf(opened)]).toEqual([1, [0, 0]]);
  });

  it("forgets all paths when the session ends, also those in flight", async () => {
    const opened = await connectCore({ serverVersion: "3.5" });
    const { ephemerals } = opened.core;
    await opened.call(multi(create("/a"), create("/deleted"), remove("/deleted")));
    await lose(opened, createSequential("/b"));
    void opened.send(create("/c"));
    await opened.session.expire();
    ephemerals.track("/d", () => {});
    expect(["/a", "/b0000000001", "/c", "/d"].filter((path) => ephemerals.mayOwn(path))).toEqual([]);
    expect(ephemerals.recentlyDeleted.size).toBe(0);
  });
});

describe("the limit on ephemeral paths", () => {
  it("admits 15/16 of maxRequestBytes, and rejects the next create without a request", async () => {
    const { session, call, send } = await connectCore();
    await call(create(pathOf("a", 400)));
    session.takeLog();
    void send(create(pathOf("b", 560)));
    const error = await send(multi(remove("/x"), create("/c"), create("/d")));
    expect(error).toBeInstanceOf(EphemeralLimitError);
    expect(error).toMatchObject({
      op: "multi",
      path: "/c",
      message:
        "multi: the session's ephemeral paths must take at most 960 bytes, got 972; delete ephemeral znodes, shorten their paths or use more clients",
    });
    expect(session.log).toEqual([`create2 ${pathOf("b", 560)}`]);
  });

  it("logs one warning for each session, at the first rejection", async () => {
    for (const { call, logs } of [await connectCore(), await connectCore()]) {
      await call(create(pathOf("a", 960)));
      expect(logs).toEqual([]);
      for (const path of ["/b", "/c"]) await call(create(path));
      expect(logs).toEqual([
        expect.stringMatching(/^warn .* limit of 960 bytes of ephemeral paths.* use more clients$/),
      ]);
    }
  });

  it("admits a create again after a rejection, if another client has deleted the znodes", async () => {
    const { session, tree, call } = await connectCore();
    await call(create(pathOf("a", 960)));
    tree.delete(pathOf("a", 960));
    expect(await call(create("/b"))).toBeInstanceOf(EphemeralLimitError);
    await vi.advanceTimersByTimeAsync(500);
    await session.serve();
    expect(await call(create("/b"))).toMatchObject({ path: "/b" });
  });
});

describe.each(serverKinds)("a reconciliation on ZooKeeper %s", (_version, info) => {
  it("drops the znodes that other clients have deleted or replaced, and sets no watch", async () => {
    const opened = await connectCore(info);
    const { core, session, tree } = opened;
    await opened.call(multi(create("/kept"), create("/deleted"), create("/replaced")));
    tree.delete("/deleted");
    tree.delete("/replaced");
    tree.create("/replaced", CreateMode.ephemeral, 9n);
    await poll(opened);
    await session.serve();
    expect([bytesOf(opened), core.ephemerals.mayOwn("/kept"), tree.watched]).toEqual([[9, 0], true, []]);
  });

  it("determines the outcome of lost sequential creates, and onFreed runs", async () => {
    const opened = await connectCore(info);
    const { core, session, tree } = opened;
    tree.create("/d");
    tree.create("/d/n-0000000099");
    tree.create("/d/revived", CreateMode.ephemeral, session.id);
    await lose(opened, createSequential("/d/n-"), createSequential("/missing/n-"));
    const counts: number[] = [];
    core.ephemerals.onFreed = () => counts.push(core.ephemerals.settledBytes);
    await poll(opened);
    await session.serve();
    const paths = ["/d/n-0000000002", "/d/n-0000000099", "/d/revived"];
    expect(paths.map((path) => core.ephemerals.mayOwn(path))).toEqual([true, false, false]);
    expect([counts.at(-1), tree.watched]).toEqual([19, []]);
    expect(session.log).not.toContain("exists /d/revived");
  });

  it("keeps a lost create that the leader has not committed yet", async () => {
    const opened = await connectCore(info);
    const { core, session, tree } = opened;
    void opened.send(create("/a"));
    await session.disconnect();
    await opened.reconnect();
    await poll(opened);
    // The leader responds to a sync immediately, but orders a write after the pending create.
    if (session.open[0]?.operation.op === "multi") tree.create("/a", CreateMode.ephemeral, session.id);
    await session.serve();
    expect(core.ephemerals.mayOwn("/a")).toBe(true);
  });

  it("keeps a znode that is created again while it runs", async () => {
    const opened = await connectCore(info);
    const { core, session, tree } = opened;
    await opened.call(create("/a"));
    tree.delete("/a");
    await poll(opened);
    await session.serve(1);
    void opened.send(create("/a"));
    await session.serve();
    expect([bytesOf(opened), core.ephemerals.mayOwn("/a")]).toEqual([[6, 0], true]);
  });

  it("keeps the callback of track() for a lost protected create that it finds", async () => {
    const opened = await connectCore(info);
    const onDeleted = vi.fn<() => void>();
    await lose(opened, createSequential("/_c_a-"));
    await poll(opened);
    opened.core.ephemerals.track("/_c_a-0000000000", onDeleted);
    await opened.session.serve();
    await opened.call(remove("/_c_a-0000000000"));
    expect([onDeleted.mock.calls.length, bytesOf(opened)]).toEqual([1, [0, 0]]);
  });

  it("keeps a sequential create whose outcome becomes unknown while it runs", async () => {
    const opened = await connectCore(info);
    const { core, session } = opened;
    await lose(opened, createSequential("/missing/n-"));
    await poll(opened);
    void opened.send(createSequential("/missing/n-"));
    await session.serve(1);
    session.open.shift()?.reject(new ConnectionLossError("create: timed out", { outcome: "unknown" }));
    await session.serve();
    expect(core.ephemerals.mayOwn("/missing/n-0000000000")).toBe(true);
  });

  it("keeps a path whose create gets an unknown outcome while it runs", async () => {
    const opened = await connectCore(info);
    const { core, session, tree } = opened;
    await opened.call(create("/a"));
    tree.delete("/a");
    await poll(opened);
    void opened.send(create("/a"));
    await session.serve(1);
    session.open.shift()?.reject(new ConnectionLossError("create: timed out", { outcome: "unknown" }));
    await session.serve();
    expect(core.ephemerals.mayOwn("/a")).toBe(true);
  });

  it("changes nothing if a request fails", async () => {
    const opened = await connectCore(info);
    await opened.call(multi(create("/a"), create("/b")));
    opened.tree.delete("/b");
    await poll(opened);
    await opened.session.serve(1);
    await opened.session.respondWithError(ErrorCode.THROTTLED_OP);
    await opened.session.serve();
    expect(bytesOf(opened)).toEqual([12, 0]);
  });
});

it("a reconciliation without getEphemerals keeps a znode without read permission", async () => {
  const opened = await connectCore({ serverVersion: "3.5" });
  await opened.call(multi(create("/a"), create("/gone")));
  opened.tree.delete("/gone");
  await poll(opened);
  await opened.session.serve(1);
  await opened.session.respondWithError(ErrorCode.NO_AUTH);
  await opened.session.serve();
  expect(bytesOf(opened)).toEqual([6, 0]);
});

describe("the ledger reconciles", () => {
  const listingsOf = ({ session }: ConnectedCore): number =>
    session.takeLog().filter((request) => request === "getEphemerals").length;

  /** Creates paths of 10 bytes until the count is `toBytes`. Returns the counts at which the ledger reconciled. */
  async function grow(opened: ConnectedCore, toBytes: number): Promise<number[]> {
    const counts: number[] = [];
    for (let bytes = opened.core.ephemerals.settledBytes + 10; bytes <= toBytes; bytes += 10) {
      await opened.call(create(pathOf(`${bytes}`, 10)));
      if (listingsOf(opened) > 0) counts.push(bytes);
    }
    return counts;
  }

  /** Returns the times of the reconciliations in the next `durationMs`. */
  async function pollTimes(opened: ConnectedCore, durationMs: number): Promise<number[]> {
    const times: number[] = [];
    for (let elapsedMs = 500; elapsedMs <= durationMs; elapsedMs += 500) {
      vi.advanceTimersByTime(500);
      if (opened.session.open.length === 0) continue;
      times.push(elapsedMs);
      await opened.session.serve();
    }
    return times;
  }

  it("each time the count has grown halfway to the limit, but at least by 1/64 of it", async () => {
    expect(await grow(await connectCore(), 960)).toEqual([480, 720, 840, 900, 930, 950]);
  });

  it("halfway to the limit again after the count has dropped", async () => {
    const opened = await connectCore();
    await opened.call(create(pathOf("a", 900)));
    await opened.call(remove(pathOf("a", 900)));
    listingsOf(opened);
    expect(await grow(opened, 500)).toEqual([480]);
  });

  it("once for creates that pass the threshold together", async () => {
    const opened = await connectCore();
    await opened.call(multi(create(pathOf("a", 500)), create("/b"), create("/c")));
    expect(listingsOf(opened)).toBe(1);
  });

  it("once after poll() if a quarter of the limit is used", async () => {
    const opened = await connectCore();
    await opened.call(create(pathOf("a", 240)));
    opened.core.ephemerals.poll();
    expect(await pollTimes(opened, 5_000)).toEqual([500]);
  });

  it("at intervals that double up to 30 s after poll() while more than a quarter is used", async () => {
    const opened = await connectCore();
    await opened.call(create(pathOf("a", 241)));
    opened.core.ephemerals.poll();
    expect(await pollTimes(opened, 92_000)).toEqual([500, 1_500, 3_500, 7_500, 15_500, 31_500, 61_500, 91_500]);
  });

  it("again after poll() if creates in flight use more than a quarter", async () => {
    const opened = await connectCore();
    await poll(opened);
    await opened.session.serve(1);
    void opened.send(create(pathOf("a", 241)));
    await opened.session.serve(1);
    await opened.session.serve();
    expect(await pollTimes(opened, 1_000)).toEqual([1_000]);
  });

  it("500 ms after the first of several calls of poll()", async () => {
    const opened = await connectCore();
    opened.core.ephemerals.poll();
    await vi.advanceTimersByTimeAsync(400);
    opened.core.ephemerals.poll();
    await vi.advanceTimersByTimeAsync(100);
    expect(opened.session.open).toHaveLength(1);
  });

  it("at the shortest interval again if poll() is called during a longer one", async () => {
    const opened = await connectCore();
    await opened.call(create(pathOf("a", 300)));
    opened.core.ephemerals.poll();
    await pollTimes(opened, 1_500);
    opened.core.ephemerals.poll();
    expect(await pollTimes(opened, 3_000)).toEqual([500, 1_500]);
  });

  it("500 ms after a call of poll() during a reconciliation", async () => {
    const opened = await connectCore();
    await opened.call(create(pathOf("a", 300)));
    await poll(opened);
    opened.core.ephemerals.poll();
    await opened.session.serve();
    expect(await pollTimes(opened, 500)).toEqual([500]);
  });

  it("with a timer that does not keep the process alive or outlast the session", async () => {
    const { core, session } = await connectCore();
    const setTimer = vi.spyOn(globalThis, "setTimeout");
    core.ephemerals.poll();
    const timers = setTimer.mock.results.map(({ value }) => (value as NodeJS.Timeout).hasRef());
    setTimer.mockRestore();
    expect(timers).toEqual([false]);
    await session.expire();
    expect(vi.getTimerCount()).toBe(0);
  });

  it("never after the session has ended", async () => {
    const { core, session } = await connectCore();
    await session.expire();
    core.ephemerals.poll();
    expect(vi.getTimerCount()).toBe(0);
  });
});
