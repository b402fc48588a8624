import { OpCode, SetWatches2Request } from "@quorate/protocol";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { EmbeddedServer } from "../../src/index.ts";
import { open, RawSession } from "./support/raw-session.ts";

let server: EmbeddedServer;
const sessions: RawSession[] = [];

beforeAll(async () => {
  server = await EmbeddedServer.start();
});
afterAll(() => server.close());
afterEach(() => {
  for (const session of sessions.splice(0)) session.socket.destroy();
});

async function begin(): Promise<RawSession> {
  const opened = await RawSession.start(server.port);
  sessions.push(opened);
  return opened;
}

/** Returns the watch events that the session has received since the last call. */
async function takeEvents(session: RawSession): Promise<string[]> {
  session.send(OpCode.ping, () => {}, -2);
  const events: string[] = [];
  for (
    let message = await session.message();
    message.kind === "event" || message.xid !== -2;
    message = await session.message()
  ) {
    if (message.kind === "event") events.push(`${message.event.type} ${message.event.path}`);
  }
  return events;
}

const persistent = 0;
const recursive = 1;

describe("watches", () => {
  it("an event arrives before any response that reflects the change", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    await writer.request("create", { path: "/order", data: null, acl: open, flags: 0 });
    await watcher.request("getData", { path: "/order", watch: true });
    await writer.request("setData", { path: "/order", data: Buffer.from("x"), version: -1 });
    watcher.send(OpCode.getData, (w) => {
      w.string("/order");
      w.boolean(false);
    });
    expect([(await watcher.message()).kind, (await watcher.message()).kind]).toEqual(["event", "reply"]);
    // The writer's own event also arrives before the response to its write.
    await writer.request("exists", { path: "/order", watch: true });
    writer.send(OpCode.delete, (w) => {
      w.string("/order");
      w.int(-1);
    });
    expect([(await writer.message()).kind, (await writer.message()).kind]).toEqual(["event", "reply"]);
  });

  it("a one-shot watch triggers once, and a persistent watch triggers on every change", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    await watcher.request("exists", { path: "/once", watch: true });
    await watcher.request("addWatch", { path: "/stays", mode: persistent });
    for (const path of ["/once", "/stays"]) {
      await writer.request("create", { path, data: null, acl: open, flags: 0 });
      await writer.request("setData", { path, data: null, version: -1 });
      await writer.request("delete", { path, version: -1 });
    }
    expect(await takeEvents(watcher)).toEqual(["1 /once", "1 /stays", "3 /stays", "2 /stays"]);
  });

  it("a recursive watch reports the whole subtree, without childrenChanged events", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    await watcher.request("addWatch", { path: "/tree", mode: recursive });
    for (const path of ["/tree", "/tree/a", "/tree/a/b", "/treehouse"]) {
      await writer.request("create", { path, data: null, acl: open, flags: 0 });
    }
    await writer.request("delete", { path: "/tree/a/b", version: -1 });
    expect(await takeEvents(watcher)).toEqual(["1 /tree", "1 /tree/a", "1 /tree/a/b", "2 /tree/a/b"]);
  });

  it("a one-shot watch replaces a persistent watch on the same path (ZOOKEEPER-4466)", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    await writer.request("create", { path: "/mode", data: null, acl: open, flags: 0 });
    await watcher.request("addWatch", { path: "/mode", mode: persistent });
    await watcher.request("getData", { path: "/mode", watch: true });
    await writer.request("setData", { path: "/mode", data: null, version: -1 });
    await writer.request("setData", { path: "/mode", data: null, version: -1 });
    expect(await takeEvents(watcher)).toEqual(["3 /mode"]);
  });

  it("a client without read permission gets no events", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    const unreadable = [{ perms: 30, id: { scheme: "world", id: "anyone" } }];
    await watcher.request("addWatch", { path: "/", mode: recursive });
    await writer.request("create", { path: "/hidden", data: null, acl: unreadable, flags: 0 });
    await writer.request("create", { path: "/shown", data: null, acl: open, flags: 0 });
    expect(await takeEvents(watcher)).toEqual(["1 /shown"]);
  });

  it("a failed multi triggers no watches", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    await watcher.request("addWatch", { path: "/multi", mode: recursive });
    const member = { op: "create", path: "/multi", data: null, acl: open, flags: 0 } as const;
    const failed = await writer.request("multi", {
      operations: [member, { op: "delete", path: "/multi/none", version: -1 }, { op: "check", path: "/", version: -1 }],
    });
    expect(failed).toEqual({
      results: [
        { op: "error", err: 0 },
        { op: "error", err: -101 },
        { op: "error", err: -2 },
      ],
    });
    expect(await takeEvents(watcher)).toEqual([]);
    await writer.request("multi", { operations: [member] });
    expect(await takeEvents(watcher)).toEqual(["1 /multi"]);
  });

  it("setWatches2 immediately triggers the watches whose znodes changed after relativeZxid, and restores the rest", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    for (const path of ["/changed", "/parent", "/gone", "/same"]) {
      await writer.request("create", { path, data: null, acl: open, flags: 0 });
    }
    const relativeZxid = server.stats.lastZxid;
    await writer.request("setData", { path: "/changed", data: null, version: -1 });
    await writer.request("create", { path: "/parent/child", data: null, acl: open, flags: 0 });
    await writer.request("delete", { path: "/gone", version: -1 });
    await writer.request("create", { path: "/come", data: null, acl: open, flags: 0 });
    watcher.send(
      OpCode.setWatches2,
      (w) =>
        SetWatches2Request.write(w, {
          relativeZxid,
          dataWatches: ["/same", "/changed", "/gone"],
          existWatches: ["/come", "/awaited"],
          childWatches: ["/parent", "/same"],
          persistentWatches: ["/same"],
          persistentRecursiveWatches: [],
        }),
      -8,
    );
    expect(await takeEvents(watcher)).toEqual(["3 /changed", "2 /gone", "1 /come", "4 /parent"]);
    await writer.request("create", { path: "/awaited", data: null, acl: open, flags: 0 });
    await writer.request("setData", { path: "/same", data: null, version: -1 });
    expect(await takeEvents(watcher)).toEqual(["1 /awaited", "3 /same"]);
  });

  it("a child watch reports the deletion of its znode exactly once", async () => {
    const [writer, watcher] = [await begin(), await begin()];
    await writer.request("create", { path: "/list", data: null, acl: open, flags: 0 });
    await watcher.request("getChildren", { path: "/list", watch: true });
    await writer.request("delete", { path: "/list", version: -1 });
    expect(await takeEvents(watcher)).toEqual(["2 /list"]);
    await writer.request("create", { path: "/list", data: null, acl: open, flags: 0 });
    await watcher.request("addWatch", { path: "/list", mode: persistent });
    await writer.request("delete", { path: "/list", version: -1 });
    expect(await takeEvents(watcher)).toEqual(["2 /list"]);
  });

  it("closing a connection removes its watches", async () => {
    const watcher = await begin();
    await watcher.request("getChildren", { path: "/", watch: true });
    expect(server.leaks().watches).toContainEqual({ path: "/", sessionId: watcher.id });
    watcher.socket.destroy();
    await eventually(() => expect(server.leaks().watches).not.toContainEqual({ path: "/", sessionId: watcher.id }));
  });
});
