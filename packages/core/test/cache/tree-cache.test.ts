import type { Operation, Stat, WatchEventType } from "@quorate/protocol";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { stat } from "../../../../test/support/fake/stat.ts";
import { cacheReader } from "../../src/cache/cache-reader.ts";
import { internalCacheOptions, openCache, type TreeCache } from "../../src/cache/znode-cache.ts";
import { ClosedError, ConnectionLossError, TooLargeError } from "../../src/errors/client-errors.ts";
import { NoAuthError, NoNodeError, NotReadOnlyError, ServerError } from "../../src/errors/server-errors.ts";
import { WatchHub } from "../../src/watch/watch-hub.ts";
import { chroot } from "../../src/znode/chroot.ts";
import { FakeLink, settle } from "../watch/fake-link.ts";
import { sharedBy } from "./support.ts";

/** Overrides the short timeout of the mutation tests. */
const longTimeout = { timeout: 180_000 };

let hub: WatchHub;
let link: FakeLink;
let seen: string[];

beforeEach(() => {
  hub = new WatchHub();
  link = new FakeLink();
  seen = [];
  hub.connected(link);
});

afterEach(() => hub.close(new ClosedError("the test is over")));

/** The server state from which the responses are built. */
type Tree = Record<string, Stat>;

const executor = {
  chroot: chroot("/"),
  call: ((operation: Operation) => link.request(operation)) as never,
};

function replyTo(operation: Operation, tree: Tree): object {
  if (operation.op === "addWatch" || operation.op === "sync") return {};
  if (operation.op === "multiRead") {
    const read = operation.operations.map(({ op, path }) => ({ op, ...znodeIn(tree, path) }));
    return { results: read.map((result) => ("stat" in result ? result : { op: "error", err: -101 })) };
  }
  return znodeIn(tree, (operation as { path: string }).path) ?? new NoNodeError(-101);
}

function znodeIn(tree: Tree, path: string): object | undefined {
  const found = tree[path];
  if (found === undefined) return undefined;
  const below = path === "/" ? "/" : `${path}/`;
  const children = Object.keys(tree)
    .filter((other) => other.startsWith(below) && !other.slice(below.length).includes("/"))
    .map((other) => other.slice(below.length));
  return { data: null, stat: { ...found, numChildren: children.length }, children };
}

/** Responds to the oldest request like a server in this state. */
async function respond(tree: Tree): Promise<void> {
  const operation = link.open[0]?.operation;
  if (operation === undefined) throw new Error("no request is pending");
  await link.answer(replyTo(operation, tree));
}

async function respondToAll(tree: Tree): Promise<void> {
  while (link.open.length > 0) await respond(tree);
}

async function open(tree: Tree, maxDepth?: number): Promise<TreeCache> {
  const opening = openCache(cacheReader(executor, sharedBy(hub)), "/r", { maxDepth });
  await settle();
  await respondToAll(tree);
  const cache = await opening;
  const read = async (): Promise<void> => {
    for await (const { type, path, node } of cache.changes()) seen.push(`${type} ${path} ${node.stat.mzxid}`);
  };
  read().catch((error: Error) => seen.push(error.name));
  link.takeLog();
  return cache;
}

async function dispatch(type: WatchEventType, path: string): Promise<void> {
  hub.dispatch({ type, path, zxid: -1n });
  await settle();
}

async function reconnect(): Promise<void> {
  await link.disconnect();
  link.connect();
  hub.connected(link);
  await settle();
}

const [root, a, b] = [stat({ czxid: 1 }), stat({ czxid: 2 }), stat({ czxid: 3 })];

describe("openCache()", () => {
  it("arms the watch first, batches the reads of each level, and lists only znodes with children", async () => {
    const opening = openCache(cacheReader(executor, sharedBy(hub)), "/r");
    const tree = { "/r": root, "/r/a": a, "/r/b": b, "/r/b/c": b };
    expect(link.takeLog()).toEqual(["addWatch /r recursive"]);
    await respond(tree);
    expect(link.takeLog()).toEqual(["getChildren2 /r"]);
    await respond(tree);
    expect(link.takeLog()).toEqual(["multiRead /r /r/a /r/b"]);
    await respond(tree);
    await respondToAll(tree);
    expect(link.takeLog()).toEqual(["getData /r/b", "getChildren /r/b", "getData /r/b/c"]);
    expect([...(await opening).entries()].map(([path]) => path)).toEqual(["/r", "/r/a", "/r/b", "/r/b/c"]);
  });

  it("keeps no more than 512 reads in flight", longTimeout, async () => {
    const tree: Tree = { "/r": root };
    for (let i = 0; i < 1_000; i++) tree[`/r/${i}`] = tree[`/r/${i}/below`] = a;
    const opening = openCache(cacheReader(executor, sharedBy(hub)), "/r");
    let most = 0;
    while (link.open.length > 0) {
      const sizes = link.open.map(({ operation }) => (operation.op === "multiRead" ? operation.operations.length : 1));
      most = Math.max(
        most,
        sizes.reduce((sum, size) => sum + size),
      );
      await respond(tree);
    }
    expect((await opening).size).toBe(2_001);
    expect(most).toBe(512);
  });

  it("rejects on a permanent error and removes its watch", async () => {
    const opening = openCache(cacheReader(executor, sharedBy(hub)), "/r");
    await settle();
    await link.answer();
    const failed = expect(opening).rejects.toThrow("much");
    await link.answer(new TooLargeError("too much"));
    await failed;
    expect(link.log.at(-1)).toBe("removeWatches /r any");
  });

  it("rejects if the server rejects the watch", async () => {
    const opening = openCache(cacheReader(executor, sharedBy(hub)), "/r");
    await settle();
    const failed = expect(opening).rejects.toThrow(NoAuthError);
    await link.answer(new NoAuthError(-102));
    await failed;
  });
});

describe("a tree cache that receives an event", () => {
  it("stores the result of a read sent after the event", async () => {
    const cache = await open({ "/r": root });
    await dispatch("created", "/r/a");
    await dispatch("dataChanged", "/r");
    expect(link.takeLog()).toEqual(["getData /r/a", "getData /r"]);
    await respondToAll({ "/r": stat({ czxid: 1, mzxid: 9 }), "/r/a": a });
    expect(seen).toEqual(["added /r/a 2", "updated /r 9"]);
    expect(cache.stale).toBe(false);
  });

  it("reads again if the event arrives during a read", async () => {
    const cache = await open({ "/r": root });
    for (let i = 0; i < 3; i++) await dispatch("dataChanged", "/r");
    expect(link.takeLog()).toEqual(["getData /r"]);
    await respond({ "/r": stat({ czxid: 1, mzxid: 7 }) });
    expect(link.takeLog()).toEqual(["getData /r"]);
    await respond({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    expect(link.open).toEqual([]);
    expect(seen).toEqual(["updated /r 7", "updated /r 9"]);
    expect(cache.get("/r")?.stat.mzxid).toBe(9n);
  });

  it("removes nothing on a delete event if the znode has already been recreated", async () => {
    const cache = await open({ "/r": root, "/r/a": a });
    await dispatch("deleted", "/r/a");
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 8 }) });
    expect(seen).toEqual(["updated /r/a 8"]);
    expect(cache.children()).toEqual(["a"]);
  });

  it("ignores a state that is older than the cached one", async () => {
    const cache = await open({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    await dispatch("dataChanged", "/r");
    await respondToAll({ "/r": stat({ czxid: 1, mzxid: 8 }) });
    expect(seen).toEqual([]);
    expect(cache.get("/r")?.stat.mzxid).toBe(9n);
  });

  it("removes a deleted znode's descendants, deepest first", async () => {
    await open({ "/r": root, "/r/a": a, "/r/a/b": b });
    await dispatch("deleted", "/r/a");
    await respondToAll({ "/r": root });
    expect(seen).toEqual(["removed /r/a/b 3", "removed /r/a 2"]);
  });

  it("compares the descendants of a recreated znode", async () => {
    await open({ "/r": root, "/r/a": a, "/r/a/old": b });
    await dispatch("created", "/r/a");
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 7 }), "/r/a/new": stat({ czxid: 8 }) });
    expect(seen).toEqual(["updated /r/a 7", "removed /r/a/old 3", "added /r/a/new 8"]);
  });

  it("never adds a child before its parent", async () => {
    const tree = { "/r": root, "/r/a": a, "/r/a/b": b };
    await open({ "/r": root });
    await dispatch("created", "/r/a");
    await dispatch("created", "/r/a");
    await dispatch("created", "/r/a/b");
    // The first read of the parent came too early.
    await respond({ "/r": root });
    await respondToAll(tree);
    expect(seen).toEqual(["added /r/a 2", "added /r/a/b 3"]);
  });

  it("ignores changes below maxDepth", async () => {
    const cache = await open({ "/r": root, "/r/a": a, "/r/a/b": b }, 1);
    await dispatch("dataChanged", "/r/a/b");
    expect(link.open).toEqual([]);
    expect(cache.size).toBe(2);
  });

  it("keeps the last state of a znode that becomes unreadable, and reports stale", async () => {
    const tree = { "/r": root, "/r/a": a };
    const cache = await open(tree);
    await dispatch("dataChanged", "/r/a");
    await link.answer(new NoAuthError(-102));
    expect(seen).toEqual(["updated /r/a 2"]);
    expect(cache.get("/r/a")).toMatchObject({ stat: tree["/r/a"], unreadable: true });
    expect([cache.stale, cache.unreadable]).toEqual([true, ["/r/a"]]);
    await dispatch("dataChanged", "/r/a");
    await respondToAll(tree);
    expect(seen).toEqual(["updated /r/a 2", "updated /r/a 2"]);
    expect([cache.stale, cache.unreadable]).toEqual([false, []]);
  });
});

describe("a tree cache after a reconnect", () => {
  it("compares all znodes and reads only those that differ", async () => {
    const cache = await open({ "/r": root, "/r/a": a, "/r/b": b });
    await link.disconnect();
    expect(cache.stale).toBe(true);
    link.connect();
    hub.connected(link);
    await settle();
    const now = { "/r": root, "/r/a": stat({ czxid: 2, mzxid: 9 }), "/r/c": stat({ czxid: 7 }) };
    await respondToAll(now);
    expect(link.takeLog()).toEqual(["sync /r", "getChildren2 /r", "multiRead /r/b /r/a /r/c", "getData /r/a"]);
    expect(seen).toEqual(["removed /r/b 3", "added /r/c 7", "updated /r/a 9"]);
    expect(cache.stale).toBe(false);
  });

  it("does not read a large unchanged value again", async () => {
    const tree = { "/r": root, "/r/a": a, "/r/b": b, "/r/large": { ...b, dataLength: 2_049 } };
    await open(tree, 1);
    await reconnect();
    await respondToAll(tree);
    expect(link.takeLog()).toEqual(["sync /r", "getChildren2 /r", "exists /r/large", "multiRead /r/a /r/b"]);
  });

  it("lists a large root only if a child was created or deleted", async () => {
    const tree: Tree = { "/r": root };
    for (let i = 0; i < 40; i++) tree[`/r/${i}`] = a;
    const listings = async (now: Tree): Promise<string[]> => {
      await reconnect();
      await respondToAll(now);
      return link.takeLog().filter((request) => request.startsWith("getChildren"));
    };
    await open(tree);
    expect(await listings(tree)).toEqual([]);
    const { "/r/0": _, ...rest } = tree;
    expect(await listings({ ...rest, "/r": { ...root, pzxid: 9n }, "/r/new": b })).toEqual(["getChildren2 /r"]);
    expect(seen.toSorted()).toEqual(["added /r/new 3", "removed /r/0 2"]);
  });

  it("picks up restored data at the next poll if a read-only server rejected the sync", async () => {
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    onTestFinished(() => void vi.useRealTimers());
    const restored = { "/r": stat({ czxid: 1, mzxid: 2 }) };
    await open({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    await reconnect();
    await link.answer(new NotReadOnlyError(-119));
    await respondToAll(restored);
    expect(seen).toEqual([]);
    vi.advanceTimersByTime(5_000);
    await settle();
    await respondToAll(restored);
    expect(seen).toEqual(["updated /r 2"]);
  });

  it.each([-4, -7, -127])("stays stale and retries a sync that failed with the code %i", async (code) => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const tree = { "/r": stat({ czxid: 1 }) };
    const cache = await open(tree);
    await reconnect();
    await link.answer(new ServerError(code));
    await respondToAll(tree);
    expect(cache.stale).toBe(true);
    vi.advanceTimersToNextTimer();
    await respondToAll(tree);
    expect(cache.stale).toBe(false);
  });

  it("ends if a read fails permanently", async () => {
    const cache = await open({ "/r": stat({ czxid: 1 }) });
    await reconnect();
    await link.answer();
    await link.answer(new TooLargeError("too large"));
    expect([await cache.ended, cache.stale]).toEqual([expect.any(TooLargeError), true]);
  });

  it("stays stale until all znodes have been compared", async () => {
    const cache = await open({ "/r": root, "/r/a": a });
    await reconnect();
    while (link.open.length > 0) {
      expect(cache.stale).toBe(true);
      await respond({ "/r": root, "/r/a": stat({ czxid: 9 }) });
    }
    expect(cache.stale).toBe(false);
  });

  it("retries a read that failed with a connection loss", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const cache = await open({ "/r": root });
    await dispatch("dataChanged", "/r");
    await link.answer(new ConnectionLossError("lost"));
    expect(link.open).toEqual([]);
    vi.advanceTimersByTime(500);
    await settle();
    await respondToAll({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    expect(seen).toEqual(["updated /r 9"]);
    await cache.close();
    expect(vi.getTimerCount()).toBe(0);
  });

  it("restarts the comparison after another reconnect", async () => {
    const cache = await open({ "/r": root, "/r/a": a });
    await reconnect();
    await respond({ "/r": root });
    await reconnect();
    expect(cache.stale).toBe(true);
    await respondToAll({ "/r": root });
    await settle();
    await respondToAll({ "/r": root });
    expect(seen).toEqual(["removed /r/a 2"]);
    expect(cache.stale).toBe(false);
  });

  it("accepts older zxids from a synced server, as after the ensemble was recreated", async () => {
    const tree = { "/r": stat({ czxid: 50 }), "/r/a": stat({ czxid: 60, mzxid: 70 }), "/r/b": stat({ czxid: 80 }) };
    const cache = await open(tree);
    await reconnect();
    const now = {
      "/r": { ...stat({ czxid: 2 }), numChildren: 2 },
      "/r/a": stat({ czxid: 3, mzxid: 4 }),
      "/r/b": { ...tree["/r/b"], mtime: 9n },
    };
    for (let turn = 0; turn < 20 && link.open.length > 0; turn++) await respond(now);
    expect(link.open).toEqual([]);
    expect(Object.fromEntries([...cache.entries()].map(([path, node]) => [path, node.stat]))).toEqual(now);
    expect(seen).toEqual(["updated /r 2", "updated /r/a 4", "updated /r/b 80"]);
    expect(cache.stale).toBe(false);
  });

  it("ignores an older state from a new session's server that has not synced yet", async () => {
    const cache = await open({ "/r": root, "/r/a": stat({ czxid: 2, mzxid: 9 }) });
    await reconnect();
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 2, mzxid: 9 }) });
    await dispatch("dataChanged", "/r/a");
    hub.sessionEnded();
    await respond({ "/r/a": stat({ czxid: 2, mzxid: 5 }) });
    expect(seen).toEqual([]);
    expect(cache.get("/r/a")?.stat.mzxid).toBe(9n);
  });

  it("ignores an older state from a server that cannot sync, and does not loop on it", async () => {
    const cache = await open({ "/r": root, "/r/a": stat({ czxid: 9 }) });
    await reconnect();
    await link.answer(new NoAuthError(-102));
    for (let turn = 0; turn < 20 && link.open.length > 0; turn++) await respond({ "/r": root, "/r/a": a });
    expect(link.open).toEqual([]);
    expect(seen).toEqual([]);
    expect(cache.stale).toBe(false);
  });

  it("completes the comparison even if the server cannot sync", async () => {
    const cache = await open({ "/r": root });
    await reconnect();
    await link.answer(new NoAuthError(-102));
    await respondToAll({ "/r": root });
    expect(cache.stale).toBe(false);
  });
});

describe("a tree cache that ends", () => {
  it("makes changes() throw if the server rejects the watch in a new session", async () => {
    const cache = await open({ "/r": root });
    const changes = cache.changes();
    await link.end();
    hub.sessionEnded();
    link = new FakeLink();
    hub.connected(link);
    await link.answer(new NoAuthError(-102));
    await expect(changes.next()).rejects.toThrow(NoAuthError);
    await expect(cache.changes().next()).rejects.toThrow(NoAuthError);
    expect(cache.stale).toBe(true);
    expect(cache.size).toBe(1);
  });

  it("ends current and future changes() iterators on close()", async () => {
    const cache = await open({ "/r": root });
    const changes = cache.changes();
    await cache.close();
    await cache.close();
    expect((await changes.next()).done).toBe(true);
    expect((await cache.changes().next()).done).toBe(true);
  });
});

describe("changes()", () => {
  it("merges unread changes beyond 1024, separately for each iterator", longTimeout, async () => {
    const cache = await open({ "/r": root });
    const slow = cache.changes();
    for (let zxid = 2; zxid <= 1_200; zxid++) {
      await dispatch("dataChanged", "/r");
      await respondToAll({ "/r": stat({ czxid: 1, mzxid: zxid }) });
    }
    expect(seen).toHaveLength(1_199);
    const first = (await slow.next()).value;
    expect(first).toMatchObject({
      type: "updated",
      before: { stat: { mzxid: 1n } },
      node: { stat: { mzxid: 1_026n } },
    });
  });

  it("ends when the signal aborts or the loop breaks", async () => {
    const cache = await open({ "/r": root });
    const controller = new AbortController();
    const changes = cache.changes({ signal: controller.signal });
    const waiting = changes.next();
    controller.abort();
    expect((await waiting).done).toBe(true);
    expect((await cache.changes({ signal: controller.signal }).next()).done).toBe(true);
    await dispatch("dataChanged", "/r");
    const broken = cache.changes();
    await respondToAll({ "/r": stat({ czxid: 1, mzxid: 9 }) });
    for await (const change of broken) {
      expect(change.type).toBe("updated");
      break;
    }
    expect((await broken.next()).done).toBe(true);
  });
});

describe("pending and settled()", () => {
  /** Whether the promise resolves within a few turns of the event loop. */
  async function isSettled(promise: Promise<void>): Promise<boolean> {
    let isDone = false;
    void promise.then(() => {
      isDone = true;
    });
    for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
    return isDone;
  }

  it("settled() resolves once all reported changes are read, including one that arrives with the last response", async () => {
    const cache = await open({ "/r": root, "/r/a": a, "/r/b": b });
    expect([cache.pending, await isSettled(cache.settled())]).toEqual([false, true]);
    const changed = { "/r": root, "/r/a": stat({ czxid: 2, mzxid: 9 }), "/r/b": stat({ czxid: 3, mzxid: 9 }) };
    hub.dispatch({ type: "dataChanged", path: "/r/a", zxid: -1n });
    await settle();
    const settled = cache.settled();
    expect([cache.pending, await isSettled(settled)]).toEqual([true, false]);
    // The second znode's event arrives just before the response for the first.
    hub.dispatch({ type: "dataChanged", path: "/r/b", zxid: -1n });
    await respond(changed);
    expect(await isSettled(settled)).toBe(false);
    await respondToAll(changed);
    expect([await isSettled(settled), cache.pending]).toEqual([true, false]);
    expect(cache.get("/r/b")?.stat.mzxid).toBe(9n);
  });

  it("settled() waits through a disconnect until the resync is complete", async () => {
    const cache = await open({ "/r": root, "/r/a": a });
    await dispatch("dataChanged", "/r/a");
    await link.disconnect();
    const settled = cache.settled();
    expect(await isSettled(settled)).toBe(false);
    link.connect();
    hub.connected(link);
    await settle();
    expect(await isSettled(settled)).toBe(false);
    await respondToAll({ "/r": root, "/r/a": stat({ czxid: 2, mzxid: 9 }) });
    expect(await isSettled(settled)).toBe(true);
  });

  it("close() clears pending and resolves settled()", async () => {
    const cache = await open({ "/r": root });
    await dispatch("dataChanged", "/r");
    const settled = cache.settled();
    await cache.close();
    expect([cache.pending, await isSettled(settled)]).toEqual([false, true]);
  });
});

describe("a cache and znodes that the server sends no events for", () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
  afterEach(() => void vi.useRealTimers());

  const poll = (): void => void vi.advanceTimersByTime(5_000);

  async function openChildren(tree: Tree) {
    const options = {
      mode: "children",
      unreadable: true,
      ...internalCacheOptions({ probesWhenSettling: true }),
    } as const;
    const opening = openCache(cacheReader(executor, sharedBy(hub)), "/r", options);
    await settle();
    await respondToAll(tree);
    link.takeLog();
    return opening;
  }

  it("lists the directory if changes are in flight at two polls in a row", async () => {
    const cache = await openChildren({ "/r": root, "/r/a": a });
    await dispatch("dataChanged", "/r/a");
    poll();
    expect(link.takeLog()).toEqual(["getData /r/a"]);
    await dispatch("dataChanged", "/r/a");
    poll();
    await respondToAll({ "/r": root, "/r/a": a, "/r/b": b });
    expect(cache.children("/r")).toEqual(["a", "b"]);
  });

  it("does not list an idle directory while the server is slow", async () => {
    await openChildren({ "/r": root });
    for (let i = 0; i < 4; i++) poll();
    expect(link.takeLog()).toEqual(["exists /r"]);
  });

  it("does not list the directory if a change is in flight at every second poll", async () => {
    const tree = { "/r": root, "/r/a": a };
    await openChildren(tree);
    for (let i = 0; i < 4; i++) {
      if (i % 2 === 0) await dispatch("dataChanged", "/r/a");
      poll();
      await respondToAll(tree);
    }
    expect(link.takeLog()).not.toContain("getChildren2 /r");
  });

  it("settled() finds an unreported child although another child leaves during the probe", async () => {
    const cache = await openChildren({ "/r": root, "/r/a": a });
    const settling = cache.settled();
    await settle();
    expect(link.takeLog()).toEqual(["exists /r"]);
    await dispatch("deleted", "/r/a");
    await respondToAll({ "/r": root, "/r/b": b });
    await settling;
    expect(cache.children("/r")).toEqual(["b"]);
  });

  it("one poll finds a root together with its children", async () => {
    const cache = await open({});
    poll();
    await settle();
    await respondToAll({ "/r": root, "/r/a": a });
    expect(cache.size).toBe(2);
  });
});
