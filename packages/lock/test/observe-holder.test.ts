import { CreateMode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { type Consumer, consume, serveCall, serveUntilIdle } from "../../../test/support/fake/consume.ts";
import type { ZnodeTree } from "../../../test/support/fake/znode-tree.ts";
import { clientForEach } from "../../core/test/support/client-for-each.ts";
import { type LockContender, Mutex } from "../src/index.ts";

const noAuth = -102;
const throttled = -127;
const opened = clientForEach({ retry: false });
let tree: ZnodeTree;
let mutex: Mutex;

beforeEach(() => {
  tree = opened.driver.tree;
  tree.create("/l");
  mutex = new Mutex(opened.client, "/l");
});

const served = <T>(call: Promise<T>): Promise<T> => serveCall(opened.driver, call);

/** Creates the znode of another client's contender. */
function join(id: string): Pick<LockContender, "path" | "id" | "fencingToken"> {
  const { path, stat } = tree.create("/l/lock-", CreateMode.ephemeralSequential, 99n, id);
  return { path, id, fencingToken: stat.czxid };
}

/** Starts observe(), and checks that its first value is the result of holder(). */
async function observe(signal?: AbortSignal): Promise<Consumer<LockContender | undefined>> {
  const holder = await served(mutex.holder());
  const holders = consume(opened.driver, mutex.observe({ signal }));
  expect(await holders.take()).toEqual([holder]);
  return holders;
}

async function expire(): Promise<void> {
  await opened.driver.session.expire();
  await vi.advanceTimersByTimeAsync(1_000);
}

describe.for(["persistent", "one-shot"])("observe() with %s watches", (kind) => {
  beforeEach(async () => {
    if (kind === "persistent") return;
    const { driver } = opened;
    driver.capabilities = new Set([...driver.capabilities].filter((name) => name !== "persistent-watches"));
    await expire();
    await driver.session.connect();
  });

  it("yields each new holder, even with the same id, and undefined after the last one", async () => {
    const holders = await observe();
    const [first, second] = [join("a"), join("a")];
    expect(await holders.take()).toMatchObject([first]);
    tree.delete(first.path);
    expect(await holders.take()).toMatchObject([second]);
    tree.delete(second.path);
    expect(await holders.take()).toEqual([undefined]);
  });

  it("yields nothing for a waiter or a revocation request", async () => {
    join("a");
    const holders = await observe();
    await served(mutex.revoke());
    const { path } = join("b");
    expect(await holders.take()).toEqual([]);
    tree.delete(path);
    expect(await holders.take()).toEqual([]);
  });

  it("yields the holder of a recreated directory, although its znode has its predecessor's name", async () => {
    const { path } = join("a");
    const holders = await observe();
    tree.delete(path);
    tree.delete("/l");
    tree.create("/l");
    const next = join("a");
    expect(await holders.take()).toMatchObject([{ ...next, path }]);
  });

  it("yields each unreadable holder", async () => {
    const [first, second] = ["/l/lock-0000000000", "/l/lock-0000000001"];
    tree.createUnreadable(first);
    const holders = await observe();
    tree.createUnreadable(second);
    tree.delete(first);
    expect(await holders.take()).toMatchObject([{ path: second, unreadable: true }]);
  });

  it.for([0, 1, 2, 3])("yields a holder that creates the directory after request %d of the start", async (count) => {
    tree.delete("/l");
    const holders = consume(opened.driver, mutex.observe());
    await opened.driver.session.serve(count);
    tree.create("/l");
    const holder = join("a");
    expect((await holders.take()).at(-1)).toMatchObject(holder);
  });

  it.for([1, 2, 3, 4, 5])("yields undefined if a new directory is deleted after %d requests", async (count) => {
    tree.delete("/l");
    const holders = consume(opened.driver, mutex.observe());
    await opened.driver.session.serve(kind === "persistent" ? 1 : 2);
    tree.create("/l");
    const { path } = join("a");
    await opened.driver.session.serve(count);
    tree.delete(path);
    tree.delete("/l");
    expect((await holders.take()).slice(-1)).toEqual([undefined]);
  });

  it("gives a slow consumer only the latest holder, and does not read for each missed event", async () => {
    const holders = mutex.observe();
    await served(holders.next());
    for (const id of ["a", "b", "c"]) {
      tree.delete(join(id).path);
      await serveUntilIdle(opened.driver);
    }
    const latest = join("d");
    await serveUntilIdle(opened.driver);
    opened.driver.session.takeLog();
    expect(await consume(opened.driver, holders).take()).toMatchObject([latest]);
    expect(opened.driver.session.log.length).toBeLessThanOrEqual(4);
  });

  it("continues after an outage of any length that interrupts a read", async () => {
    const holders = await observe();
    const holder = join("a");
    await vi.advanceTimersByTimeAsync(0);
    await opened.driver.session.disconnect();
    expect(await holders.take(600_000)).toEqual([]);
    await opened.driver.session.connect();
    expect(await holders.take()).toMatchObject([holder]);
  });

  it("yields after an expiry only if the holder has changed", async () => {
    const { path } = join("a");
    const holders = await observe();
    await expire();
    await opened.driver.session.connect();
    expect(await holders.take()).toEqual([]);
    await expire();
    tree.delete(path);
    const next = join("b");
    await opened.driver.session.connect();
    expect(await holders.take()).toMatchObject([next]);
  });

  it("starts with three requests, and keeps no timer", async () => {
    join("a");
    const timers = vi.getTimerCount();
    opened.driver.session.takeLog();
    await consume(opened.driver, mutex.observe()).take();
    const log = opened.driver.session.takeLog();
    expect(log).toHaveLength(3);
    expect(log.includes("addWatch /l")).toBe(kind === "persistent");
    expect(vi.getTimerCount()).toBe(timers);
  });

  it("does not create a missing directory", async () => {
    tree.delete("/l");
    await observe();
    expect(tree.paths).not.toContain("/l");
  });

  it("ends and removes its watch when the signal aborts", async () => {
    const stop = new AbortController();
    const holders = await observe(stop.signal);
    stop.abort();
    expect([await holders.take(), holders.loop.state, tree.watched]).toEqual([[], "done", []]);
  });

  it.for(["after the first value", "during next()"])("ends and removes its watch on return() %s", async (moment) => {
    const holders = mutex.observe();
    await served(holders.next());
    const pending = moment === "during next()" ? holders.next() : undefined;
    await served(Promise.all([pending, holders.return?.()]));
    expect([(await holders.next()).done, tree.watched]).toEqual([true, []]);
  });

  it("ends when the client closes", async () => {
    const holders = await observe();
    await opened.client.close();
    expect([await holders.take(), holders.loop.state]).toEqual([[], "done"]);
  });
});

describe("observe() during a read", () => {
  it("ends when the signal aborts, without waiting for the response", async () => {
    const stop = new AbortController();
    const next = mutex.observe({ signal: stop.signal }).next();
    await opened.driver.session.serve(1);
    stop.abort();
    expect((await next).done).toBe(true);
  });

  it("ends when the signal aborts, without waiting for the retry of a throttled request", async () => {
    const stop = new AbortController();
    const next = mutex.observe({ signal: stop.signal }).next();
    await opened.driver.session.serve(1);
    await opened.driver.session.respondWithError(throttled);
    stop.abort();
    expect((await next).done).toBe(true);
  });

  it("rejects with NO_AUTH and removes its watch if the server denies the listing", async () => {
    const failure = mutex
      .observe()
      .next()
      .catch((error: unknown) => error);
    await opened.driver.session.serve(1);
    await opened.driver.session.respondWithError(noAuth);
    expect(await served(failure)).toMatchObject({ code: "NO_AUTH" });
    expect(tree.watched).toEqual([]);
  });
});
