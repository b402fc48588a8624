import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { CreateMode, ErrorCode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { flushMicrotasks, rejection, trackSettled } from "../../../../../test/support/fake/turns.ts";
import {
  acquireLease,
  enqueue,
  isFirst,
  type WaitResult,
  waitUntilFirst,
} from "../../../src/recipe/wait-queue/acquire.ts";
import type { AcquireLeaseOptions } from "../../../src/recipe/wait-queue/options.ts";
import type { WaitQueue } from "../../../src/recipe/wait-queue/wait-queue.ts";
import { coreOf } from "../../../src/session/session.ts";
import { clientForEach } from "../../support/client-for-each.ts";

const queue: WaitQueue = { directory: "/l", marker: "lock-" };

const opened = clientForEach();

beforeEach(() => void opened.driver.tree.create("/l"));

/** The requests' names, in the order in which they were sent. */
function sent(): string[] {
  return opened.driver.session.takeLog().map((request) => request.split(" ")[0] ?? request);
}

/** Starts `acquireLease()` and serves its requests. */
async function acquire(options: Partial<AcquireLeaseOptions> = {}, count?: number) {
  const { session, logger } = opened.client;
  const defaults = { subject: "lock /l", onSuspended: "hold-until-deadline", logger } as const;
  const acquiring = trackSettled(acquireLease(session, queue, { ...defaults, ...options }));
  await opened.driver.session.serve(count);
  return acquiring;
}

async function expectHeld(acquiring: ReturnType<typeof acquireLease>): Promise<void> {
  expect((await acquiring)?.validUntil).toBeGreaterThan(performance.now());
}

/** Adds a contender of another session, and returns its path. */
function addOther(): string {
  return opened.driver.tree.create("/l/lock-", CreateMode.ephemeralSequential, 9n).path;
}

/** The paths of this session's contenders. */
function ownPaths(): string[] {
  return opened.driver.tree.paths.filter((path) => path.startsWith("/l/_c_"));
}

/** Deletes znodes as another client would, and serves the requests that follow. */
async function remove(...paths: readonly string[]): Promise<void> {
  for (const path of paths) opened.driver.tree.delete(path);
  await opened.driver.session.serve();
}

describe("acquireLease() in an empty queue", () => {
  it("returns a lease after one round trip, whose token is the czxid of its znode", async () => {
    const [onFirst, onWait] = [vi.fn(), vi.fn()];
    const lease = await (await acquire({ name: "my-lock-", data: "me", onFirst, onWait })).promise;
    const [path = ""] = ownPaths();
    expect(path).toMatch(/-my-lock-0+$/);
    expect(opened.driver.tree.data(path)).toBe("me");
    expect(opened.driver.tree.apply({ op: "exists", path, watch: false })).toMatchObject({
      stat: { czxid: lease?.fencingToken, ephemeralOwner: opened.driver.session.id },
    });
    expect(sent()).toEqual(["create2", "getChildren"]);
    expect(onFirst.mock.calls).toEqual([[[path.slice("/l/".length)]]]);
    expect(onWait).not.toHaveBeenCalled();
  });

  it("creates a missing directory as a container", async () => {
    await remove("/l");
    await (await acquire()).promise;
    expect(opened.driver.session.log).toContain("createContainer /l");
  });

  it("serves the earlier call first if a later call begins while the directory is being created", async () => {
    await remove("/l");
    const first = await acquire({}, 0);
    const { session } = opened.driver;
    while (!session.log.includes("createContainer /l")) await session.serve(1);
    const second = await acquire();
    expect([first.state, second.state]).toEqual(["done", "pending"]);
  });

  it("watches the holder's znode from the start if isLong is set", async () => {
    const lease = await (await acquire({ isLong: true })).promise;
    await remove(...ownPaths());
    expect(lease?.signal.reason).toMatchObject({ reason: "node-deleted" });
  });

  it("returns a lease that calls the release option with the session and the path", async () => {
    const release = vi.fn(async () => {});
    const lease = await (await acquire({ release })).promise;
    await lease?.release();
    expect(release.mock.calls).toEqual([[opened.client.session, lease?.path]]);
  });

  it("publishes the resource on quorate:contender, and nothing for a call without one", async () => {
    const [resource, listener] = [{ kind: "lock", path: "/l" }, vi.fn()];
    subscribe("quorate:contender", listener);
    onTestFinished(() => void unsubscribe("quorate:contender", listener));
    await acquire({ resource });
    await acquire();
    expect(listener.mock.calls).toEqual([[resource, "quorate:contender"]]);
  });

  it("deletes its znode and rejects if the directory cannot be listed", async () => {
    const acquiring = await acquire({}, 1);
    while (opened.driver.session.open[0]?.operation.op === "getChildren") {
      await opened.driver.session.respondWithError(ErrorCode.NO_AUTH);
    }
    await opened.driver.session.serve();
    expect(await rejection(acquiring.promise)).toMatchObject({ code: "NO_AUTH" });
    expect(ownPaths()).toEqual([]);
  });
});

describe("acquireLease() when the listing arrives after the session's deadline, as in a paused process", () => {
  async function lateListing(): ReturnType<typeof acquire> {
    const { session, tree } = opened.driver;
    const acquiring = await acquire({}, 1);
    sent();
    const responding = session.respond({ children: tree.children("/l") });
    session.acknowledgedAt = performance.now() - 60_000;
    await responding;
    expect(acquiring.state).toBe("pending");
    return acquiring;
  }

  it("returns a lease after a server has confirmed the session", async () => {
    const acquiring = await lateListing();
    await opened.driver.session.serve();
    await expectHeld(acquiring.promise);
  });

  it("rejects if the session has expired", async () => {
    const acquiring = await lateListing();
    await opened.driver.session.expire();
    expect(await rejection(acquiring.promise)).toMatchObject({ code: "SESSION_EXPIRED" });
  });

  it("does not confirm the session while another contender blocks it", async () => {
    addOther();
    await lateListing();
    expect(sent()).toEqual(["getData", "getData"]);
  });
});

describe("acquireLease() after another contender", () => {
  it("waits for the predecessor, and returns a lease that keeps the watch on its znode", async () => {
    const [other, onFirst, onWait] = [addOther(), vi.fn(), vi.fn()];
    const acquiring = await acquire({ onFirst, onWait });
    expect(acquiring.state).toBe("pending");
    expect(onWait.mock.calls).toMatchObject([[{ path: ownPaths()[0], names: [] }]]);
    sent();
    await remove(other);
    const lease = await acquiring.promise;
    expect(sent()).toEqual([]);
    expect(onFirst.mock.calls).toEqual([[[]]]);
    await remove(...ownPaths());
    expect(lease?.signal.reason).toMatchObject({ reason: "node-deleted" });
  });

  it("returns undefined and deletes its znode if waits is false", async () => {
    addOther();
    expect(await (await acquire({ waits: false })).promise).toBeUndefined();
    expect(ownPaths()).toEqual([]);
  });

  it("rejects with the signal's reason, and leaves no znode and no watch", async () => {
    addOther();
    const [controller, reason] = [new AbortController(), new Error("enough")];
    const acquiring = await acquire({ signal: controller.signal });
    controller.abort(reason);
    await opened.driver.session.serve();
    expect(await rejection(acquiring.promise)).toBe(reason);
    expect([ownPaths(), opened.driver.tree.watched]).toEqual([[], []]);
  });

  it.each([1, 2])("returns undefined if its znode is deleted while it waits for blocker number %i", async (number) => {
    const others = [addOther(), addOther()];
    const acquiring = await acquire();
    if (number === 2) await remove(...others.slice(1));
    sent();
    await remove(...ownPaths());
    expect(await acquiring.promise).toBeUndefined();
    expect(sent()).not.toContain("getChildren");
    expect(opened.driver.tree.watched).toEqual([]);
  });

  it("returns undefined if its znode is deleted while the session is being confirmed", async () => {
    const other = addOther();
    const acquiring = await acquire();
    opened.driver.session.acknowledgedAt = performance.now() - 60_000;
    opened.driver.tree.delete(other);
    await flushMicrotasks();
    await remove(...ownPaths());
    expect(await acquiring.promise).toBeUndefined();
  });

  it("returns undefined if its znode is missing from the listings after the create", async () => {
    addOther();
    const acquiring = await acquire({}, 1);
    await remove(...ownPaths());
    expect(await acquiring.promise).toBeUndefined();
    expect(sent()).not.toContain("getData");
  });

  it("returns undefined if the blocker's event arrives before the event of its own znode after a reconnect", async () => {
    const other = addOther();
    const acquiring = await acquire();
    await opened.driver.session.disconnect();
    await opened.driver.session.endAtServer();
    await opened.driver.session.connect();
    await remove(other);
    await opened.driver.session.fireWatch("deleted", other);
    await opened.driver.session.serve();
    expect(await acquiring.promise).toBeUndefined();
  });

  it("checks its znode with one request if the blocker was deleted during a disconnect", async () => {
    const other = addOther();
    const acquiring = await acquire();
    await opened.driver.session.disconnect();
    await remove(other);
    sent();
    await opened.driver.session.connect();
    await opened.driver.session.serve();
    await expectHeld(acquiring.promise);
    expect(sent()).toEqual(["exists"]);
  });
});

describe("acquireLease() near the session's limit on ephemeral paths", () => {
  /** Two paths with this name are more than half of the limit. */
  const longName = (): string => `${"x".repeat(coreOf(opened.client.session).ephemerals.limitBytes * 0.3)}lock-`;

  it("creates its znode only after the session's earlier contender has released the lease", async () => {
    const first = await (await acquire({ name: longName() })).promise;
    const second = await acquire({ name: longName() });
    expect(ownPaths()).toHaveLength(1);
    await Promise.all([first?.release(), opened.driver.session.serve()]);
    await expectHeld(second.promise);
  });

  it("logs one warning when contenders for free locks wait, but none for a second contender of one lock", async () => {
    const { session } = opened.client;
    const warn = vi.spyOn(coreOf(session).logger, "warn");
    onTestFinished(() => warn.mockRestore());
    const acquireAt = async (directory: string): Promise<void> => {
      const options = {
        subject: "lock",
        onSuspended: "abort",
        logger: opened.client.logger,
        name: longName(),
      } as const;
      trackSettled(acquireLease(session, { ...queue, directory }, options));
      await opened.driver.session.serve();
    };
    for (const directory of ["/a", "/a", "/b"]) await acquireAt(directory);
    expect(warn).not.toHaveBeenCalled();
    for (const directory of ["/c", "/d"]) await acquireAt(directory);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("near its limit of 983039 bytes of ephemeral paths")]]);
  });

  it("returns undefined without a request if waits is false and another contender waits locally", async () => {
    await acquire({ name: longName() });
    await acquire({ name: longName() });
    sent();
    const onWait = vi.fn();
    expect(await (await acquire({ waits: false, onWait })).promise).toBeUndefined();
    expect(await (await acquire({ waits: false })).promise).toBeUndefined();
    expect(onWait.mock.calls).toEqual([[]]);
    expect(sent()).toEqual([]);
  });

  it("admits the next contender after a create has failed", async () => {
    const first = await acquire({ name: longName() }, 0);
    const second = await acquire({ name: longName() }, 0);
    await opened.driver.session.respondWithError(ErrorCode.NO_AUTH);
    await opened.driver.session.serve();
    expect(await rejection(first.promise)).toMatchObject({ code: "NO_AUTH" });
    await expectHeld(second.promise);
  });
});

describe("enqueue()", () => {
  it("rejects with the error of a failed create", async () => {
    const failing = rejection(enqueue(opened.client.session, queue));
    await flushMicrotasks();
    await opened.driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await failing).toMatchObject({ code: "NO_AUTH" });
  });

  it("rejects with the signal's reason if the create fails after the signal has aborted", async () => {
    const [controller, reason] = [new AbortController(), new Error("enough")];
    const failing = rejection(enqueue(opened.client.session, queue, { signal: controller.signal }));
    await flushMicrotasks();
    controller.abort(reason);
    await opened.driver.session.respondWithError(ErrorCode.NO_AUTH);
    expect(await failing).toBe(reason);
  });

  it("lists a long queue of the session's own contenders, which acquireLease() does not", async () => {
    for (let count = 0; count < 33; count++) await acquire();
    sent();
    await acquire();
    expect(sent()).not.toContain("getChildren");
    const enqueueing = enqueue(opened.client.session, queue);
    await opened.driver.session.serve();
    expect((await enqueueing).names).toHaveLength(35);
  });

  it("sends one listing for concurrent calls, after the last create", async () => {
    const { session } = opened.client;
    const nodes = Promise.all(Array.from({ length: 3 }, () => enqueue(session, queue)));
    await flushMicrotasks();
    expect(sent()).toEqual(["create2", "create2", "create2", "getChildren"]);
    await opened.driver.session.serve();
    expect((await nodes).map(isFirst)).toEqual([true, false, false]);
  });

  it("sends a new listing for a call in a later tick", async () => {
    const { session } = opened.client;
    const first = enqueue(session, queue);
    await flushMicrotasks();
    const second = enqueue(session, queue);
    await flushMicrotasks();
    expect(sent()).toEqual(["create2", "getChildren", "create2", "getChildren"]);
    await opened.driver.session.serve();
    expect([isFirst(await first), isFirst(await second)]).toEqual([true, false]);
  });

  it("calls each onListing right after the listing, so that its requests follow in the same write", async () => {
    const { session } = opened.client;
    const onListing = (): void => void session.exists("/l").catch(() => {});
    const nodes = Promise.all([enqueue(session, queue, { onListing }), enqueue(session, queue, { onListing })]);
    await flushMicrotasks();
    expect(sent()).toEqual(["create2", "create2", "getChildren", "exists", "exists"]);
    await opened.driver.session.serve();
    await nodes;
  });
});

describe("waitUntilFirst() with many contenders in one session", () => {
  /** Enqueues this many contenders concurrently, and starts a wait for each. */
  async function startWaiters(
    length: number,
    signals: readonly AbortSignal[] = [],
  ): Promise<(readonly [string, Promise<WaitResult>])[]> {
    const { client, driver } = opened;
    const enqueueing = Promise.all(Array.from({ length }, () => enqueue(client.session, queue)));
    await driver.session.serve();
    const waiting = (await enqueueing).map((node, index) => {
      const wait = waitUntilFirst(node, signals[index]);
      wait.catch(() => {});
      return [node.path, wait] as const;
    });
    await driver.session.serve();
    sent();
    return waiting;
  }

  it("passes the lock from one contender to the next without another listing", async () => {
    for (const [path, wait] of await startWaiters(50)) {
      expect(await wait).toMatchObject({ kind: "first" });
      opened.driver.tree.delete(path);
      await flushMicrotasks();
    }
    expect(sent()).not.toContain("getChildren");
  });

  it("resolves with evicted if another client deletes the contender's znode", async () => {
    const [, second] = await startWaiters(2);
    await remove(second?.[0] as string);
    expect(await second?.[1]).toEqual({ kind: "evicted" });
  });

  it("lists again and keeps waiting if the predecessor gives up before it holds the lock", async () => {
    const leaving = new AbortController();
    const [first, second, third] = await startWaiters(3, [new AbortController().signal, leaving.signal]);
    expect(await first?.[1]).toMatchObject({ kind: "first" });
    leaving.abort(new Error("enough"));
    await expect(second?.[1]).rejects.toThrow("enough");
    opened.driver.tree.delete(second?.[0] as string);
    const last = trackSettled(third?.[1] as Promise<WaitResult>);
    await flushMicrotasks();
    expect(sent()).toContain("getChildren");
    await opened.driver.session.serve();
    expect(last.state).toBe("pending");
    opened.driver.tree.delete(first?.[0] as string);
    await flushMicrotasks();
    expect(await last.promise).toMatchObject({ kind: "first" });
  });
});

describe("waitUntilFirst() when the blocker is deleted after the session's deadline, as in a paused process", () => {
  /** Waits for another contender, whose deletion event arrives after the deadline. */
  async function lateGrant(): Promise<ReturnType<typeof trackSettled>> {
    const { driver, client } = opened;
    const { path: other } = driver.tree.create("/l/lock-0000000000");
    const enqueueing = enqueue(client.session, queue);
    await driver.session.serve();
    const wait = trackSettled(waitUntilFirst(await enqueueing, undefined));
    await driver.session.serve();
    driver.session.takeLog();
    driver.session.acknowledgedAt = performance.now() - 60_000;
    driver.tree.delete(other);
    await flushMicrotasks();
    expect(wait.state).toBe("pending");
    // The request goes through the leader, which knows whether the session is alive.
    expect(driver.session.log).toEqual(["multi"]);
    return wait;
  }

  it("resolves after a server has confirmed the session", async () => {
    const wait = await lateGrant();
    await opened.driver.session.serve();
    expect(await wait.promise).toMatchObject({ kind: "first" });
  });

  it("rejects if the session has expired", async () => {
    const wait = await lateGrant();
    await opened.driver.session.expire();
    expect(await rejection(wait.promise)).toMatchObject({ code: "SESSION_EXPIRED" });
  });
});
