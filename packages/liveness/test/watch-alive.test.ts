import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ErrorCode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { type Consumer, consume } from "../../../test/support/fake/consume.ts";
import type { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { testLogger } from "../../../test/support/logger.ts";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { type Liveness, type WatchAliveOptions, watchAlive } from "../src/index.ts";

const warn = vi.fn();
const opened = clientForEach({ readOnly: true, logger: testLogger({ warn, error: warn }) });
let tree: ZnodeTree;

beforeEach(() => {
  warn.mockClear();
  tree = opened.driver.tree;
  tree.create("/w");
});

function watch(path: string, options?: WatchAliveOptions): Consumer<Liveness> {
  return consume(opened.driver, watchAlive(opened.client, path, options));
}

/** The new statuses, as `path status`. */
async function statuses(watcher: Consumer<Liveness>, elapsedMs?: number): Promise<string[]> {
  return (await watcher.take(elapsedMs)).map(({ path, status }) => `${path} ${status}`);
}

async function reconnect(readOnly: boolean): Promise<void> {
  await opened.driver.session.disconnect();
  await opened.driver.session.connect({ readOnly });
}

describe("watchAlive() in node mode", () => {
  it("yields alive and then dead, with the stat and the time of each change", async () => {
    const { stat } = tree.create("/w/a");
    const since = performance.now();
    const watcher = watch("/w/a");
    expect(await watcher.take()).toEqual([{ path: "/w/a", status: "alive", since, stat }]);
    expect(await watcher.take(100)).toEqual([]);
    tree.delete("/w/a");
    expect(await watcher.take()).toEqual([{ path: "/w/a", status: "dead", since: since + 100, stat }]);
  });

  it("yields dead for a missing znode, and alive after its creation", async () => {
    const watcher = watch("/w/a", { graceMs: 100 });
    expect(await statuses(watcher)).toEqual(["/w/a dead"]);
    tree.create("/w/a");
    expect(await statuses(watcher)).toEqual(["/w/a alive"]);
  });

  it("yields alive without a stat for an unreadable znode", async () => {
    tree.createUnreadable("/w/a");
    expect(await watch("/w/a").take()).toMatchObject([{ status: "alive", stat: undefined }]);
  });

  it("needs no read permission for the parent of a readable znode", async () => {
    tree.createUnreadable("/secret");
    tree.create("/secret/a");
    expect(await statuses(watch("/secret/a"))).toEqual(["/secret/a alive"]);
  });

  it("rejects with NoAuthError if both the znode and its parent are unreadable", async () => {
    tree.createUnreadable("/secret");
    tree.createUnreadable("/secret/a");
    const watcher = watch("/secret/a");
    expect(await watcher.take()).toEqual([]);
    await expect(watcher.loop.promise).rejects.toMatchObject({ code: "NO_AUTH", path: "/secret" });
  });
});

describe("watchAlive() warns of a directory", () => {
  const warning =
    'watchAlive /w/a: the znode is a directory; pass mode: "children" to watch its members, or mode: "node"';

  it.each([
    ["if the znode has a child", () => [tree.create("/w/a"), tree.create("/w/a/b")], [[warning]]],
    [
      "if the znode had a child",
      () => [tree.create("/w/a"), tree.create("/w/a/b"), tree.delete("/w/a/b")],
      [[warning]],
    ],
    ["unless the znode never had a child", () => tree.create("/w/a"), []],
    ["unless the znode is unreadable", () => tree.createUnreadable("/w/a"), []],
  ])("%s", async (_name, create, calls) => {
    create();
    expect(await statuses(watch("/w/a"))).toEqual(["/w/a alive"]);
    expect(warn.mock.calls).toEqual(calls);
  });

  it("once, if the znode is created after the start and then deleted", async () => {
    const watcher = watch("/w/a");
    await watcher.take();
    expect(warn).not.toHaveBeenCalled();
    tree.create("/w/a");
    tree.create("/w/a/b");
    await watcher.take();
    tree.delete("/w/a/b");
    tree.delete("/w/a");
    await watcher.take();
    expect(warn.mock.calls).toEqual([[warning]]);
  });

  it.each(["node", "children"] as const)("unless the caller passes the mode %s", async (mode) => {
    tree.create("/w/a");
    expect(await watch("/w", { mode }).take()).toHaveLength(1);
    expect(warn).not.toHaveBeenCalled();
  });
});

describe("watchAlive() in children mode", () => {
  it("yields the existing children, and then each creation and deletion", async () => {
    tree.create("/w/a");
    const watcher = watch("/w", { mode: "children" });
    expect(await statuses(watcher)).toEqual(["/w/a alive"]);
    tree.create("/w/b");
    expect(await statuses(watcher)).toEqual(["/w/b alive"]);
    tree.delete("/w/a");
    expect(await statuses(watcher)).toEqual(["/w/a dead"]);
  });

  it("yields nothing if there are no children", async () => {
    expect(await watch("/w", { mode: "children" }).take()).toEqual([]);
  });

  it("needs read permission only for the watched znode", async () => {
    tree.createUnreadable("/secret");
    tree.create("/secret/w");
    tree.createUnreadable("/secret/w/a");
    expect(await statuses(watch("/secret/w", { mode: "children" }))).toEqual(["/secret/w/a alive"]);
  });

  it("yields only dead for many children that were deleted between two sessions", async () => {
    const paths = Array.from({ length: 30 }, (_, index) => tree.create(`/w/${index}`).path).sort();
    const watcher = watch("/w", { mode: "children" });
    await watcher.take();
    await opened.driver.session.endAtServer();
    await opened.driver.session.expire();
    await watcher.take();
    for (const path of paths) tree.delete(path);
    await opened.driver.session.connect();
    expect((await statuses(watcher)).sort()).toEqual(paths.map((path) => `${path} dead`));
  });

  it("frees the memory of a child after it has reported the child as dead", async () => {
    const watcher = watch("/w", { mode: "children" });
    await watcher.take();
    const createAndDelete = async (path: string): Promise<WeakRef<object>> => {
      tree.create(path);
      await watcher.take();
      tree.delete(path);
      const [death] = await watcher.take();
      return new WeakRef(death ?? expect.fail("no death was reported"));
    };
    const death = await createAndDelete("/w/a");
    // The variables of a suspended loop still refer to its latest item.
    await createAndDelete("/w/b");
    setFlagsFromString("--expose-gc");
    runInNewContext("gc()");
    expect([death.deref(), watcher.loop.state]).toEqual([undefined, "pending"]);
  });
});

describe.each([
  ["node", "/w/a"],
  ["children", "/w"],
] as const)("watchAlive() of a live process in %s mode", (mode, path) => {
  async function watchLiveProcess(options?: WatchAliveOptions): Promise<Consumer<Liveness>> {
    tree.create("/w/a");
    const watcher = watch(path, { mode, ...options });
    expect(await statuses(watcher, 1_000)).toEqual(["/w/a alive"]);
    return watcher;
  }

  it("yields suspected after a deletion, and dead after graceMs", async () => {
    const watcher = await watchLiveProcess({ graceMs: 100 });
    tree.delete("/w/a");
    expect(await statuses(watcher)).toEqual(["/w/a suspected"]);
    expect(await statuses(watcher, 99)).toEqual([]);
    expect(await statuses(watcher, 1)).toEqual(["/w/a dead"]);
  });

  it("never yields dead if the znode returns within graceMs", async () => {
    const watcher = await watchLiveProcess({ graceMs: 100 });
    tree.delete("/w/a");
    expect(await statuses(watcher)).toEqual(["/w/a suspected"]);
    tree.create("/w/a");
    expect(await statuses(watcher)).toEqual(["/w/a alive"]);
    expect(await statuses(watcher, 100)).toEqual([]);
  });

  it("yields suspected during a disconnect, and alive after the reconnect", async () => {
    const watcher = await watchLiveProcess();
    await opened.driver.session.disconnect();
    expect(await statuses(watcher)).toEqual(["/w/a suspected"]);
    await opened.driver.session.connect();
    expect(await statuses(watcher)).toEqual(["/w/a alive"]);
  });

  it("does not yield alive again if the znode was deleted between two sessions", async () => {
    const watcher = await watchLiveProcess();
    await opened.driver.session.endAtServer();
    await opened.driver.session.expire();
    tree.delete("/w/a");
    await opened.driver.session.connect();
    expect(await statuses(watcher)).toEqual(["/w/a suspected", "/w/a dead"]);
  });

  it("yields dead for a deletion on a read-only server only after a server with a quorum confirms it", async () => {
    const watcher = await watchLiveProcess();
    await reconnect(true);
    await watcher.take();
    tree.delete("/w/a");
    expect(await statuses(watcher)).not.toContain("/w/a dead");
    await reconnect(false);
    expect(await statuses(watcher)).toEqual(["/w/a dead"]);
  });

  it("ends and removes its watch when the signal aborts", async () => {
    const stop = new AbortController();
    const watcher = await watchLiveProcess({ signal: stop.signal });
    stop.abort();
    expect([await watcher.take(), watcher.loop.state, tree.watched]).toEqual([[], "done", []]);
  });

  it("ends without another status when the client closes", async () => {
    const watcher = await watchLiveProcess();
    await opened.client.close();
    expect([await watcher.take(), watcher.loop.state]).toEqual([[], "done"]);
  });

  it("leaves no timer if the client closes during graceMs", async () => {
    const watcher = await watchLiveProcess({ graceMs: 100 });
    tree.delete("/w/a");
    await watcher.take();
    await opened.client.close();
    expect([await watcher.take(), vi.getTimerCount()]).toEqual([[], 0]);
  });
});

describe("watchAlive() at the end of graceMs", () => {
  /** Deletes `count` watched children, from `/w/0` on. Their `graceMs` of 100 has just begun. */
  async function watchMissing(count = 1, options?: WatchAliveOptions): Promise<Consumer<Liveness>> {
    const paths = Array.from({ length: count }, (_, index) => tree.create(`/w/${index}`).path);
    const watcher = watch("/w", { mode: "children", graceMs: 100, ...options });
    await watcher.take();
    for (const path of paths) tree.delete(path);
    await watcher.take();
    opened.driver.session.takeLog();
    return watcher;
  }

  it("yields dead after a disconnect only for the process that has not returned", async () => {
    const watcher = await watchMissing(2);
    await opened.driver.session.disconnect();
    tree.create("/w/0");
    expect(await statuses(watcher, 200)).toEqual([]);
    await opened.driver.session.connect();
    expect((await statuses(watcher)).sort()).toEqual(["/w/0 alive", "/w/1 dead"]);
  });

  it.each([0, 1])("waits for a quorum if the server turns read-only after %i responses", async (responses) => {
    const watcher = await watchMissing();
    await vi.advanceTimersByTimeAsync(100);
    await opened.driver.session.serve(responses);
    await reconnect(true);
    expect(await statuses(watcher, 1_000)).toEqual([]);
    await reconnect(false);
    expect(await statuses(watcher, 500)).toEqual(["/w/0 dead"]);
  });

  it("yields dead in the next session if the session expires during the confirmation", async () => {
    const watcher = await watchMissing();
    await vi.advanceTimersByTimeAsync(100);
    await opened.driver.session.expire();
    expect(await statuses(watcher, 500)).toEqual([]);
    await opened.driver.session.connect();
    expect(await statuses(watcher)).toEqual(["/w/0 dead"]);
  });

  it("checks a process that has returned unreadable every 500 ms, and yields the other deaths", async () => {
    const watcher = await watchMissing(2);
    tree.createUnreadable("/w/0");
    expect(await statuses(watcher, 100)).toEqual(["/w/1 dead"]);
    opened.driver.session.takeLog();
    expect([await statuses(watcher, 499), opened.driver.session.takeLog()]).toEqual([[], []]);
    tree.delete("/w/0");
    expect(await statuses(watcher, 1)).toEqual(["/w/0 dead"]);
  });

  it("confirms 1,000 deaths with one sync and one read each", async () => {
    const watcher = await watchMissing(1_000);
    expect((await watcher.take(100)).filter(({ status }) => status === "dead")).toHaveLength(1_000);
    expect(opened.driver.session.takeLog()).toHaveLength(1_001);
  });

  it("rejects if the confirmation fails with a permanent error", async () => {
    const watcher = await watchMissing();
    await vi.advanceTimersByTimeAsync(100);
    await opened.driver.session.respondWithError(ErrorCode.BAD_ARGUMENTS);
    expect([await watcher.take(), tree.watched]).toEqual([[], []]);
    await expect(watcher.loop.promise).rejects.toMatchObject({ code: "BAD_ARGUMENTS" });
  });

  it("ends and sends no read if the signal aborts during the confirmation", async () => {
    const stop = new AbortController();
    const watcher = await watchMissing(1, { signal: stop.signal });
    await vi.advanceTimersByTimeAsync(100);
    stop.abort();
    expect([await watcher.take(1_000), watcher.loop.state]).toEqual([[], "done"]);
    expect(opened.driver.session.takeLog()).not.toContain("exists /w/0");
  });

  it("ends and leaves no timer if the client closes during the confirmation", async () => {
    const watcher = await watchMissing();
    await vi.advanceTimersByTimeAsync(100);
    await opened.client.close();
    expect([await watcher.take(), watcher.loop.state, vi.getTimerCount()]).toEqual([[], "done", 0]);
  });
});

it("watchAlive() yields suspected for a znode that is missing on a read-only server from the start", async () => {
  await reconnect(true);
  const watcher = watch("/w/a");
  expect(await statuses(watcher)).toEqual(["/w/a suspected"]);
  await reconnect(false);
  expect(await statuses(watcher)).toEqual(["/w/a dead"]);
  await opened.driver.session.disconnect();
  expect(await statuses(watcher)).toEqual([]);
});

it.each<[string, () => unknown]>([
  ["client must be", () => watchAlive("zk" as never, "/w")],
  ["path must start with /", () => watch("w")],
  ['has no option "grace"', () => watch("/w", { grace: 1 } as never)],
  ['mode must be "node" or "children"', () => watch("/w", { mode: "tree" as never })],
  ["graceMs must be a number >= 0", () => watch("/w", { graceMs: -1 })],
])("watchAlive() throws InvalidArgumentError: %s", (message, call) => {
  expect(call).toThrow(message);
  expect(call).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT", op: "watchAlive" }));
});
