import { CreateMode, ErrorCode, type Operation } from "@quorate/protocol";
import { describe, expect, it, vi } from "vitest";
import {
  type ConnectedCore,
  connectCore,
  create,
  createSequential,
  fakeTimersForEach,
  serverKinds,
} from "../support/open-core.ts";

fakeTimersForEach();

const checkIntervalMs = 5_000;

/** Loses these creates with the connection. After the reconnect, the client concludes that none was applied. */
async function lose(opened: ConnectedCore, ...creates: Operation<"create2">[]): Promise<void> {
  const results = creates.map(opened.send);
  await opened.session.disconnect();
  await Promise.all(results);
  await opened.reconnect();
  for (const { path } of creates) opened.core.ephemerals.settleCreate(path);
}

/** Creates a znode of the session without a response to the client. */
function applyLate({ tree, session }: ConnectedCore, path: string): void {
  tree.create(path, CreateMode.ephemeral, session.id);
}

/** Serves the next check, and returns its requests. */
async function check({ session }: ConnectedCore): Promise<string[]> {
  session.takeLog();
  await vi.advanceTimersByTimeAsync(checkIntervalMs);
  await session.serve();
  return session.takeLog();
}

describe.each(serverKinds)("on ZooKeeper %s, the check after a lost create", (_version, info) => {
  it.each([
    ["/a", create("/a")],
    ["/lock-0000000007", createSequential("/lock-")],
  ])("deletes %s if a server creates it late", async (path, operation) => {
    const opened = await connectCore(info);
    await lose(opened, operation);
    await check(opened);
    applyLate(opened, path);
    await check(opened);
    expect(opened.tree.paths).toEqual(["/"]);
    expect(opened.logs).toEqual([`warn deleted ${path}: it is unused, and a late write has created it`]);
  });

  it("leaves the znode of the create's retry, and logs nothing", async () => {
    const opened = await connectCore(info);
    await lose(opened, create("/a"));
    await opened.call(create("/a"));
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/a"], []]);
  });

  it("leaves an unknown znode of the session that no lost create has requested", async () => {
    const opened = await connectCore(info);
    await lose(opened, create("/a"));
    applyLate(opened, "/other");
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/other"], []]);
  });

  it("leaves another session's znode at the requested path", async () => {
    const opened = await connectCore(info);
    await lose(opened, create("/a"));
    opened.tree.create("/a", CreateMode.ephemeral, 99n);
    await check(opened);
    expect([opened.tree.paths, opened.logs]).toEqual([["/", "/a"], []]);
  });
});

describe("without getEphemerals, the check after lost creates in two directories", () => {
  async function lostInTwoDirectories(): Promise<ConnectedCore> {
    const opened = await connectCore({ serverVersion: "3.5" });
    for (const directory of ["/x", "/y"]) opened.tree.create(directory);
    await lose(opened, create("/x/a"), create("/x/b"), create("/y/a"));
    return opened;
  }

  it("lists each directory once", async () => {
    expect(await check(await lostInTwoDirectories())).toEqual(["getChildren /x", "getChildren /y"]);
  });

  it("deletes the late znodes of both", async () => {
    const opened = await lostInTwoDirectories();
    for (const path of ["/x/a", "/x/b", "/y/a"]) applyLate(opened, path);
    await check(opened);
    expect(opened.tree.paths).toEqual(["/", "/x", "/y"]);
  });

  it("deletes a late znode in one although the other is unreadable", async () => {
    const opened = await lostInTwoDirectories();
    applyLate(opened, "/y/a");
    await vi.advanceTimersByTimeAsync(checkIntervalMs);
    await opened.session.respondWithError(ErrorCode.NO_AUTH);
    await opened.session.serve();
    expect(opened.tree.children("/y")).toEqual([]);
  });
});
