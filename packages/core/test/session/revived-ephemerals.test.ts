import { CreateMode, ErrorCode } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import { ClosedError } from "../../src/errors/client-errors.ts";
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

const contender = "/_c_uuid-lock-0000000000";

const deletedLog = (path: string): string =>
  `warn deleted ${path}: it was released earlier, and a restore from a backup has revived it`;
const leftLog = (path: string): string =>
  `warn left ${path} in place: it may have been deleted earlier, but it may also be in use`;

async function release({ call }: ConnectedCore, path: string): Promise<void> {
  await call(create(path));
  await call(remove(path));
}

/** Reconnects to servers that have these znodes of the session again. The first request of the check stays pending. */
async function restore({ session, tree, reconnect }: ConnectedCore, ...revived: string[]): Promise<void> {
  await session.disconnect();
  for (const path of revived) tree.create(path, CreateMode.ephemeral, session.id);
  session.takeLog();
  await reconnect();
}

/** Reconnects and serves the whole check. */
async function check(opened: ConnectedCore, ...revived: string[]): Promise<void> {
  await restore(opened, ...revived);
  await opened.session.serve();
}

describe.each(serverKinds)("on ZooKeeper %s, the check after a reconnect", (_version, info) => {
  /** A session that has released `/a`. */
  async function released(): Promise<ConnectedCore> {
    const opened = await connectCore(info);
    await release(opened, "/a");
    return opened;
  }

  /** A session that has released `/a`, after a restore has revived it. The check's `exists` is pending. */
  async function revived(): Promise<ConnectedCore> {
    const opened = await released();
    await restore(opened, "/a");
    await opened.session.serve(1);
    return opened;
  }

  it("sends nothing if the session has never deleted an ephemeral znode", async () => {
    const opened = await connectCore(info);
    await opened.call(create("/a"));
    await opened.call(create("/persistent", CreateMode.persistent));
    await opened.call(remove("/persistent"));
    await opened.session.fireWatch("dataChanged", "/a");
    await check(opened);
    expect(opened.session.log).toEqual([]);
  });

  it("sends one request if no znode was revived", async () => {
    const opened = await released();
    await release(opened, "/again");
    await opened.call(create("/again"));
    await opened.call(create("/held"));
    await check(opened);
    expect([opened.session.log.length, opened.tree.paths, opened.logs]).toEqual([1, ["/", "/again", "/held"], []]);
  });

  it("waits for a server that accepts writes", async () => {
    const opened = await released();
    await opened.session.disconnect();
    opened.session.takeLog();
    await opened.session.connect({ ...info, readOnly: true });
    expect(opened.session.log).toEqual([]);
    await check(opened, "/a");
    expect(opened.tree.paths).toEqual(["/"]);
  });

  it("deletes the revived znodes of each directory, and sets no watch", async () => {
    const opened = await released();
    opened.tree.create("/d");
    await release(opened, "/d/b");
    await check(opened, "/a", "/d/b");
    expect([opened.tree.paths, opened.tree.watched]).toEqual([["/", "/d"], []]);
    expect(opened.logs).toEqual([deletedLog("/a"), deletedLog("/d/b")]);
    expect(opened.session.log.filter((request) => request.startsWith("exists"))).toHaveLength(2);
  });

  it("deletes a revived znode if the response to its delete was lost", async () => {
    const opened = await connectCore(info);
    await opened.call(create("/a"));
    void opened.send(remove("/a"));
    await opened.session.loseResponses();
    await opened.reconnect();
    await opened.call(remove("/a"));
    await check(opened, "/a");
    expect(opened.logs).toEqual([deletedLog("/a")]);
  });

  it("deletes a revived contender if the response to its create was lost", async () => {
    const opened = await connectCore(info);
    void opened.send(createSequential("/_c_uuid-lock-"));
    await opened.session.loseResponses();
    await opened.reconnect();
    await opened.call(remove(contender));
    await check(opened, contender);
    expect(opened.logs).toEqual([deletedLog(contender)]);
  });

  it.each([contender, "/_c_uuid-lock--000000005"])("deletes %s if an event reported it deleted", async (path) => {
    const opened = await connectCore(info);
    await opened.call(create(path));
    opened.tree.delete(path);
    await opened.session.fireWatch("deleted", path);
    await check(opened, path);
    expect([opened.tree.paths, opened.logs]).toEqual([["/"], [deletedLog(path)]]);
  });

  it("keeps a znode if the event for its predecessor follows a lost response", async () => {
    const opened = await released();
    opened.tree.create("/member", CreateMode.ephemeral, 9n);
    void opened.send(multi(remove("/member"), create("/member")));
    await opened.session.loseResponses();
    await opened.reconnect();
    await opened.session.fireWatch("deleted", "/member");
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/member"], []]);
  });

  it.each(["/member", "/member-0000000001", "/_c_uuid-member", "/_c_0123456789-member", "/_c_member-12345678"])(
    "keeps %s and logs it if a deleted event follows the response to its create",
    async (path) => {
      const opened = await connectCore(info);
      opened.tree.create(path, CreateMode.ephemeral, 9n);
      await opened.call(multi(remove(path), create(path)));
      await opened.session.fireWatch("deleted", path);
      await check(opened);
      expect([opened.tree.paths, opened.logs]).toEqual([["/", path], [leftLog(path)]]);
    },
  );

  it("keeps a znode that replaced the session's own in one transaction, without a warning", async () => {
    const opened = await connectCore(info);
    await opened.call(create("/member"));
    void opened.send(multi(remove("/member"), create("/member")));
    await opened.session.fireWatch("deleted", "/member");
    await opened.session.serve();
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/member"], []]);
  });

  it("keeps a znode that was created again with a lost response", async () => {
    const opened = await released();
    void opened.send(create("/a"));
    await opened.session.loseResponses();
    await opened.reconnect();
    await opened.session.serve();
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/a"], []]);
  });

  it("keeps a sequential znode whose response was lost, although its name was released earlier", async () => {
    const opened = await connectCore(info);
    await release(opened, "/n-0000000007");
    opened.tree.setNextSequence("/", 7);
    void opened.send(createSequential("/n-"));
    await opened.session.loseResponses();
    await opened.reconnect();
    await opened.session.serve();
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/n-0000000007"], []]);
  });

  it("keeps the znode that replaces a revived one between the check's read and its delete", async () => {
    const { session, tree, send, logs } = await revived();
    void send(create("/other"));
    void send(multi(create("/another"), remove("/a"), create("/a")));
    await session.serve();
    expect([tree.paths, logs]).toEqual([["/", "/a", "/another", "/other"], [leftLog("/a")]]);
  });

  it("keeps a sequential znode that takes a revived one's name between the check's read and its delete", async () => {
    const opened = await connectCore(info);
    await release(opened, "/n-0000000007");
    await restore(opened, "/n-0000000007");
    await opened.session.serve(1);
    opened.tree.setNextSequence("/", 7);
    void opened.send(multi(remove("/n-0000000007"), createSequential("/n-")));
    await opened.session.serve();
    expect(opened.tree.paths).toEqual(["/", "/n-0000000007"]);
  });

  it("deletes a revived znode while other creates are in flight", async () => {
    const { session, send, logs } = await revived();
    void send(create("/b"));
    void send(createSequential("/a"));
    await session.serve();
    expect(logs).toEqual([deletedLog("/a")]);
  });

  it("keeps a revived znode that a create has found, because its caller may adopt it", async () => {
    const opened = await released();
    await restore(opened, "/a");
    expect(await opened.call(create("/a"))).toMatchObject({ code: "NODE_EXISTS" });
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/a"], [leftLog("/a")]]);
  });

  it("deletes a revived znode if a create was rejected for another reason", async () => {
    const opened = await released();
    await restore(opened, "/a");
    void opened.send(create("/a"));
    await opened.session.serve(1);
    await opened.session.respondWithError(ErrorCode.THROTTLED_OP);
    await check(opened);
    expect(opened.logs).toEqual([deletedLog("/a")]);
  });

  it("deletes a revived znode if a create found another session's znode before the restore", async () => {
    const opened = await released();
    await check(opened);
    opened.tree.create("/a", CreateMode.ephemeral, 9n);
    await opened.call(create("/a"));
    opened.tree.delete("/a");
    await check(opened, "/a");
    expect(opened.logs).toEqual([deletedLog("/a")]);
  });

  it("does not warn of a znode that the retry of its create has found", async () => {
    const opened = await released();
    void opened.send(create("/b"));
    await opened.session.loseResponses();
    await opened.reconnect();
    await opened.call(create("/b"));
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/b"], []]);
  });

  it("keeps another session's znode that has replaced a revived one", async () => {
    const { session, tree, logs } = await revived();
    tree.delete("/a");
    tree.create("/a", CreateMode.ephemeral, 9n);
    await session.serve();
    expect([tree.paths, tree.watched, logs]).toEqual([["/", "/a"], [], []]);
  });

  it.each([
    ["read", 0],
    ["delete", 1],
  ])("logs nothing if the znode disappears before the check's %s", async (_, served) => {
    const { session, tree, logs } = await revived();
    await session.serve(served);
    tree.delete("/a");
    await session.serve();
    expect(logs).toEqual([]);
  });

  it.each([
    ["deletes its own", 1n, ["/"]],
    ["keeps another session's", 9n, ["/", "/a"]],
  ])("reads again after a version conflict, and %s znode", async (_, owner, paths) => {
    const { session, tree } = await revived();
    await session.serve(1);
    tree.delete("/a");
    tree.create("/a", CreateMode.ephemeral, owner);
    tree.set("/a", "changed");
    await session.serve();
    expect(tree.paths).toEqual(paths);
  });

  it("deletes a revived contender without read permission", async () => {
    const opened = await connectCore(info);
    await release(opened, contender);
    await restore(opened, contender);
    opened.tree.set(contender, "changed");
    opened.tree.set(contender, "changed again");
    await opened.session.serve(1);
    await opened.session.respondWithError(ErrorCode.NO_AUTH);
    await opened.session.serve(1);
    expect(opened.tree.paths).toEqual(["/"]);
  });

  it("logs an error if the delete is not permitted", async () => {
    const { session, logs } = await revived();
    await session.serve(1);
    await session.respondWithError(ErrorCode.NO_AUTH);
    expect(logs).toEqual(["error failed to delete /a, which a restore from a backup has revived (NO_AUTH)"]);
  });

  it("warns and stops after a permanent error", async () => {
    const { session, logs } = await revived();
    await session.respondWithError(ErrorCode.BAD_ARGUMENTS);
    await vi.advanceTimersByTimeAsync(5_000);
    expect(logs).toEqual(["warn failed to check for ephemeral znodes that a restore has revived (BAD_ARGUMENTS)"]);
    expect(session.open).toEqual([]);
  });

  const steps = [
    ["listing", 0],
    ["read", 1],
    ["delete", 2],
  ] as const;

  it.each(steps)("retries a throttled %s after a growing delay", async (_, served) => {
    const opened = await released();
    const { session, tree } = opened;
    await restore(opened, "/a");
    for (const maxDelayMs of [100, 200, 400]) {
      await session.serve(served);
      await session.respondWithError(ErrorCode.THROTTLED_OP);
      await vi.advanceTimersByTimeAsync(maxDelayMs / 2 - 1);
      expect(session.open).toEqual([]);
      await vi.advanceTimersByTimeAsync(maxDelayMs / 2 + 1);
    }
    await session.serve();
    expect(tree.paths).toEqual(["/"]);
  });

  it.each(steps)("starts again, once, on the next connection if its %s is interrupted", async (_, served) => {
    const opened = await released();
    await restore(opened, "/a");
    await opened.session.serve(served);
    await check(opened);
    await vi.advanceTimersByTimeAsync(5_000);
    expect([opened.session.log.length, opened.logs]).toEqual([3, [deletedLog("/a")]]);
  });

  it("does not retry if the session has reconnected during the backoff", async () => {
    const opened = await revived();
    await opened.session.respondWithError(ErrorCode.THROTTLED_OP);
    await check(opened);
    await vi.advanceTimersByTimeAsync(5_000);
    expect([opened.session.log.length, opened.tree.paths]).toEqual([3, ["/"]]);
  });

  it.each(steps)("logs nothing if the session expires during its %s", async (_, served) => {
    const opened = await released();
    await restore(opened, "/a");
    await opened.session.serve(served);
    await opened.session.expire();
    expect(opened.logs).toEqual([]);
  });

  it("logs nothing if the session is closed during its delete", async () => {
    const { core, session, logs } = await revived();
    await session.serve(1);
    await core.end(new ClosedError("done"), 2_000);
    await session.serve();
    expect(logs).toEqual([]);
  });
});

describe("with getEphemerals, the check after a reconnect", () => {
  it("deletes a revived znode without read permission", async () => {
    const opened = await connectCore();
    await release(opened, "/a");
    await restore(opened, "/a");
    await opened.session.serve(1);
    await opened.session.respondWithError(ErrorCode.NO_AUTH);
    await opened.session.serve();
    expect(opened.logs).toEqual([deletedLog("/a")]);
  });

  it("needs no record of the deleted paths", async () => {
    const opened = await connectCore();
    await release(opened, "/a");
    expect(opened.core.ephemerals.recentlyDeleted.size).toBe(0);
  });
});

describe("without getEphemerals, the check after a reconnect", () => {
  const oldServer = { serverVersion: "3.5" } as const;

  it("keeps a znode without read permission, and logs it", async () => {
    const opened = await connectCore(oldServer);
    await release(opened, "/a");
    await restore(opened, "/a");
    await opened.session.serve(1);
    await opened.session.respondWithError(ErrorCode.NO_AUTH);
    await opened.session.serve();
    expect(opened.tree.paths).toEqual(["/", "/a"]);
    expect(opened.logs).toEqual(["warn left /a in place: cannot determine its owner without read permission"]);
  });

  it("reads each released path of a directory that it may not list", async () => {
    const opened = await connectCore(oldServer);
    await release(opened, "/a");
    await restore(opened, "/a");
    await opened.session.respondWithError(ErrorCode.NO_AUTH);
    await opened.session.serve();
    expect(opened.logs).toEqual([deletedLog("/a")]);
  });

  it("skips a directory that no longer exists", async () => {
    const opened = await connectCore(oldServer);
    opened.tree.create("/d");
    await release(opened, "/d/b");
    opened.tree.delete("/d");
    await check(opened);
    expect([opened.session.log, opened.logs]).toEqual([["getChildren2 /d"], []]);
  });

  /** A session that has released more directories than one step lists. The check is pausing before the revived znode. */
  async function paused(): Promise<ConnectedCore> {
    const opened = await connectCore(oldServer);
    await release(opened, "/a");
    for (let index = 0; index < 6; index++) {
      opened.tree.create(`/${index}`);
      await release(opened, `/${index}/lock`);
    }
    await check(opened, "/a");
    expect(opened.tree.paths).toContain("/a");
    return opened;
  }

  it.each<[string, (opened: ConnectedCore) => Promise<void>]>([
    ["the session stays connected", async () => {}],
    [
      "a disconnect outlasts the pause",
      async ({ session, reconnect }) => {
        await session.disconnect();
        await vi.advanceTimersByTimeAsync(5_000);
        await reconnect();
        await session.serve();
      },
    ],
    [
      "another release and a reconnect interrupt the pause",
      async (opened) => {
        await release(opened, "/5/other");
        await check(opened);
      },
    ],
  ])("deletes a revived znode of an older directory after a pause, without watches, if %s", async (_, happen) => {
    const opened = await paused();
    const requests = vi.spyOn(opened.session, "request");
    await happen(opened);
    await vi.advanceTimersByTimeAsync(5_000);
    await opened.session.serve();
    expect(opened.logs).toEqual([deletedLog("/a")]);
    expect(requests).not.toHaveBeenCalledWith(expect.objectContaining({ watch: true }));
  });

  it("finds the 1,000 paths that were released last", { timeout: 180_000 }, async () => {
    const opened = await connectCore(oldServer);
    await release(opened, "/again");
    await release(opened, "/oldest");
    await release(opened, "/again");
    for (let batch = 0; batch < 27; batch++) {
      const paths = Array.from({ length: 37 }, (_, index) => `/${batch}-${index}`);
      await opened.call(multi(...paths.flatMap((path) => [create(path), remove(path)])));
    }
    await check(opened, "/oldest", "/again");
    expect(opened.tree.paths).toEqual(["/", "/oldest"]);
  });
});
